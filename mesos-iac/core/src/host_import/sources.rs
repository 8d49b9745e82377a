//! Decides where the content of each file comes from: a copy, a template, a secret, or text in the code.

use super::templates::{Piece, Version, escape, generalize};
use super::{SurveyedHost, free_name};
use crate::code::{Built, make_unique_name};
use crate::model::Content;
use crate::model::password_clues::{is_secret_name, merge_overlapping_ranges};
use crate::survey::item::{Body, NodeKind, State};
use crate::survey::names::file_name;
use crate::survey::secrets::{find_secrets, find_values, is_one_value};
use crate::words::{HostName, Secret, SecretSource, SecretText};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

pub(super) const SECRETS_FILE: &str = "secrets.yaml.age";

/// Returns whether a secret of one file is distinct enough to be searched for in all others.
fn is_distinct(secret: &str) -> bool {
    let has = |class: fn(char) -> bool| secret.contains(class);
    secret.len() >= 8 || secret.len() >= 6 && has(char::is_alphabetic) && has(char::is_numeric)
}

/// A file of the project.
pub(crate) struct ProjectFile {
    pub(crate) path: String,
    pub(crate) content: Vec<u8>,
}

#[derive(PartialEq, Eq)]
pub(super) struct Attribute {
    pub(super) is_secret: bool,
    pub(super) values: BTreeMap<HostName, Vec<u8>>,
    /// The file or the user that needs the attribute.
    pub(super) usage: String,
}

impl Attribute {
    pub(super) fn is_shared(&self) -> bool {
        self.values
            .values()
            .all(|value| Some(value) == self.values.values().next())
    }

    /// Returns the key of a host's secret in the encrypted file.
    pub(super) fn key(&self, name: &str, host: &HostName) -> String {
        match self.is_shared() {
            true => name.to_owned(),
            false => format!("{name}.{}", host.as_str().replace('.', "+")),
        }
    }

    /// Returns whether the value ends with a newline that a secret would lose.
    pub(super) fn is_exact(&self) -> bool {
        self.values.values().any(|value| value.ends_with(b"\n"))
    }

    pub(super) fn secret(&self, name: &str, host: &HostName) -> Secret {
        let secret = Secret::from_age(format!("{SECRETS_FILE}#{}", self.key(name, host)));
        if self.is_exact() { secret.exact() } else { secret }
    }
}

/// The files, attributes and constants of a project.
#[derive(Default)]
pub(super) struct Sources<'h> {
    /// True if contents belong into the code, because there is no project.
    pub(super) is_inline: bool,
    /// The versions of each file and crontab.
    bodies: BTreeMap<String, Vec<(&'h SurveyedHost, &'h Body)>>,
    known_secrets: BTreeSet<String>,
    /// The name of each secret that a file names.
    secret_names: BTreeMap<Vec<u8>, String>,
    contents: BTreeMap<(String, HostName), Built<Content>>,
    pub(super) files: Vec<ProjectFile>,
    /// The files and directories of the project in lower case, each with whether it is a directory.
    taken: BTreeMap<String, bool>,
    pub(super) attributes: BTreeMap<String, Attribute>,
    /// The name of each SSH key.
    pub(super) constants: BTreeMap<String, String>,
}

pub(super) fn crontab_key(user: &str) -> String {
    format!("/crontabs/{user}")
}

pub(super) fn bytes_of(body: &Body) -> Option<Vec<u8>> {
    match body {
        Body::Public(text) | Body::WithSecrets(text) | Body::Secret(text) => BASE64.decode(text).ok(),
        Body::Packaged | Body::Withheld => None,
    }
}

/// Returns whether a name is safe in a repository on any system.
fn is_plain_name(name: &str) -> bool {
    let is_plain = |c: char| c.is_ascii_alphanumeric() || "._-@+".contains(c);
    let lower = name.to_ascii_lowercase();
    let is_special =
        lower.starts_with(".git") || lower.starts_with(".rejected-") || lower == ".ds_store" || name.ends_with('.');
    (1..=100).contains(&name.len()) && name.chars().all(is_plain) && !is_special
}

