use super::PARSED_FIELD;
use super::error::StopReason;
use super::limits::{MAX_TEXT_BYTES, text_limit_message};
use crate::model::secrets::secret_form::FORMS_FIELD;
use crate::model::{Content, FormedSecret};
use crate::words::{SECRET_FIELD, Secret, SecretSource};
use mesos_iac_jinja::MARK as MARK_DELIMITER;
use minijinja::value::{DynObject, Enumerator, Object, ObjectRepr, ValueKind};
use minijinja::{Error, ErrorKind, Value};
use std::cmp::Ordering;
use std::fmt;
use std::hash::{BuildHasher as _, RandomState};
use std::sync::atomic::{AtomicUsize, Ordering as Memory};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// The maximum number of Jinja `namespace()` objects whose size is tracked during one rendering.
const MAX_NAMESPACES: usize = 32;

/// The maximum nesting depth to which lists and maps are searched for secrets. A value that is nested deeper is treated
/// as a secret.
const MAX_DEPTH: usize = 64;

/// A secret that a template can print.
#[derive(Debug, Clone)]
pub(super) enum PrintableSecret {
    /// A secret that is written without escaping.
    Plain(SecretSource),
    /// A secret that is escaped for one or more formats when it is written.
    Formed(FormedSecret),
}

impl PrintableSecret {
    /// Returns the secret or observed value that a variable of a template stands for.
    pub(super) fn from_json(json: &serde_json::Value) -> Option<Self> {
        let map = json.as_object()?;
        let mut map = match map.get(PARSED_FIELD) {
            Some(inner) => return Self::from_json(inner),
            None if map.contains_key(SECRET_FIELD) || map.contains_key(FORMS_FIELD) => map.clone(),
            None => return None,
        };
        without_order(&mut map);
        match map.contains_key(FORMS_FIELD) {
            true => serde_json::from_value(map.into()).ok().map(Self::Formed),
            false => Some(Self::Plain(
                serde_json::from_value::<Secret>(map.into()).ok()?.source().clone(),
            )),
        }
    }

    pub(super) fn into_content(self) -> Content {
        match self {
            Self::Plain(source) => Content::secret(source),
            Self::Formed(secret) => secret.into(),
        }
    }

    pub(super) const fn source(&self) -> &SecretSource {
        match self {
            Self::Plain(source) => source,
            Self::Formed(secret) => secret.source(),
        }
    }
}

/// Removes the order of the keys, which the variables of Ansible's dialect have at all levels.
pub(super) fn without_order(map: &mut serde_json::Map<String, serde_json::Value>) {
    map.remove(mesos_iac_jinja::ORDER_FIELD);
    map.values_mut()
        .filter_map(serde_json::Value::as_object_mut)
        .for_each(without_order);
}

/// The monitor of one rendering. It records which secrets are printed, and stops the rendering if the template inspects
/// a secret or exceeds a size limit.
#[derive(Debug)]
pub(super) struct RenderGuard {
    /// A random number that is part of the placeholder for each secret, so that templates can't forge a placeholder.
    nonce: u64,
    /// The value that replaces every secret in a test rendering. `None` in a normal rendering, which prints
    /// placeholders for secrets.
    stand_in: Option<Value>,
    /// The secrets printed so far. Each placeholder (mark) in the output contains an index into this list.
    marked: Mutex<Vec<PrintableSecret>>,
    /// Set if the template's variables contain secrets.
    holds_secrets: bool,
    /// Set if the variables are samples, whose types mean nothing.
    pub(super) has_sample_values: bool,
    stop: Mutex<Option<StopReason>>,
    printed: AtomicUsize,
    namespaces: Mutex<Vec<Value>>,
}

impl RenderGuard {
    /// Creates a guard for a normal rendering, which prints a placeholder (a mark) for each secret.
    pub(super) fn new(holds_secrets: bool) -> Self {
        Self {
            nonce: RandomState::new().hash_one(0),
            stand_in: None,
            marked: Mutex::default(),
            holds_secrets,
            has_sample_values: false,
            stop: Mutex::default(),
            printed: AtomicUsize::new(0),
            namespaces: Mutex::default(),
        }
    }

    /// Creates a guard for a test rendering, in which `stand_in` replaces every secret.
    pub(super) fn with_stand_in(stand_in: Value) -> Self {
        Self {
            stand_in: Some(stand_in),
            ..Self::new(false)
        }
    }

    /// Returns the template value that represents a secret.
    pub(super) fn wrap_secret(self: &Arc<Self>, secret: PrintableSecret) -> Value {
        match &self.stand_in {
            Some(value) => value.clone(),
            None => Value::from_object(SecretReference {
                secret,
                guard: Arc::clone(self),
            }),
        }
    }

