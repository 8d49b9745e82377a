use super::error::Stop;
use super::limits::{MAX_TEXT, too_long};
use crate::model::{Content, FormedSecret};
use crate::words::SecretSource;
use minijinja::value::{DynObject, Enumerator, Object, ObjectRepr, ValueKind};
use minijinja::{Error, ErrorKind, Value};
use std::cmp::Ordering;
use std::fmt;
use std::hash::{BuildHasher as _, RandomState};
use std::sync::atomic::{AtomicUsize, Ordering as Memory};
use std::sync::{Arc, Mutex, MutexGuard, PoisonError};

/// The delimiter of a mark: the placeholder that a template prints for a secret. It is a Unicode noncharacter, which
/// never occurs in normal text.
const MARK: char = '\u{10FFFF}';

/// The maximum number of watched namespaces in a template.
const MAX_NAMESPACES: usize = 32;

/// The maximum depth of the search for secrets. Anything deeper counts as a secret.
const MAX_DEPTH: usize = 64;

/// A secret that a template can print.
#[derive(Debug, Clone)]
pub(super) enum Marked {
    /// The unescaped value.
    Plain(SecretSource),
    /// The value in one or several forms.
    Formed(FormedSecret),
}

impl Marked {
    const fn source(&self) -> &SecretSource {
        match self {
            Self::Plain(source) => source,
            Self::Formed(secret) => secret.source(),
        }
    }
}

/// Watches one rendering: records the printed secrets, and stops operations on secrets and unlimited growth.
#[derive(Debug)]
pub(super) struct Guard {
    /// A random part of each mark, so that templates can't forge marks.
    nonce: u64,
    /// The value that replaces secrets. `None`: secrets are printed as marks.
    stand_in: Option<Value>,
    /// The printed secrets, in the order of their marks.
    marked: Mutex<Vec<Marked>>,
    /// The context contains secrets.
    holds_secrets: bool,
    stop: Mutex<Option<Stop>>,
    printed: AtomicUsize,
    namespaces: Mutex<Vec<Value>>,
}

impl Guard {
    /// Creates a guard for a rendering in which secrets are printed as marks.
    pub(super) fn new(holds_secrets: bool) -> Self {
        Self {
            nonce: RandomState::new().hash_one(0),
            stand_in: None,
            marked: Mutex::default(),
            holds_secrets,
            stop: Mutex::default(),
            printed: AtomicUsize::new(0),
            namespaces: Mutex::default(),
        }
    }

    /// Creates a guard for a rendering in which all secrets are replaced by a value.
    pub(super) fn with_stand_in(stand_in: Value) -> Self {
        Self {
            stand_in: Some(stand_in),
            ..Self::new(false)
        }
    }

    /// Returns the template value that represents a secret.
    pub(super) fn secret(self: &Arc<Self>, secret: Marked) -> Value {
        match &self.stand_in {
            Some(value) => value.clone(),
            None => Value::from_object(SecretReference {
                secret,
                guard: Arc::clone(self),
            }),
        }
    }

    /// Returns a list that checks the limits in each iteration over it.
    pub(super) fn list(self: &Arc<Self>, items: Vec<Value>) -> Value {
        Value::from_object(List {
            items,
            guard: Arc::clone(self),
        })
    }

    /// Returns whether the context contains secrets.
    pub(super) const fn holds_secrets(&self) -> bool {
        self.holds_secrets
    }

    /// Records the reason to stop the rendering, unless there already is one.
    fn note(&self, stop: Stop) {
        lock(&self.stop).get_or_insert(stop);
    }

    /// Records the reason to stop the rendering, and returns an error that stops it immediately.
    pub(super) fn stop(&self, stop: Stop) -> Error {
        let (Stop::Secret(reason) | Stop::Limit(reason)) = &stop;
        let error = Error::new(ErrorKind::InvalidOperation, reason.clone());
        self.note(stop);
        error
    }

    /// Returns the reason why the rendering was stopped.
    pub(super) fn stopped(&self) -> Option<Stop> {
        lock(&self.stop).clone()
    }

    /// Watches the size of a namespace. Only namespaces can pass text from one iteration of a loop to the next.
    pub(super) fn watch(&self, namespace: &Value) {
        let mut namespaces = lock(&self.namespaces);
        if namespaces.len() == MAX_NAMESPACES {
            namespaces.remove(0);
        }
        namespaces.push(namespace.clone());
    }

    /// Counts printed bytes towards the output limit, whether they go to the file or are captured in a string.
    ///
    /// # Errors
    /// The limit is exceeded.
    pub(super) fn print(&self, bytes: usize) -> Result<(), Error> {
        let before = self.printed.fetch_add(bytes, Memory::Relaxed);
        if before.saturating_add(bytes) > MAX_TEXT {
            return Err(self.stop(Stop::Limit(too_long("the template prints"))));
        }
        self.check_growth()
    }

    /// Checks the total size of all namespaces.
    ///
    /// # Errors
    /// The limit is exceeded.
    pub(super) fn check_growth(&self) -> Result<(), Error> {
        let mut bytes = 0_usize;
        for namespace in lock(&self.namespaces).iter() {
            for key in namespace.try_iter()? {
                let value = namespace.get_item(&key)?;
                bytes = bytes.saturating_add(value.as_str().map_or(0, str::len));
            }
        }
        if bytes > MAX_TEXT {
            return Err(self.stop(Stop::Limit(too_long("the template's namespaces hold"))));
        }
        Ok(())
    }

