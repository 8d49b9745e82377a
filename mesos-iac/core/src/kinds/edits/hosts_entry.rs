use super::edit::{Edit, EditOptions, Rule, constant_bytes, verify_method};
use super::text::Lines;
use crate::kinds::prelude::*;
use std::net::{IpAddr, Ipv6Addr};

/// Ensures that `/etc/hosts` resolves a name to an address. Keeps the other entries.
///
/// ```
/// # use mesos_iac::prelude::*;
/// # fn declare(cx: &mut Cx<'_>) -> Result<()> {
/// cx.add(hosts_entry("db.example.org").address("10.0.0.9").aliases(["db"]));
/// # Ok(())
/// # }
/// ```
///
/// If a line maps the name or an alias to a different address, that name or alias is removed from the line. All other
/// names are kept, including aliases that are no longer declared. IPv4 and IPv6 are independent: declare a name twice
/// to give it an address of each type.
#[derive(Debug, Clone, Builder)]
#[must_use = "a declaration has no effect until it is passed to `cx.add`"]
#[builder(hosts_entry, standalone)]
pub struct HostsEntryBuilder {
    #[param(skip, default = EditOptions::new("/etc/hosts".to_owned()))]
    options: EditOptions,
    #[param(argument)]
    name: String,
    /// Adds further names for the address.
    #[param(method = aliases(names))]
    aliases: Vec<String>,
}

#[reference]
impl HostsEntryBuilder {
    /// Sets the IPv4 or IPv6 address: text, a secret or an observed value.
    pub fn address(mut self, address: impl IntoContent) -> Self {
        self.options.content = Some(address.into_content());
        self
    }

    /// Ensures that the file contains neither the name nor its aliases. With `.address(…)`, the names are removed only
    /// from lines with that address.
    pub const fn absent(mut self) -> Self {
        self.options.absent = true;
        self
    }

    fn edit_label(&self, address: Option<&Content>) -> String {
        let is_ipv6 = address.is_some_and(|address| address.to_string().parse::<Ipv6Addr>().is_ok());
        format!("host {}{}", self.name, if is_ipv6 { " (IPv6)" } else { "" })
    }
}

verify_method!(HostsEntryBuilder);

impl Declare for HostsEntryBuilder {
    type Out = Edit;
    crate::amendable!();

    fn identity(&self) -> Result<ResourceId> {
        self.options.identity(&self.edit_label(match &self.options.content {
            Some(ContentSource::Ready(address)) => Some(address),
            _ => None,
        }))
    }

    fn build(mut self, host: &HostView<'_>) -> Result<Edit> {
        let address = self.options.take_content(host)?;
        if address.is_none() && !self.options.absent {
            return Err(Error::message(
                "invalid hosts entry: expected `.address(…)` or `.absent()`",
            ));
        }
        // A constant address contains no secret, so the error below can quote it. Any other address is validated later,
        // with an error that does not quote the address.
        if let Some(text) = address.as_ref().and_then(constant_bytes)
            && parse_address(&text).is_err()
        {
            return Err(Error::message(format!(
                "invalid address {:?} of a hosts entry: expected an IPv4 or IPv6 address",
                String::from_utf8_lossy(&text)
            )));
        }
        let part = self.edit_label(address.as_ref());
        let names: Vec<String> = std::iter::once(self.name).chain(self.aliases).collect();
        let is_valid = |name: &str| {
            let is_plain = |c: char| c.is_ascii_alphanumeric() || ".-_".contains(c);
            !name.is_empty() && name.chars().all(is_plain) && name.parse::<IpAddr>().is_err()
        };
        if let Some(name) = names.iter().find(|name| !is_valid(name)) {
            return Err(Error::message(format!(
                "invalid host name {name:?}: expected a name of letters, digits and `.-_`"
            )));
        }
        self.options.create = !self.options.absent;
        self.options.build(&part, Rule::Host(HostNames(names)), address)
    }
}

/// The edit rule for `/etc/hosts`: a host name, followed by its aliases.
#[derive(Debug, Clone, PartialEq, Serialize, Deserialize)]
pub(super) struct HostNames(Vec<String>);

impl HostNames {
    /// Returns the names as keys, of which none starts with another.
    pub(super) fn keys(&self) -> impl Iterator<Item = String> {
        self.0.iter().map(|name| name.to_ascii_lowercase() + "\0")
    }

