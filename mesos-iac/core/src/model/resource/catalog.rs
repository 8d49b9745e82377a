use crate::collect::CollectTree as _;
use crate::model::define::survey_rules::SurveyRules;
use crate::model::secrets::secret_form::collect_formed_secrets;
use crate::model::{
    AfterFailure, Anchor, Branches, DeclaredFacts, Diff, Effect, FormedSecret, Kind, ReadSystem, RefreshAction,
    Resource, Retry, Timing, UnfitSecret,
};
use crate::sort::OrderBy as _;
use crate::words::{AbsPath, HostName, Mode, ResourceId, SECRET_FIELD, Secret, SecretSource, SecretText, ValueRef};
use hmac::{Hmac, KeyInit as _, Mac as _};
use serde::{Deserialize, Serialize};
use serde_json::Value as Json;
use sha2::{Digest as _, Sha256};
use std::any::Any;
use std::collections::{BTreeMap, BTreeSet};
use std::fmt;

/// The version of the serialized form of [`Catalog`].
pub const CATALOG_FORMAT: u32 = 1;

/// The compiled resources of one host.
///
/// The same definition always produces the same serialized catalog. A catalog contains neither source locations nor the
/// values of secrets.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Catalog {
    /// The version of the serialized form, [`CATALOG_FORMAT`].
    pub format: u32,
    /// The cluster's name.
    pub cluster: String,
    /// The host's name in the definition.
    pub host: HostName,
    /// The facts that the definition declares about the host. A run verifies these facts when it connects to the host.
    pub declared: DeclaredFacts,
    /// The resources in dependency order, with ties broken by declaration order. The list includes
    /// [anchors](Entry::is_anchor), which have no effect on the host; [`Catalog::resources`] omits them.
    pub entries: Vec<Entry>,
    /// The roles of the host, by name. Digests omit them.
    #[doc(hidden)]
    #[serde(default, skip_serializing_if = "BTreeMap::is_empty")]
    pub roles: BTreeMap<String, RoleShare>,
}

/// The facts by which a host tells a dropped role from an edited one.
#[doc(hidden)]
#[derive(Debug, Clone, Default, PartialEq, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct RoleShare {
    pub(crate) instances: usize,
    /// The resources of the role whose grants serve programs.
    pub(crate) serving: BTreeSet<ResourceId>,
    #[serde(default, skip_serializing_if = "BTreeSet::is_empty")]
    pub(crate) ports: BTreeSet<u16>,
}

/// A resource with its dependencies.
#[derive(Debug, Clone, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Entry {
    /// The identity of the resource.
    pub id: ResourceId,
    /// The desired state.
    pub resource: Box<dyn Resource>,
    /// The dependencies, sorted.
    pub after: Vec<Edge>,
    /// The resources that trigger a refresh of this resource when they change. The list is sorted.
    pub refresh_on: Vec<Subscription>,
    /// The retry policy.
    pub retry: Option<Retry>,
}

impl Entry {
    /// Returns whether the entry is an anchor. An anchor only marks a point in the order, such as the end of a role,
    /// and changes nothing on the host. Safeguards count as anchors.
    #[must_use]
    pub fn is_anchor(&self) -> bool {
        let resource: &dyn Any = &*self.resource;
        resource.is::<Anchor>()
            || resource.is::<Branches>()
            || resource.is::<crate::model::UsedFacts>()
            || resource.is::<crate::model::Safeguard>()
            || resource.is::<SurveyRules>()
    }

    /// Returns the action with which this resource answers a change of the `cause` of one of its subscriptions. `diff`
    /// is `None` if the change is not known yet.
    pub(crate) fn follow(
        &self,
        subscription: &Subscription,
        cause: &Self,
        diff: Option<&Diff>,
        system: &dyn ReadSystem,
    ) -> Option<RefreshAction> {
        match self
            .as_kind::<crate::kinds::Service>()
            .filter(|_| subscription.is_implied)
        {
            Some(service) => service.follow(subscription.action, &self.refresh_on, cause, diff, system),
            None => Some(subscription.action),
        }
    }