impl<'h> Sources<'h> {
    pub(super) fn new(hosts: &'h [SurveyedHost], is_inline: bool) -> Self {
        let mut sources = Self {
            is_inline,
            ..Self::default()
        };
        for host in hosts {
            for (item, details) in host
                .survey
                .items
                .iter()
                .filter_map(|item| Some((item, item.details.as_ref()?)))
            {
                match &details.state {
                    State::Crontab(body) => sources.add_body(crontab_key(&item.name), host, body),
                    State::Paths(nodes) => {
                        for node in nodes {
                            if let NodeKind::File(body) = &node.kind {
                                sources.add_body(node.path.clone(), host, body);
                            }
                        }
                    }
                    _ => {}
                }
            }
        }
        sources
    }

    fn add_body(&mut self, key: String, host: &'h SurveyedHost, body: &'h Body) {
        let Some(bytes) = bytes_of(body) else { return };
        if !matches!(body, Body::Public(_)) {
            let text = String::from_utf8_lossy(&bytes);
            for range in find_secrets(&text) {
                let line = text[..range.start].rsplit('\n').next().unwrap_or_default();
                let mut words = line.split(|c: char| !c.is_ascii_alphanumeric() && c != '_');
                if let Some(label) = words.rfind(|word| is_secret_name(word)) {
                    self.secret_names
                        .entry(text[range].into())
                        .or_insert_with(|| name_after(&key, label));
                }
            }
            let whole =
                Some(text.trim()).filter(|text| matches!(body, Body::Secret(_)) && !text.contains(char::is_whitespace));
            let secrets = find_secrets(&text).into_iter().map(|range| &text[range]).chain(whole);
            self.known_secrets
                .extend(secrets.filter(|secret| is_distinct(secret)).map(str::to_owned));
        }
        self.bodies.entry(key).or_default().push((host, body));
    }

    /// Returns the places of all secrets in a text, sorted and without overlaps.
    pub(super) fn find_secrets(&self, text: &str) -> Vec<Range<usize>> {
        let known = self
            .known_secrets
            .iter()
            .flat_map(|secret| text.match_indices(secret.as_str()));
        let known = known.map(|(start, secret)| start..start + secret.len());
        merge_overlapping_ranges(find_secrets(text).into_iter().chain(known).collect())
    }

    fn has_known_secret(&self, bytes: &[u8]) -> bool {
        self.known_secrets
            .iter()
            .any(|secret| memchr::memmem::find(bytes, secret.as_bytes()).is_some())
    }

    /// Returns the content of a host's file. Returns `None` if it is not available.
    pub(super) fn content(&mut self, key: &str, host: &HostName) -> Option<Built<Content>> {
        let place = (key.to_owned(), host.clone());
        if !self.contents.contains_key(&place) {
            let versions = self.bodies.get(key)?.clone();
            if !versions.iter().any(|(own, _)| own.name == *host) {
                return None;
            }
            if self.is_inline || !self.add_template(key, &versions) {
                self.add_separately(key, &versions);
            }
        }
        self.contents.get(&place).cloned()
    }

