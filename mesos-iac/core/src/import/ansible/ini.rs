//! Parses inventories in INI format.

use super::builder::InventoryBuilder;
use super::inventory::UNGROUPED;
use super::{python, scalars};
use crate::import::Variable;
use crate::import::source::{Source, error_at};
use crate::model::{Code, Problem, nearest};
use crate::words::Location;
use std::collections::{BTreeMap, BTreeSet};

#[derive(Clone, Copy, PartialEq)]
enum SectionKind {
    Hosts,
    Children,
    Variables,
}

pub(super) fn add_ini(builder: &mut InventoryBuilder, source: &Source) -> Result<(), Problem> {
    let (mut group, mut section) = (UNGROUPED, SectionKind::Hosts);
    // A group can be mentioned, for example in `[NAME:vars]`, before a `[NAME]` or `[NAME:children]` section declares
    // it. Track such groups, and report an error if one is still undeclared at the end of the file.
    let mut undeclared = BTreeMap::new();
    let mut only_children = BTreeSet::new();
    for (number, line) in (1..).zip(source.text.lines().map(str::trim)) {
        if line.is_empty() || line.starts_with(['#', ';']) {
            continue;
        }
        let at = source.at(number);
        if let Some((name, kind)) = parse_header(line, &at)? {
            if kind != SectionKind::Variables {
                undeclared.remove(name);
            } else if !builder.has_group(name) {
                undeclared.insert(name, at.clone());
            }
            (group, section) = (builder.find_or_add_group(name, &at), kind);
            if only_children.remove(name) {
                builder.declare_late(group);
            }
            continue;
        }
        match section {
            SectionKind::Hosts => add_host_line(builder, group, line, &at)?,
            SectionKind::Variables => add_group_variable_line(builder, group, line, &at)?,
            SectionKind::Children => {
                let (name, rest) = line.split_once(char::is_whitespace).unwrap_or((line, ""));
                if !is_group_name(name) || !is_empty_or_comment(rest) {
                    return Err(error_at(&at, "invalid child group: expected one group name")
                        .hint("list hosts in a section without `:children`"));
                }
                if !builder.has_group(name) {
                    undeclared.insert(name, at.clone());
                    only_children.insert(name);
                }
                let child = builder.find_or_add_group(name, &at);
                builder.add_child(group, child, &at);
            }
        }
    }
    let Some((name, at)) = undeclared.iter().min_by_key(|(_, at)| at.line) else {
        return Ok(());
    };
    let declared = builder.group_names().filter(|name| !undeclared.contains_key(name));
    Err(Problem::new(Code::UnknownName, format!("unknown group `{name}`"))
        .at("found", at.clone())
        .hint(nearest(name, declared, &format!("add a section `[{name}]`"))))
}

fn is_group_name(name: &str) -> bool {
    !name.is_empty() && !name.contains(|c: char| c.is_whitespace() || c == ':' || c == ']')
}

fn is_empty_or_comment(rest: &str) -> bool {
    rest.is_empty() || rest.trim_start().starts_with('#')
}

/// Parses a section header such as `[web:vars]`. Returns `None` for any other line, including a host line that starts
/// with a range, such as `[a:c].example.org`.
fn parse_header<'a>(line: &'a str, at: &Location) -> Result<Option<(&'a str, SectionKind)>, Problem> {
    let Some(line) = line.strip_prefix('[') else {
        return Ok(None);
    };
    let problem = || {
        error_at(
            at,
            "invalid section header: expected `[NAME]`, `[NAME:vars]` or `[NAME:children]` without spaces",
        )
    };
    let (title, rest) = line.split_once(']').ok_or_else(problem)?;
    if !is_empty_or_comment(rest) {
        return match rest.trim_start().starts_with(';') {
            true => Err(problem().hint("start a comment after a header with `#`")),
            false => Ok(None),
        };
    }
    match title.split_once(':').unwrap_or((title, "hosts")) {
        (name, _) if !is_group_name(name) => Err(problem()),
        (name, "hosts") => Ok(Some((name, SectionKind::Hosts))),
        (name, "children") => Ok(Some((name, SectionKind::Children))),
        (name, "vars") => Ok(Some((name, SectionKind::Variables))),
        _ => Err(problem()),
    }
}