    /// Creates an entry for a resource that the definition does not declare.
    pub(crate) fn unmanaged(resource: Box<dyn Resource>) -> Result<Self, crate::words::NameError> {
        Ok(Self {
            id: resource.id()?,
            resource,
            after: Vec::new(),
            refresh_on: Vec::new(),
            retry: None,
        })
    }

    /// Returns the name under which the ledger lists a change of this resource until the change succeeds. Returns
    /// `None` if the check alone shows what remains to be done.
    pub(crate) fn unfinished_mark(&self) -> Option<String> {
        let behavior = self.resource.behavior();
        let mark = || format!("{}\0{}", self.id, behavior.marker().unwrap_or_default());
        behavior.repeats_unfinished().then(mark)
    }

    /// Returns the `marks` that make this resource unfinished: its own, and those of former resources with its marker.
    pub(crate) fn marks_among(&self, marks: &BTreeSet<String>, catalog: &Catalog) -> Vec<String> {
        let Some(own) = marks.first().and_then(|_| self.unfinished_mark()) else {
            return Vec::new();
        };
        let is_inherited = |(id, marker): (&str, &str)| {
            !marker.is_empty()
                && own.strip_suffix(marker).is_some_and(|rest| rest.ends_with('\0'))
                && catalog.entries.iter().all(|entry| entry.id.to_string() != id)
        };
        let applies = |mark: &&String| **mark == own || mark.rsplit_once('\0').is_some_and(is_inherited);
        marks.iter().filter(applies).cloned().collect()
    }

    /// Returns the paths that the resource writes or edits when it applies `diff`.
    pub(crate) fn changed_paths(&self, diff: &Diff) -> Vec<AbsPath> {
        let behavior = self.resource.behavior();
        let owned = behavior.effects().writes.into_iter().filter_map(|effect| match effect {
            Effect::Path(path) | Effect::FilePart(path, _) => Some(path),
            _ => None,
        });
        owned.chain(behavior.touches(diff)).collect()
    }

    /// Like [`Self::changed_paths`], with the paths that the kind looks up on the host.
    pub(crate) fn affected_paths(&self, diff: &Diff, system: &dyn ReadSystem) -> Vec<AbsPath> {
        let found = self
            .resource
            .behavior()
            .revert()
            .and_then(|revert| revert.paths(system).ok());
        let mut paths = [self.changed_paths(diff), found.unwrap_or_default()].concat();
        paths.dedup();
        paths
    }

    /// Returns the hexadecimal SHA-256 digest of the desired state. The entry's dependencies do not affect the digest.
    ///
    /// # Errors
    /// The resource cannot be serialized.
    pub fn digest(&self) -> Result<String, serde_json::Error> {
        let mut text = Vec::new();
        write_sorted_json(&serde_json::to_value(&self.resource)?, &mut text)?;
        Ok(crate::model::hex(&Sha256::digest(text)))
    }

    /// Returns a digest that covers the desired state and the values of the resource's secrets. The digest changes when
    /// a secret is rotated.
    ///
    /// Without secrets, the result equals [`Entry::digest`]. With secrets, it is `DIGEST:KEY:VALUES` (with `:plain` if no value is a secret): that digest, a
    /// short hash of `key`, and an HMAC of the secret values under `key`. Computing the HMAC requires `key`, so an
    /// attacker who has only the result cannot use it to check guesses of a secret.
    pub(crate) fn digest_with_secrets(&self, system: &dyn ReadSystem, key: &[u8]) -> Option<String> {
        let json = serde_json::to_value(&self.resource).ok()?;
        let mut text = Vec::new();
        write_sorted_json(&json, &mut text).ok()?;
        let digest = crate::model::hex(&Sha256::digest(text));
        Self::add_secrets_to_digest(digest, &json, system, key)
    }

    /// Returns whether the values of the resource's secrets are those of an earlier [`Self::digest_with_secrets`].
    pub(crate) fn has_secrets_of(&self, earlier: &str, system: &dyn ReadSystem, key: &[u8]) -> bool {
        let digest = earlier.split(':').next().unwrap_or_default().to_owned();
        serde_json::to_value(&self.resource)
            .is_ok_and(|json| Self::add_secrets_to_digest(digest, &json, system, key).as_deref() == Some(earlier))
    }