    /// Adds a template for all versions, unless they are too different or need none.
    fn add_template(&mut self, key: &str, bodies: &[(&SurveyedHost, &Body)]) -> bool {
        let text = |(_, body): &(_, &Body)| String::from_utf8(bytes_of(body)?).ok();
        let Some(texts) = bodies.iter().map(text).collect::<Option<Vec<_>>>() else {
            return false;
        };
        let is_closed = bodies.iter().any(|(_, body)| matches!(body, Body::Secret(_)));
        let versions = bodies.iter().zip(&texts).map(|((host, _), text)| {
            let mut secrets = self.find_secrets(text);
            if is_closed {
                secrets.extend(find_values(text, host.name.as_str())?);
            } else if !secrets.iter().all(|range| is_one_value(text, range)) {
                return None;
            }
            let secrets = merge_overlapping_ranges(secrets);
            Some(Version { host, text, secrets })
        });
        let Some(versions) = versions.collect::<Option<Vec<_>>>() else {
            return false;
        };
        let pieces = generalize(&versions).filter(|pieces| pieces.iter().any(|piece| !matches!(piece, Piece::Text(_))));
        let Some(pieces) = pieces else { return false };
        let (mut source, mut contents) = (String::new(), vec![Content::empty(); versions.len()]);
        for piece in pieces {
            let name = match &piece {
                Piece::Text(_) => None,
                Piece::Host(property) => Some(format!("host.{property}")),
                Piece::Attribute {
                    label,
                    values,
                    is_secret,
                } => {
                    let values = versions
                        .iter()
                        .zip(values)
                        .map(|(version, value)| (version.host.name.clone(), value.clone().into_bytes()));
                    let name = match *is_secret && !is_closed {
                        true => {
                            let first = values
                                .clone()
                                .next()
                                .and_then(|(_, value)| self.secret_names.get(&value));
                            first.cloned().unwrap_or_else(|| name_after(key, "secret"))
                        }
                        false => name_after(key, label),
                    };
                    Some(self.add_attribute(&name, key, *is_secret, values))
                }
            };
            for (index, (Version { host, .. }, content)) in versions.iter().zip(&mut contents).enumerate() {
                match (&piece, &name) {
                    (Piece::Text(text), _) => content.push_text(text.clone()),
                    (Piece::Host("name"), _) => content.push_text(host.name.to_string()),
                    (Piece::Host(_), _) => content.push_text(host.address.clone().unwrap_or_default()),
                    (Piece::Attribute { is_secret: true, .. }, Some(name)) => {
                        content.push_secret(self.attributes[name].secret(name, &host.name).source().clone());
                    }
                    (Piece::Attribute { values, .. }, _) => content.push_text(values[index].clone()),
                }
            }
            match piece {
                Piece::Text(text) => source += &escape(&text),
                _ => source.extend(["{{ ", &name.unwrap_or_default(), " }}"]),
            }
        }
        let is_own = self.bodies.get(key).is_some_and(|all| all.len() > bodies.len());
        let directory = if is_own {
            format!("templates/{}", versions[0].host.name)
        } else {
            "templates".to_owned()
        };
        let path = self.add_file(&format!("{directory}{key}.j2"), source.into_bytes());
        let code = format!("template!({:?}, Settings)", path.trim_start_matches("templates/"));
        for (version, content) in versions.iter().zip(contents) {
            self.contents
                .insert((key.to_owned(), version.host.name.clone()), Built::new(content, &code));
        }
        true
    }

    /// Adds each distinct version by itself.
    fn add_separately(&mut self, key: &str, versions: &[(&SurveyedHost, &Body)]) {
        let (mut public, mut secret) = (BTreeMap::<Vec<u8>, Vec<&HostName>>::new(), Vec::new());
        for version @ (host, body) in versions {
            let Some(bytes) = bytes_of(body) else { continue };
            let is_hidden =
                |other: &Body| !matches!(other, Body::Public(_)) && bytes_of(other).as_ref() == Some(&bytes);
            let is_public = !versions.iter().any(|(_, other)| is_hidden(other)) && !self.has_known_secret(&bytes);
            let is_alone = versions.iter().filter(|(_, other)| other == body).count() == 1;
            if !self.is_inline && versions.len() > 1 && (is_alone || !is_public) && self.add_template(key, &[*version])
            {
                continue;
            }
            match is_public {
                true => public.entry(bytes).or_default().push(&host.name),
                false => secret.push((host.name.clone(), bytes)),
            }
        }
        for (bytes, hosts) in public {
            let directory = if hosts.len() == versions.len() {
                "files".to_owned()
            } else {
                format!("files/{}", hosts[0])
            };
            let code = match (std::str::from_utf8(&bytes), self.is_inline) {
                (Ok(text), true) => string_literal(text),
                (Err(_), true) => continue,
                (text, false) => {
                    let path = self.add_file(&format!("{directory}{key}"), bytes.clone());
                    format!(
                        "{}!({:?})",
                        if text.is_ok() { "include_str" } else { "include_bytes" },
                        format!("../../{path}")
                    )
                }
            };
            let built = Built::new(Content::bytes(&bytes), code);
            self.contents.extend(
                hosts
                    .into_iter()
                    .map(|host| ((key.to_owned(), host.clone()), built.clone())),
            );
        }
        if !secret.is_empty() && !self.is_inline {
            let hosts: Vec<HostName> = secret.iter().map(|(host, _)| host.clone()).collect();
            let name = self.add_attribute(file_name(key), key, true, secret);
            for host in hosts {
                let Built { value, code } = self.secret(&name, &host);
                self.contents.insert(
                    (key.to_owned(), host),
                    Built {
                        value: Content::secret(value.source().clone()),
                        code,
                    },
                );
            }
        }
    }