    /// Wraps items in a template list that checks the size limits whenever an item is read.
    pub(super) fn wrap_list(self: &Arc<Self>, items: Vec<Value>) -> Value {
        Value::from_object(GuardedList {
            items,
            guard: Arc::clone(self),
        })
    }

    /// Returns whether the template's variables contain secrets.
    pub(super) const fn holds_secrets(&self) -> bool {
        self.holds_secrets
    }

    pub(super) const fn has_stand_in(&self) -> bool {
        self.stand_in.is_some()
    }

    /// Records why the rendering must stop, unless a reason is already recorded.
    fn record_stop(&self, stop: StopReason) {
        lock(&self.stop).get_or_insert(stop);
    }

    /// Records the reason for stopping, and returns an error that aborts the rendering immediately.
    pub(super) fn stop(&self, stop: StopReason) -> Error {
        let (StopReason::Secret(reason) | StopReason::Limit(reason) | StopReason::Unset(reason)) = &stop;
        let error = Error::new(ErrorKind::InvalidOperation, reason.clone());
        self.record_stop(stop);
        error
    }

    /// Returns the reason why the rendering was stopped.
    pub(super) fn stop_reason(&self) -> Option<StopReason> {
        lock(&self.stop).clone()
    }

    /// Starts tracking the size of a Jinja `namespace()` object. A namespace is the only way in which a template can
    /// accumulate text across the iterations of a loop.
    pub(super) fn track_namespace(&self, namespace: &Value) {
        let mut namespaces = lock(&self.namespaces);
        if namespaces.len() == MAX_NAMESPACES {
            namespaces.remove(0);
        }
        namespaces.push(namespace.clone());
    }

    /// Adds `bytes` to the count of printed bytes, and checks the size limit. The count includes text that is printed
    /// inside a macro or a `set` block.
    ///
    /// # Errors
    /// The limit is exceeded.
    pub(super) fn count_printed_bytes(&self, bytes: usize) -> Result<(), Error> {
        let before = self.printed.fetch_add(bytes, Memory::Relaxed);
        if before.saturating_add(bytes) > MAX_TEXT_BYTES {
            return Err(self.stop(StopReason::Limit(text_limit_message("the template prints"))));
        }
        self.check_namespace_size()
    }

    /// Checks the total length of the strings in all tracked namespaces against the size limit.
    ///
    /// # Errors
    /// The limit is exceeded.
    pub(super) fn check_namespace_size(&self) -> Result<(), Error> {
        let mut bytes = 0_usize;
        for namespace in lock(&self.namespaces).iter() {
            for key in namespace.try_iter()? {
                let value = namespace.get_item(&key)?;
                bytes = bytes.saturating_add(value.as_str().map_or(0, str::len));
            }
        }
        if bytes > MAX_TEXT_BYTES {
            return Err(self.stop(StopReason::Limit(text_limit_message("the template's namespaces hold"))));
        }
        Ok(())
    }

    /// Searches a value, including its nested lists and maps, for a secret. Returns a description of the first secret.
    pub(super) fn find_secret_in(&self, value: &Value) -> Option<String> {
        self.holds_secrets
            .then(|| self.find_secret_within_depth(value, MAX_DEPTH))
            .flatten()
    }

    /// Returns a description of `value` if it is a secret or a string that contains a secret. Does not search lists and
    /// maps.
    pub(super) fn describe_if_secret(&self, value: &Value) -> Option<String> {
        if let Some(secret) = value.downcast_object_ref::<SecretReference>() {
            return Some(secret.source().describe());
        }
        let holds = self.holds_secrets && value.as_str().is_some_and(|text| text.contains(MARK_DELIMITER));
        holds.then(|| "a text that contains a secret".to_owned())
    }

    fn find_secret_within_depth(&self, value: &Value, depth: usize) -> Option<String> {
        if let Some(secret) = self.describe_if_secret(value) {
            return Some(secret);
        }
        let Some(remaining_depth) = depth.checked_sub(1) else {
            return Some("a value that may hold a secret".to_owned());
        };
        let is_map = value.kind() == ValueKind::Map;
        if !is_map && !matches!(value.kind(), ValueKind::Seq | ValueKind::Iterable) {
            return None;
        }
        value.try_iter().ok()?.find_map(|item| {
            let item_value = is_map.then(|| value.get_item(&item).ok()).flatten();
            self.find_secret_within_depth(&item, remaining_depth)
                .or_else(|| self.find_secret_within_depth(&item_value?, remaining_depth))
        })
    }

    fn format_placeholder(&self, index: usize) -> String {
        // The template prints this placeholder instead of the secret. The placeholder contains `<`, `"` and mixed case
        // on purpose. If a template escapes the secret or changes its case, the placeholder changes, and
        // `replace_placeholders_with_references` detects that.
        format!("<\"Secret {:016x}.{index}\">", self.nonce)
    }