    /// Returns the secrets of the resource, with each hash or encoding replaced by the secrets that it is made of.
    pub(crate) fn stored_secrets(&self) -> BTreeSet<SecretSource> {
        let (mut work, mut stored) = (Vec::from_iter(self.secrets().unwrap_or_default()), BTreeSet::new());
        while let Some(source) = work.pop() {
            match source {
                SecretSource::PasswordHash(_, inner) | SecretSource::Exact(inner) => work.push(*inner),
                SecretSource::Derived { sources, .. } => work.extend(sources),
                source => drop(stored.insert(source)),
            }
        }
        stored
    }

    pub(crate) fn digest_has_secrets(digest: &str) -> bool {
        digest.contains(':')
    }

    fn add_secrets_to_digest(
        digest: String,
        json: &serde_json::Value,
        system: &dyn ReadSystem,
        key: &[u8],
    ) -> Option<String> {
        let mut secrets = BTreeSet::new();
        collect_secrets(json, &mut secrets);
        if secrets.is_empty() {
            return Some(digest);
        }
        let mut mac = Hmac::<Sha256>::new_from_slice(key).ok()?;
        mac.update(digest.as_bytes());
        // Leave unavailable secrets out of the digest. This is safe, because the resource cannot be applied while one
        // of its secrets is unavailable.
        let values = secrets.iter().filter_map(|secret| system.reveal(secret).ok());
        values.for_each(|value| mac.update(&Sha256::digest(value.expose())));
        let (key, values) = (
            crate::model::hex(&Sha256::digest(key)),
            crate::model::hex(&mac.finalize().into_bytes()),
        );
        // Observed values are sources too, but most of them are public.
        let plain = if secrets.iter().any(SecretSource::is_secret) {
            ""
        } else {
            ":plain"
        };
        Some(format!("{digest}:{key:.8}:{values}{plain}"))
    }

    /// Returns the secrets that the resource refers to, sorted. Observed values are omitted, although they also have a
    /// `SecretSource`.
    ///
    /// # Errors
    /// The resource cannot be serialized.
    pub fn secrets(&self) -> Result<BTreeSet<SecretSource>, serde_json::Error> {
        let mut secrets = BTreeSet::new();
        collect_secrets(&serde_json::to_value(&self.resource)?, &mut secrets);
        secrets.retain(|source| source.as_observed_value().is_none());
        Ok(secrets)
    }
}

impl PartialEq for Entry {
    /// Compares the resources by their serialized form, so that resource types need not implement `PartialEq`.
    fn eq(&self, other: &Self) -> bool {
        self.id == other.id
            && self.after == other.after
            && self.refresh_on == other.refresh_on
            && self.retry == other.retry
            && serde_json::to_value(&self.resource).ok() == serde_json::to_value(&other.resource).ok()
    }
}

/// A dependency and its reason.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Edge {
    /// The resource that is applied first.
    pub on: ResourceId,
    /// The reason for the dependency.
    pub because: Reason,
}

/// The reason for a dependency.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[non_exhaustive]
pub enum Reason {
    /// The definition declares the dependency explicitly.
    Declared,
    /// The definition declares a refresh. For example, `.restart_on(config)` also makes the resource depend on
    /// `config`.
    Refresh,
    /// The dependency is the nearest managed parent directory.
    Directory,
    /// The dependency owns a path that the resource reads.
    Path,
    /// The dependency manages a user that the resource needs.
    User,
    /// The dependency manages a group that the resource needs.
    Group,
    /// The dependency manages a package that the resource needs.
    Package,
    /// The dependency manages a systemd unit that the resource needs.
    Unit,
    /// The dependency provides something that the resource needs. For example, a package provides a unit or a path.
    Provider,
    /// The dependency manages a package repository that the resource needs, or downloads that repository's package
    /// lists.
    Repository,
    /// The dependency owns a network port that the resource needs.
    Port,
    /// The dependency is an observed value that the resource uses.
    Value,
    /// The resource is declared in a `when_observed` block, and the dependency is the entry that evaluates the block's
    /// condition.
    Condition,
}