    /// Returns a description of the secret that the value is or contains.
    pub(super) fn secret_in(&self, value: &Value) -> Option<String> {
        self.holds_secrets.then(|| self.find_secret(value, MAX_DEPTH)).flatten()
    }

    /// Returns a description of the secret that the value holds, either directly or inside a string.
    pub(super) fn is_secret(&self, value: &Value) -> Option<String> {
        if let Some(secret) = value.downcast_object_ref::<SecretReference>() {
            return Some(secret.source().describe());
        }
        let holds = self.holds_secrets && value.as_str().is_some_and(|text| text.contains(MARK));
        holds.then(|| "a text that contains a secret".to_owned())
    }

    fn find_secret(&self, value: &Value, depth: usize) -> Option<String> {
        if let Some(secret) = self.is_secret(value) {
            return Some(secret);
        }
        let Some(deeper) = depth.checked_sub(1) else {
            return Some("a value that may hold a secret".to_owned());
        };
        let is_map = value.kind() == ValueKind::Map;
        if !is_map && !matches!(value.kind(), ValueKind::Seq | ValueKind::Iterable) {
            return None;
        }
        value.try_iter().ok()?.find_map(|item| {
            let item_value = is_map.then(|| value.get_item(&item).ok()).flatten();
            self.find_secret(&item, deeper)
                .or_else(|| self.find_secret(&item_value?, deeper))
        })
    }

    fn mark(&self, index: usize) -> String {
        // The marker deliberately contains characters that escaping, quoting or case conversion would alter, so that
        // such changes are detected.
        format!("<\"Secret {:016x}.{index}\">", self.nonce)
    }

    /// Splits the rendered text into text and secrets.
    ///
    /// # Errors
    /// A mark is damaged or missing.
    pub(super) fn cut(&self, text: &str) -> Result<Content, Stop> {
        let marked = lock(&self.marked);
        let marks: Vec<String> = (0..marked.len()).map(|index| self.mark(index)).collect();
        let mut found = vec![false; marks.len()];
        let nonce = format!("{:016x}", self.nonce);
        let damaged = || Stop::Secret("a text that contains a secret was split or changed".to_owned());
        let mut content = Content::empty();
        let mut parts = 0;
        for (index, part) in text.split(MARK).enumerate() {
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
                Marked::Plain(source) => content.push_secret(source),
                Marked::Formed(secret) => content.push_formed(secret),
            }
        }
        if parts % 2 == 0 {
            return Err(damaged());
        }
        match found.iter().position(|found| !found) {
            Some(lost) => Err(Stop::Secret(format!(
                "the template joins {} with text, but does not print the result",
                marked[lost].source().describe()
            ))),
            None => Ok(content),
        }
    }
}

/// Locks a mutex. A panic can't leave these values in an invalid state.
fn lock<T>(mutex: &Mutex<T>) -> MutexGuard<'_, T> {
    mutex.lock().unwrap_or_else(PoisonError::into_inner)
}

/// A secret in a template. It is printed as a mark; any other operation stops the rendering.
#[derive(Debug)]
struct SecretReference {
    secret: Marked,
    guard: Arc<Guard>,
}

impl SecretReference {
    const fn source(&self) -> &SecretSource {
        self.secret.source()
    }

    fn reject(&self, operation: &str) {
        // Most of the methods below can't return an error, so the reason is recorded.
        self.guard
            .note(Stop::Secret(format!("{} {operation}", self.source().describe())));
    }
}

impl Object for SecretReference {
    // Act as a map, so that most operations on a secret either fail or reach one of the methods below.
    fn repr(self: &Arc<Self>) -> ObjectRepr {
        ObjectRepr::Map
    }

    fn get_value(self: &Arc<Self>, _: &Value) -> Option<Value> {
        self.reject("is searched");
        None
    }

    fn enumerate(self: &Arc<Self>) -> Enumerator {
        self.reject("is compared, measured or iterated over");
        Enumerator::NonEnumerable
    }

    fn is_true(self: &Arc<Self>) -> bool {
        self.reject("is used as a condition");
        false
    }

    fn custom_cmp(self: &Arc<Self>, other: &DynObject) -> Option<Ordering> {
        self.reject("is compared");
        let other = other.downcast_ref::<Self>()?;
        Some(self.source().cmp(other.source()))
    }

    fn render(self: &Arc<Self>, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let mut marked = lock(&self.guard.marked);
        let mark = self.guard.mark(marked.len());
        marked.push(self.secret.clone());
        write!(f, "{MARK}{mark}{MARK}")
    }
}

/// A list of the context. It checks the limits in each iteration over it.
#[derive(Debug)]
struct List {
    items: Vec<Value>,
    guard: Arc<Guard>,
}

impl Object for List {
    fn repr(self: &Arc<Self>) -> ObjectRepr {
        ObjectRepr::Seq
    }

    fn get_value(self: &Arc<Self>, key: &Value) -> Option<Value> {
        let item = self.items.get(key.as_usize()?)?;
        Some(match self.guard.check_growth() {
            Ok(()) => item.clone(),
            Err(error) => Value::from(error),
        })
    }

    fn enumerate(self: &Arc<Self>) -> Enumerator {
        Enumerator::Seq(self.items.len())
    }
}