fn add_group_variable_line(
    builder: &mut InventoryBuilder,
    group: usize,
    line: &str,
    at: &Location,
) -> Result<(), Problem> {
    let (name, text) = line
        .split_once('=')
        .ok_or_else(|| error_at(at, "invalid group variable: expected `NAME=VALUE`"))?;
    let (name, text) = (name.trim(), text.trim());
    let literal = python::parse_literal(text, at)?;
    if literal.is_none() && [" #", "\t#", " ;", "\t;"].iter().any(|comment| text.contains(comment)) {
        builder.warn(
            error_at(
                at,
                format!("the comment is part of the value of `{name}`, as in Ansible"),
            )
            .hint("move the comment to a separate line, or put the value in quotes"),
        );
    }
    builder.set_group_variable(
        group,
        Variable::new(name, literal.unwrap_or_else(|| scalars::text_or_template(text)), at),
    )
}

fn add_host_line(builder: &mut InventoryBuilder, group: usize, line: &str, at: &Location) -> Result<(), Problem> {
    let mut words = split_words(builder, line, at)?.into_iter();
    let pattern = words.next().unwrap_or_default();
    if pattern == "---" || pattern.ends_with(':') {
        return Err(error_at(at, "invalid host line: expected INI, found YAML")
            .hint("read YAML with `ansible::yaml`, or name the file `*.yml`"));
    }
    if pattern.contains('=') {
        return Err(
            error_at(at, "invalid host line: expected a host name before the variables")
                .hint("put group variables in a section `[NAME:vars]`"),
        );
    }
    let mut variables = Vec::new();
    for (number, word) in (2..).zip(words) {
        // In the error, give the position of an invalid word instead of its text, because the word may be part of a
        // password.
        let (name, text) = word.split_once('=').ok_or_else(|| {
            error_at(
                at,
                format!("invalid word {number} of the host line: expected `NAME=VALUE`"),
            )
            .hint("remove spaces around `=`, put values with spaces in quotes, and start comments with `#`")
        })?;
        variables.push(Variable::new(
            name,
            python::parse_literal(text, at)?.unwrap_or_else(|| scalars::text_or_template(text)),
            at,
        ));
    }
    builder.add_hosts_from_pattern(group, &pattern, variables, at)
}

/// Splits a host line into words, as Python's `shlex` does. Unlike in a shell, an unquoted `#` starts a comment even in
/// the middle of a word.
fn split_words(builder: &mut InventoryBuilder, line: &str, at: &Location) -> Result<Vec<String>, Problem> {
    let mut words = Vec::new();
    let mut word: Option<String> = None;
    let mut quote = None;
    let mut characters = line.chars();
    while let Some(character) = characters.next() {
        match (quote, character) {
            (None, '#') => {
                if word.is_some() {
                    builder.warn(
                        error_at(at, "`#` within a word starts a comment, as in Ansible")
                            .hint("put the value in quotes, or add a space before `#`"),
                    );
                }
                break;
            }
            (None, ' ' | '\t') => words.extend(word.take()),
            (None, '\'' | '"') => {
                word.get_or_insert_default();
                quote = Some(character);
            }
            (None | Some('"'), '\\') => {
                let escaped = characters
                    .next()
                    .ok_or_else(|| error_at(at, "missing character after `\\`").hint("write each host on one line"))?;
                let word = word.get_or_insert_default();
                if quote.is_some() && !matches!(escaped, '"' | '\\') {
                    word.push('\\');
                }
                word.push(escaped);
            }
            _ if quote == Some(character) => quote = None,
            _ => word.get_or_insert_default().push(character),
        }
    }
    words.extend(word);
    match quote {
        Some(quote) => Err(error_at(at, format!("missing closing quote `{quote}`"))),
        None => Ok(words),
    }
}