    /// Converts the rendered text to `Content`, replacing each placeholder (mark) with a reference to its secret.
    ///
    /// # Errors
    /// The template has altered a placeholder, or has dropped one from the output.
    pub(super) fn replace_placeholders_with_references(&self, text: &str) -> Result<Content, StopReason> {
        let (content, found) = self.split_at_placeholders(text)?;
        match found.iter().position(|found| !found) {
            Some(lost) => Err(StopReason::Secret(format!(
                "the template joins {} with text, but does not print the result",
                lock(&self.marked)[lost].source().describe()
            ))),
            None => Ok(content),
        }
    }

    /// Returns the content that `text` stands for, and for each placeholder whether `text` contains it.
    ///
    /// # Errors
    /// The template has altered a placeholder.
    fn split_at_placeholders(&self, text: &str) -> Result<(Content, Vec<bool>), StopReason> {
        let marked = lock(&self.marked);
        let marks: Vec<String> = (0..marked.len()).map(|index| self.format_placeholder(index)).collect();
        let mut found = vec![false; marks.len()];
        let nonce = format!("{:016x}", self.nonce);
        let damaged = || StopReason::Secret("a text that contains a secret was split or changed".to_owned());
        let mut content = Content::empty();
        let mut parts = 0;
        for (index, part) in text.split(MARK_DELIMITER).enumerate() {
            parts = index + 1;
            if index % 2 == 0 {
                if part.contains(&nonce) {
                    return Err(damaged());
                }
                content.push_text(part.to_owned());
                continue;
            }
            let number = part
                .rsplit_once('.')
                .and_then(|(_, rest)| rest.strip_suffix("\">")?.parse::<usize>().ok());
            let number = number
                .filter(|number| marks.get(*number).is_some_and(|mark| mark == part))
                .ok_or_else(damaged)?;
            found[number] = true;
            match marked[number].clone() {
                PrintableSecret::Plain(source) => content.push_secret(source),
                PrintableSecret::Formed(secret) => content.push_formed_secret(secret),
            }
        }
        if parts % 2 == 0 {
            return Err(damaged());
        }
        Ok((content, found))
    }
}

/// Locks a mutex and ignores poisoning, because a panic can't leave the fields of a guard in an invalid state.
fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// The object that represents a secret in a template. Printing it writes a placeholder (a mark), and any other
/// operation stops the rendering.
#[derive(Debug)]
struct SecretReference {
    secret: PrintableSecret,
    guard: Arc<RenderGuard>,
}

impl SecretReference {
    const fn source(&self) -> &SecretSource {
        self.secret.source()
    }

    fn record_misuse(&self, operation: &str) {
        // The callers are methods of minijinja's `Object` trait, and most of them cannot return an error. So store the
        // error in the guard instead.
        self.guard
            .record_stop(StopReason::Secret(format!("{} {operation}", self.source().describe())));
    }
}

impl Object for SecretReference {
    // Present the secret to minijinja as a map. Most operations on a map either fail or call one of the methods below,
    // which record the misuse.
    fn repr(self: &Arc<Self>) -> ObjectRepr {
        ObjectRepr::Map
    }

    fn get_value(self: &Arc<Self>, _: &Value) -> Option<Value> {
        self.record_misuse("is searched");
        None
    }

    fn enumerate(self: &Arc<Self>) -> Enumerator {
        self.record_misuse("is compared, measured or iterated over");
        Enumerator::NonEnumerable
    }

    fn is_true(self: &Arc<Self>) -> bool {
        self.record_misuse("is used as a condition");
        false
    }

    fn custom_cmp(self: &Arc<Self>, other: &DynObject) -> Option<Ordering> {
        self.record_misuse("is compared");
        let other = other.downcast_ref::<Self>()?;
        Some(self.source().cmp(other.source()))
    }

    fn render(self: &Arc<Self>, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut marked = lock(&self.guard.marked);
        let mark = self.guard.format_placeholder(marked.len());
        marked.push(self.secret.clone());
        write!(f, "{MARK_DELIMITER}{mark}{MARK_DELIMITER}")
    }
}

/// A list in a template. Reading an item checks the size of the template's `namespace()` objects. A loop over the list
/// therefore cannot collect unlimited text in a namespace.
#[derive(Debug)]
struct GuardedList {
    items: Vec<Value>,
    guard: Arc<RenderGuard>,
}

impl Object for GuardedList {
    fn repr(self: &Arc<Self>) -> ObjectRepr {
        ObjectRepr::Seq
    }

    fn get_value(self: &Arc<Self>, key: &Value) -> Option<Value> {
        let item = self.items.get(key.as_usize()?)?;
        Some(match self.guard.check_namespace_size() {
            Ok(()) => item.clone(),
            Err(error) => Value::from(error),
        })
    }

    fn enumerate(self: &Arc<Self>) -> Enumerator {
        Enumerator::Seq(self.items.len())
    }
}