impl Reason {
    /// Returns whether the dependency was inferred from what the resources read and write, rather than declared.
    #[must_use]
    pub const fn is_automatic(self) -> bool {
        !matches!(self, Self::Declared | Self::Refresh)
    }
}

impl fmt::Display for Reason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(match self {
            Self::Declared => "declared",
            Self::Refresh => "its trigger",
            Self::Directory => "its directory",
            Self::Path => "the path it reads",
            Self::User => "its user",
            Self::Group => "its group",
            Self::Package => "its package",
            Self::Unit => "its unit",
            Self::Provider => "provides what it needs",
            Self::Repository => "its repository",
            Self::Port => "its port",
            Self::Value => "a value it uses",
            Self::Condition => "its condition",
        })
    }
}

/// A refresh triggered by a change of another resource.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
#[serde(deny_unknown_fields)]
pub struct Subscription {
    /// The resource whose change triggers the refresh.
    pub on: ResourceId,
    /// The action to perform.
    pub action: RefreshAction,
    /// Timing of the refresh: immediate, or at the end of the run.
    pub timing: Timing,
    /// The policy that decides whether the refresh still runs after a resource has failed.
    pub after_failure: AfterFailure,
    /// True if the definition does not name the trigger. The host may then drop it, or choose another action.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub is_implied: bool,
}

impl Catalog {
    /// Returns the resources in catalog order, without anchors.
    pub fn resources(&self) -> impl Iterator<Item = &Entry> {
        self.entries.iter().filter(|entry| !entry.is_anchor())
    }

    /// Returns the entries without the safeguards and the rules of surveys, which snapshots, graphs and digests omit.
    pub(crate) fn ordered_entries(&self) -> impl Iterator<Item = &Entry> {
        self.entries
            .iter()
            .filter(|entry| !entry.id.is_safeguard() && entry.id.kind.as_str() != SurveyRules::KIND)
    }

    /// Returns the entry of a resource.
    #[must_use]
    pub fn entry(&self, id: &ResourceId) -> Option<&Entry> {
        self.entries.iter().find(|entry| entry.id == *id)
    }

    /// Returns the mode that the resource of a path declares.
    pub(crate) fn declared_mode(&self, path: &AbsPath) -> Option<Mode> {
        let mut own = self.entries.iter().filter(|entry| *entry.id.key == *path.as_str());
        own.find_map(|entry| entry.resource.behavior().compilation()?.mode())
    }

    /// Returns whether the definition keeps other users out of a directory above `path`.
    pub(crate) fn hides_directory_of(&self, path: &AbsPath) -> bool {
        path.ancestors().any(|above| match self.declared_mode(&above) {
            Some(mode) => !mode.lets_others_enter(),
            None => above.as_str() == "/root",
        })
    }

    /// Returns whether the catalog has a resource of this kind and key.
    ///
    /// ```
    /// # use mesos_iac::prelude::*;
    /// # fn test(catalog: &Catalog) {
    /// assert!(catalog.has::<Service>("mesos-master"));
    /// # }
    /// ```
    #[must_use]
    pub fn has<R: Kind>(&self, key: &str) -> bool {
        self.get::<R>(key).is_some()
    }

    /// Returns the resource of this kind and key.
    #[must_use]
    pub fn get<R: Kind>(&self, key: &str) -> Option<&R> {
        let id = ResourceId::new(R::KIND, key).ok()?;
        let resource: &dyn Any = &*self.entry(&id)?.resource;
        resource.downcast_ref()
    }

    /// Returns all resources of a kind with their keys, in catalog order.
    pub fn all<R: Kind>(&self) -> impl Iterator<Item = (&str, &R)> {
        self.entries.iter().filter_map(|entry| {
            let resource: &dyn Any = &*entry.resource;
            Some((entry.id.key.as_str(), resource.downcast_ref::<R>()?))
        })
    }