    /// Moves or inserts the name before the first alias in `fields`. Resolvers take the first name as the canonical
    /// one.
    fn with_name_before_aliases(&self, fields: &[u8]) -> Vec<u8> {
        let name = self.0.first().map_or(&[][..], String::as_bytes);
        let is_name = |word: &[u8]| word.trim_ascii_end().eq_ignore_ascii_case(name);
        let mut words: Vec<&[u8]> = fields.split_inclusive(u8::is_ascii_whitespace).collect();
        if let Some(first) = words.iter().position(|word| self.contains(word.trim_ascii_end()))
            && !is_name(words[first])
        {
            words.retain(|word| !is_name(word));
            words.splice(first..first, [name, b" "]);
        }
        words.concat().trim_ascii_end().to_vec()
    }

    fn contains(&self, word: &[u8]) -> bool {
        self.0.iter().any(|name| name.as_bytes().eq_ignore_ascii_case(word))
    }

    /// Returns the index and the address of each line that contains the host name or one of its aliases.
    fn find_matching_lines(&self, lines: &Lines<'_>) -> Vec<(usize, IpAddr)> {
        let own = |(index, line): (usize, &[u8])| {
            let mut words = split_fields(line);
            let address = words.next()?;
            let address = words.any(|word| self.contains(word)).then_some(address)?;
            Some((index, parse_address(address).ok()?))
        };
        lines.iter().enumerate().filter_map(own).collect()
    }

    pub(super) fn set(&self, lines: &mut Lines<'_>, text: &[u8]) -> Result<()> {
        let address = parse_address(text)?;
        let mut others = self.find_matching_lines(lines);
        others.retain(|(_, other)| other.is_ipv4() == address.is_ipv4());
        let mut own = others.iter().find(|(_, other)| *other == address).map(|found| found.0);
        others.retain(|(_, other)| *other != address);
        let is_exclusive = |index: usize| split_fields(lines.get(index)).skip(1).all(|word| self.contains(word));
        if own.is_none()
            && let Some(position) = others.iter().position(|(index, _)| is_exclusive(*index))
        {
            // Replace only the address, so that the line keeps its position, spacing and comment.
            let (index, _) = others.remove(position);
            let line = lines.get(index).trim_ascii_start();
            let old = split_fields(line).next().unwrap_or_default();
            lines.set(index, &[text, &line[old.len()..]].concat());
            own = Some(index);
        }
        let line = own.map_or(text, |index| lines.get(index));
        let (fields, comment) = line.split_at(strip_comment(line).trim_ascii_end().len());
        let mut new = self.with_name_before_aliases(fields);
        for name in self.0.iter().map(String::as_bytes) {
            if !split_fields(&new).any(|word| word.eq_ignore_ascii_case(name)) {
                new.push(b' ');
                new.extend_from_slice(name);
            }
        }
        new.extend_from_slice(comment);
        match own {
            Some(index) => lines.set(index, &new),
            None => lines.insert(lines.len(), &new),
        }
        self.remove_from_lines(lines, &others);
        Ok(())
    }

    /// Removes the host name and its aliases from the file. If `text` holds an address, only lines with that address
    /// are changed.
    pub(super) fn remove(&self, lines: &mut Lines<'_>, text: Option<&[u8]>) -> Result<()> {
        let address = text.map(parse_address).transpose()?;
        let mut found = self.find_matching_lines(lines);
        found.retain(|(_, other)| address.is_none_or(|address| address == *other));
        self.remove_from_lines(lines, &found);
        Ok(())
    }

    /// Removes the host name and its aliases from the lines listed in `found`. Deletes each line that has no name left.
    fn remove_from_lines(&self, lines: &mut Lines<'_>, found: &[(usize, IpAddr)]) {
        let mut empty = Vec::new();
        for &(index, _) in found {
            let line = lines.get(index);
            let entry = strip_comment(line);
            let (fields, comment) = line.split_at(entry.trim_ascii_end().len());
            let kept = fields
                .split_inclusive(u8::is_ascii_whitespace)
                .filter(|word| !self.contains(word.trim_ascii_end()));
            let new = [kept.collect::<Vec<_>>().concat().trim_ascii_end(), comment].concat();
            match split_fields(&new).count() {
                0 | 1 => empty.push(index),
                _ => lines.set(index, &new),
            }
        }
        lines.remove(&empty);
    }
}

fn strip_comment(line: &[u8]) -> &[u8] {
    &line[..memchr::memchr(b'#', line).unwrap_or(line.len())]
}

/// Splits a line of `/etc/hosts` into its address and its names. Ignores any comment.
fn split_fields(line: &[u8]) -> impl Iterator<Item = &[u8]> {
    let words = strip_comment(line).split(u8::is_ascii_whitespace);
    words.filter(|word| !word.is_empty())
}

/// Parses an address. The error omits the text, which may be a secret.
fn parse_address(text: &[u8]) -> Result<IpAddr> {
    let address = str::from_utf8(text).ok().and_then(|text| text.parse().ok());
    address.ok_or_else(|| Error::message("invalid address of a hosts entry: expected an IPv4 or IPv6 address"))
}