    /// Adds an attribute, unless one with these values exists, and returns its name.
    pub(super) fn add_attribute(
        &mut self,
        name: &str,
        usage: &str,
        is_secret: bool,
        values: impl IntoIterator<Item = (HostName, Vec<u8>)>,
    ) -> String {
        let mut attribute = Attribute {
            is_secret,
            values: BTreeMap::new(),
            usage: usage.to_owned(),
        };
        attribute.values.extend(values);
        // Equal numbers in two files are a coincidence, but equal secrets are not.
        let is_same =
            |other: &Attribute| *other == attribute || is_secret && other.is_secret && other.values == attribute.values;
        if let Some((name, _)) = self.attributes.iter().find(|(_, other)| is_same(other)) {
            return name.clone();
        }
        let name = free_name(name, "value", |name| self.attributes.contains_key(name));
        self.attributes.insert(name.clone(), attribute);
        name
    }

    pub(super) fn secret(&self, attribute: &str, host: &HostName) -> Built<Secret> {
        let code = format!("cx.get(Settings::{})?", attribute.to_uppercase());
        Built::new(self.attributes[attribute].secret(attribute, host), code)
    }

    /// Returns the values of all secrets.
    pub(super) fn secrets(&self) -> BTreeMap<SecretSource, SecretText> {
        let mut secrets = BTreeMap::new();
        for (name, attribute) in self.attributes.iter().filter(|(_, attribute)| attribute.is_secret) {
            for (host, value) in &attribute.values {
                secrets.insert(
                    attribute.secret(name, host).source().clone(),
                    SecretText::new(value.clone()),
                );
            }
        }
        secrets
    }

    /// Returns the name of a constant for an SSH key.
    pub(super) fn add_key(&mut self, label: &str, line: &str) -> String {
        let label = label.split('@').next().unwrap_or(label);
        let name = free_name(&format!("{label} key"), "", |name| {
            self.constants.values().any(|taken| taken.eq_ignore_ascii_case(name))
        });
        self.constants
            .entry(line.to_owned())
            .or_insert(name.to_uppercase())
            .clone()
    }

    /// Returns a free path in the project that resembles `wanted`.
    fn reserve(&mut self, wanted: &str) -> String {
        let (mut path, names) = (
            String::new(),
            wanted.split('/').filter(|name| !name.is_empty()).collect::<Vec<_>>(),
        );
        let skipped = names.len().saturating_sub(12);
        let names: Vec<&str> = names[..1].iter().chain(&names[1 + skipped..]).copied().collect();
        for (index, name) in names.iter().enumerate() {
            let is_directory = index + 1 < names.len();
            let plain = match is_plain_name(name) {
                true => (*name).to_owned(),
                false => name
                    .chars()
                    .take(60)
                    .map(|c| if c.is_ascii_alphanumeric() { c } else { '_' })
                    .collect(),
            };
            let is_taken = |name: &str| {
                self.taken
                    .get(&format!("{path}{name}").to_lowercase())
                    .is_some_and(|other| !(is_directory && *other))
            };
            path += &make_unique_name(&plain, is_taken);
            self.taken.insert(path.to_lowercase(), is_directory);
            path.extend(is_directory.then_some('/'));
        }
        path
    }

    fn add_file(&mut self, wanted: &str, content: Vec<u8>) -> String {
        let path = self.reserve(wanted);
        self.files.push(ProjectFile {
            path: path.clone(),
            content,
        });
        path
    }
}

/// Returns the name of an attribute for a word in a file: `nginx worker_processes`.
fn name_after(path: &str, label: &str) -> String {
    let stem = file_name(path)
        .trim_start_matches('.')
        .split('.')
        .next()
        .unwrap_or_default();
    match label.to_lowercase().starts_with(stem) {
        true => label.to_owned(),
        false => format!("{stem} {label}"),
    }
}

/// Returns a literal that keeps the lines of a text apart. Indentation would change a literal of several lines.
fn string_literal(text: &str) -> String {
    let lines: Vec<String> = text.split_inclusive('\n').map(|line| format!("{line:?}")).collect();
    match lines.len() {
        0 | 1 => format!("{text:?}"),
        _ => crate::code::format_call("concat!", &lines),
    }
}