    /// Returns the sorted names of all resource kinds in the catalog.
    #[must_use]
    pub fn kinds(&self) -> BTreeSet<&str> {
        self.entries.iter().map(|entry| entry.id.kind.as_str()).collect_tree()
    }

    /// Returns the secrets that the resources refer to, sorted. Observed values are omitted, although they also have a
    /// `SecretSource`.
    ///
    /// # Errors
    /// A resource cannot be serialized.
    pub fn secrets(&self) -> Result<BTreeSet<SecretSource>, serde_json::Error> {
        let mut secrets = BTreeSet::new();
        for entry in &self.entries {
            collect_secrets(&serde_json::to_value(&entry.resource)?, &mut secrets);
        }
        secrets.retain(|source| source.as_observed_value().is_none());
        Ok(secrets)
    }

    /// Returns the resources that refer to a secret.
    ///
    /// # Errors
    /// A resource cannot be serialized.
    pub fn users_of(&self, secret: &SecretSource) -> Result<Vec<&ResourceId>, serde_json::Error> {
        let mut users = Vec::new();
        for entry in &self.entries {
            let mut secrets = BTreeSet::new();
            collect_secrets(&serde_json::to_value(&entry.resource)?, &mut secrets);
            if secrets.contains(secret) {
                users.push(&entry.id);
            }
        }
        Ok(users)
    }

    /// Returns the secrets whose value in `values` cannot be written in the format that a resource needs, such as a
    /// value with a space where a single word is required. Each secret is paired with that resource.
    ///
    /// # Errors
    /// A resource cannot be serialized.
    pub fn unfit_secrets(
        &self,
        values: &BTreeMap<SecretSource, SecretText>,
    ) -> Result<Vec<(&ResourceId, UnfitSecret)>, serde_json::Error> {
        let mut invalid = Vec::new();
        for entry in &self.entries {
            let mut formed = Vec::new();
            collect_formed_secrets(&serde_json::to_value(&entry.resource)?, &mut formed);
            let error = |secret: FormedSecret| secret.written(values.get(secret.source())?).err();
            let errors: BTreeSet<UnfitSecret> = formed.into_iter().filter_map(error).collect_tree();
            invalid.extend(errors.into_iter().map(|error| (&entry.id, error)));
        }
        Ok(invalid)
    }

    /// Serializes the catalog as JSON with sorted keys, so that the bytes depend only on the definition.
    ///
    /// # Errors
    /// A resource cannot be serialized.
    pub fn to_canonical_json(&self) -> Result<String, serde_json::Error> {
        self.to_json_with(&mut self.entries.iter(), true)
    }

    fn to_json_with(
        &self,
        entries: &mut dyn Iterator<Item = &Entry>,
        is_whole: bool,
    ) -> Result<String, serde_json::Error> {
        // Serialize the catalog without entries first, then insert the entries one by one. Serializing a large catalog
        // in one call takes three times as long.
        let head = Self {
            format: self.format,
            cluster: self.cluster.clone(),
            host: self.host.clone(),
            declared: self.declared.clone(),
            entries: Vec::new(),
            roles: if is_whole { self.roles.clone() } else { BTreeMap::new() },
        };
        let mut text = Vec::new();
        write_sorted_json(&serde_json::to_value(&head)?, &mut text)?;
        // Find the empty list of entries in the JSON text. `marker` cannot match inside a JSON string, because quotes
        // are escaped there.
        let marker = b"\"entries\":[";
        let Some(start) = text.windows(marker.len()).position(|window| window == marker) else {
            return Err(serde::ser::Error::custom("a catalog without entries"));
        };
        let rest = text.split_off(start + marker.len());
        for (index, entry) in entries.enumerate() {
            if index > 0 {
                text.push(b',');
            }
            write_entry(entry, is_whole, &mut text)?;
        }
        text.extend(rest);
        String::from_utf8(text).map_err(serde::ser::Error::custom)
    }

    /// Returns the hexadecimal SHA-256 digest of [`Catalog::to_canonical_json`], without the
    /// [safeguards](crate::model::safeguard()), the roles and the implied triggers.
    ///
    /// # Errors
    /// A resource cannot be serialized.
    pub fn digest(&self) -> Result<String, serde_json::Error> {
        let json = self.to_json_with(&mut self.ordered_entries(), false)?;
        Ok(crate::model::hex(&Sha256::digest(json)))
    }
}

/// Returns the observed values that `json` refers to. Finds only references that are JSON objects, not placeholders
/// (`«value.…»`) inside strings.
pub(crate) fn observed_value_references(json: &Json) -> impl Iterator<Item = ValueRef> {
    let mut sources = BTreeSet::new();
    collect_secrets(json, &mut sources);
    sources
        .into_iter()
        .filter_map(|source| source.as_observed_value().cloned())
}

fn collect_secrets(json: &Json, secrets: &mut BTreeSet<SecretSource>) {
    match json {
        Json::Object(map) if map.contains_key(SECRET_FIELD) => {
            if let Ok(secret) = serde_json::from_value::<Secret>(json.clone()) {
                secrets.insert(secret.source().clone());
            }
        }
        Json::Object(map) => map.values().for_each(|value| collect_secrets(value, secrets)),
        Json::Array(items) => items.iter().for_each(|value| collect_secrets(value, secrets)),
        _ => {}
    }
}

/// Writes an entry as JSON with sorted keys, like [`write_sorted_json`]. The dependencies make up most of a large
/// catalog, so for speed they are written directly, without conversion to a JSON value.
fn write_entry(entry: &Entry, is_whole: bool, text: &mut Vec<u8>) -> Result<(), serde_json::Error> {
    let write_id = |id: &ResourceId, text: &mut Vec<u8>| {
        text.extend(b"{\"key\":");
        serde_json::to_writer(&mut *text, &id.key)?;
        text.extend(b",\"kind\":");
        serde_json::to_writer(&mut *text, &id.kind)?;
        text.push(b'}');
        Ok::<_, serde_json::Error>(())
    };
    text.extend(b"{\"after\":[");
    for (index, edge) in entry.after.iter().enumerate() {
        text.extend(if index > 0 {
            &b",{\"because\":"[..]
        } else {
            b"{\"because\":"
        });
        serde_json::to_writer(&mut *text, &edge.because)?;
        text.extend(b",\"on\":");
        write_id(&edge.on, text)?;
        text.push(b'}');
    }
    text.extend(b"],\"id\":");
    write_id(&entry.id, text)?;
    text.extend(b",\"refresh_on\":");
    let triggers: Vec<_> = entry
        .refresh_on
        .iter()
        .filter(|trigger| is_whole || !trigger.is_implied)
        .collect();
    write_sorted_json(&serde_json::to_value(triggers)?, text)?;
    text.extend(b",\"resource\":");
    write_sorted_json(&serde_json::to_value(&entry.resource)?, text)?;
    text.extend(b",\"retry\":");
    write_sorted_json(&serde_json::to_value(entry.retry)?, text)?;
    text.push(b'}');
    Ok(())
}

/// Writes JSON with sorted keys. `serde_json` cannot be relied on to sort them: its maps keep insertion order if any
/// crate in the program enables the feature `preserve_order`.
fn write_sorted_json(json: &Json, text: &mut Vec<u8>) -> Result<(), serde_json::Error> {
    match json {
        Json::Object(map) => {
            let mut fields: Vec<_> = map.iter().collect();
            fields.order_by_key(|(name, _)| *name);
            text.push(b'{');
            for (index, (name, value)) in fields.into_iter().enumerate() {
                if index > 0 {
                    text.push(b',');
                }
                serde_json::to_writer(&mut *text, name)?;
                text.push(b':');
                write_sorted_json(value, text)?;
            }
            text.push(b'}');
        }
        Json::Array(items) => {
            text.push(b'[');
            for (index, value) in items.iter().enumerate() {
                if index > 0 {
                    text.push(b',');
                }
                write_sorted_json(value, text)?;
            }
            text.push(b']');
        }
        scalar => serde_json::to_writer(&mut *text, scalar)?,
    }
    Ok(())
}
