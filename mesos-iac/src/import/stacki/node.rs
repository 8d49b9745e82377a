//! Finds the packages, files and services that a Stacki node file declares.

use super::cond::{Cond, Release};
use super::database::LIST_ATTRIBUTES;
use super::python::parse_bool;
use super::resource::{Declaration, FileSpec, ResourceSpec, is_secret_file};
use super::shell::{ScriptState, may_enable_or_disable, parse_enable_or_disable_command};
use super::xml::{self, AMPERSAND_MARKER, Content, Element, entity_names};
use crate::import::passwords::{self, is_secret_name};
use crate::import::program::Program;
use crate::import::site::is_name_available;
use crate::import::{ConvertError, Outcome, SourceFile};
use mesos_iac_core::__private::CollectTree as _;
use std::collections::{BTreeMap, BTreeSet};
use std::ops::Range;

const DESCRIPTION_ELEMENTS: [&str; 5] = ["description", "changelog", "copyright", "si_copyright", "rocks"];
const CONDITIONAL_CODE_REASON: &str = "the surrounding shell code decides whether this part runs";

/// XML attributes that restrict an element to certain hosts. Stacki joins these attributes into one condition, in this
/// order.
const CONDITION_ATTRIBUTES: [&str; 4] = ["arch", "os", "release", "cond"];

/// Conditions of an XML element and of its ancestors, or the reason why the element cannot be converted.
type ScopeConditions = Result<Vec<Cond>, String>;

/// A Stacki node XML file, with the resources that it declares and the lines that could not be converted.
pub(super) struct NodeFile<'a> {
    pub(super) file: &'a SourceFile,
    release: Release,
    pub(super) declarations: Vec<Declaration>,
    line_starts: Vec<usize>,
    /// Numbers of the lines that could not be converted, each with the reason.
    reasons: BTreeMap<usize, String>,
    remarks: Vec<Range<usize>>,
    secrets: Vec<Range<usize>>,
}

impl<'a> NodeFile<'a> {
    pub(super) fn read(file: &'a SourceFile, release: Option<Release>) -> Result<Self, ConvertError> {
        let document = xml::parse(file)?;
        let root = document.children.iter().find_map(|child| match child {
            Content::Element(root) => Some(root.name.as_str()),
            _ => None,
        });
        let default = match root {
            Some("kickstart") => Release::Stacki4,
            Some("stack" | "graph") => Release::Stacki5,
            _ => {
                return Err(file.error(
                    1,
                    "invalid root element: expected <kickstart> or <stack:stack>",
                    "import a file from a directory `nodes`",
                ));
            }
        };
        let mut node = Self {
            file,
            release: release.unwrap_or(default),
            declarations: Vec::new(),
            line_starts: file
                .text
                .match_indices('\n')
                .map(|(position, _)| position + 1)
                .collect(),
            reasons: BTreeMap::new(),
            remarks: Vec::new(),
            secrets: passwords::find_passwords(&file.text),
        };
        node.find_secrets_and_comments(&document);
        node.read_children(&document, &Ok(Vec::new()));
        Ok(node)
    }

    /// Returns the name of the file in lower case, without its directory and extension.
    pub(super) fn lowercase_file_stem(&self) -> String {
        let name = self.file.name.rsplit('/').next().unwrap_or_default();
        name.to_lowercase().trim_end_matches(".xml").to_owned()
    }

    pub(super) fn mark_all_unconverted(&mut self, reason: &str) {
        self.declarations.clear();
        self.reasons.clear();
        self.mark_unconverted(&(0..self.file.text.len()), reason);
    }

    fn line_number_at(&self, position: usize) -> usize {
        self.line_starts.partition_point(|start| *start <= position) + 1
    }

    /// Returns the line numbers of all non-blank lines in the byte range `range`.
    fn non_blank_line_numbers(&self, range: &Range<usize>) -> Vec<usize> {
        let lines = self.file.text[range.clone()]
            .split('\n')
            .zip(self.line_number_at(range.start)..);
        lines
            .filter(|(text, _)| !text.trim().is_empty())
            .map(|(_, number)| number)
            .collect()
    }

    fn mark_unconverted(&mut self, range: &Range<usize>, reason: &str) {
        for line in self.non_blank_line_numbers(range) {
            self.reasons.entry(line).or_insert_with(|| reason.to_owned());
        }
    }

    fn find_secrets_and_comments(&mut self, element: &Element) {
        if element.name == "file" && element.attribute("name").is_some_and(is_secret_file) {
            self.secrets.push(element.inner.clone());
        }
        for child in &element.children {
            match child {
                Content::Element(child) => self.find_secrets_and_comments(child),
                Content::Comment(range) => self.remarks.push(range.clone()),
                Content::Text(range, _) | Content::Instruction(range) => {
                    let found = passwords::find_passwords(&self.file.text[range.clone()]).into_iter();
                    self.secrets
                        .extend(found.map(|found| range.start + found.start..range.start + found.end));
                }
            }
        }
    }

    /// Returns the conditions of the element's ancestors (`outer`), followed by the element's own condition. Returns an
    /// error if the element has an XML attribute that is neither in `known` nor in `CONDITION_ATTRIBUTES`.
    fn collect_scope_conditions(&self, element: &Element, outer: &ScopeConditions, known: &[&str]) -> ScopeConditions {
        let mut conds = outer.clone()?;
        let is_known =
            |name: &str| known.contains(&name) || CONDITION_ATTRIBUTES.contains(&name) || name.starts_with("xmlns");
        if let Some(name) = element.attributes.keys().find(|name| !is_known(name)) {
            return Err(format!("unsupported attribute `{name}` of <{}>", element.name));
        }
        conds.extend(
            parse_condition(element, self.release)
                .map_err(|reason| format!("cannot translate the condition: {reason}"))?,
        );
        Ok(conds)
    }

    fn read_children(&mut self, parent: &Element, scope: &ScopeConditions) {
        for child in &parent.children {
            match child {
                Content::Element(element) => self.read_element(element, scope),
                Content::Text(range, _) | Content::Instruction(range) => {
                    self.mark_unconverted(range, "text outside of a script");
                }
                Content::Comment(_) => {}
            }
        }
    }

    fn read_element(&mut self, element: &Element, outer: &ScopeConditions) {
        match element.name.as_str() {
            "kickstart" | "stack" => {
                self.read_children(
                    element,
                    &self.collect_scope_conditions(element, outer, &["interface", "roll"]),
                );
            }
            "package" => self.read_packages(element, outer),
            "post" | "script" | "boot" => self.read_script(element, outer),
            name if DESCRIPTION_ELEMENTS.contains(&name) => self.remarks.push(element.inner.clone()),
            name => self.mark_unconverted(&element.range, &format!("<{name}> has no counterpart")),
        }
    }

    fn add_declaration(
        &mut self,
        spec: ResourceSpec,
        range: Range<usize>,
        scope: ScopeConditions,
        problem: Option<String>,
    ) {
        let location = format!("{}:{}", self.file.name, self.line_number_at(range.start));
        let problem = scope.clone().err().or(problem);
        self.declarations.push(Declaration {
            spec,
            range,
            location,
            conds: scope.unwrap_or_default(),
            overridden_by: Vec::new(),
            problem,
        });
    }

    fn read_packages(&mut self, element: &Element, outer: &ScopeConditions) {
        let Some(names) = element.text().filter(|names| !names.contains('&')) else {
            return self.mark_unconverted(&element.range, "the name of the package is computed");
        };
        let scope = self.collect_scope_conditions(element, outer, &["enable", "meta", "stage"]);
        let differs = |name, default| {
            element
                .attribute(name)
                .is_some_and(|value| parse_bool(value) != Some(default))
        };
        let is_special = differs("enable", true) || differs("meta", false) || names.contains('@');
        for name in names.split_whitespace() {
            let problem = is_special.then(|| "package groups and excluded packages are not supported".to_owned());
            self.add_declaration(
                ResourceSpec::Package(name.to_owned()),
                element.range.clone(),
                scope.clone(),
                problem,
            );
        }
    }

    fn read_script(&mut self, script: &Element, outer: &ScopeConditions) {
        let is_ordinary = script.name != "boot"
            && matches!(script.attribute("stage"), None | Some("install-post"))
            && matches!(
                script.attribute("shell"),
                None | Some("bash" | "sh" | "/bin/bash" | "/bin/sh")
            )
            && script
                .attribute("chroot")
                .is_none_or(|value| parse_bool(value) == Some(true));
        let scope = match is_ordinary {
            true => self.collect_scope_conditions(script, outer, &["stage", "shell", "chroot"]),
            false => Err("only shell scripts of the stage install-post in the installed system are converted".into()),
        };
        if let Err(reason) = &scope {
            self.mark_unconverted(&script.range, reason);
        }
        let mut script_state = ScriptState::default();
        for child in &script.children {
            match child {
                Content::Element(file) if file.name == "file" => self.read_file_element(file, &scope, &script_state),
                Content::Element(Element { range, .. }) | Content::Instruction(range) => {
                    self.mark_unconverted(
                        range,
                        &append_conditions(
                            "Stacki generates this part of the script",
                            scope.as_deref().unwrap_or_default(),
                        ),
                    );
                }
                Content::Text(range, text) => self.read_commands(range, text, script, &scope, &mut script_state),
                Content::Comment(_) => {}
            }
        }
    }

    fn read_commands(
        &mut self,
        range: &Range<usize>,
        text: &str,
        script: &Element,
        scope: &ScopeConditions,
        script_state: &mut ScriptState,
    ) {
        let source = &self.file.text;
        // The loop below pairs each line of the XML source with a line of the decoded `text`. A character reference
        // such as `&#10;` adds a line only to `text`, which breaks the pairing. In that case, mark the script's control
        // flow as unknown.
        script_state.is_unknown |= text.matches('\n').count() != source[range.clone()].matches('\n').count();
        let mut start = range.start;
        for (raw, decoded) in source[range.clone()].split('\n').zip(text.split('\n')) {
            let line = start..start + raw.len();
            start = line.end + 1;
            let is_whole_line = (line.start == script.inner.start || source[..line.start].ends_with('\n'))
                && (line.end == script.inner.end || source[line.end..].starts_with('\n'));
            let next_line_runs_once = is_whole_line && script_state.next_line_runs_once();
            if let Some((names, is_enabled)) = parse_enable_or_disable_command(raw) {
                for name in names {
                    self.add_declaration(
                        ResourceSpec::Service(name.to_owned(), is_enabled),
                        line.clone(),
                        scope.clone(),
                        (!next_line_runs_once).then(|| CONDITIONAL_CODE_REASON.into()),
                    );
                }
            } else if next_line_runs_once && raw.trim_start().starts_with('#') {
                self.remarks.push(line);
            } else {
                self.mark_unconverted(
                    &line,
                    &append_conditions(
                        "shell commands must be rewritten as resources",
                        scope.as_deref().unwrap_or_default(),
                    ),
                );
            }
            script_state.update_from_line(&decoded.replace(AMPERSAND_MARKER, "&"));
        }
    }

    fn read_file_element(&mut self, element: &Element, outer: &ScopeConditions, script_state: &ScriptState) {
        let scope = self.collect_scope_conditions(element, outer, &["name", "mode", "owner", "perms", "vars", "rcs"]);
        let text = element.text();
        let attribute = |name| element.attribute(name).map(ToOwned::to_owned);
        let path = attribute("name").unwrap_or_default();
        let problem = match &text {
            None => Some("Stacki generates the content of the file"),
            _ if !script_state.next_line_runs_once() => Some(CONDITIONAL_CODE_REASON),
            _ if !matches!(element.attribute("mode"), None | Some("create")) => {
                Some("appending is not supported: declare the whole file")
            }
            _ if !path.chars().all(|c| c.is_alphanumeric() || "/._-+@:,=?".contains(c)) => {
                Some("the name of the file is computed")
            }
            Some(text) if element.attribute("vars") == Some("expanded") && text.contains(['$', '`', '\\']) => {
                Some("the shell computes the content of the file")
            }
            Some(text) if text.lines().any(|line| line == "EOF") => Some("Stacki ends the file at the line `EOF`"),
            Some(text)
                if !entity_names(text)
                    .iter()
                    .all(|name| is_name_available(name) && !LIST_ATTRIBUTES.contains(&name.as_str())) =>
            {
                Some("an entity is a list or has a reserved name")
            }
            Some(_) => None,
        };
        // Reproduce the file that Stacki would create. Stacki writes the text with a here-document, which ends in a
        // newline. If the element has no text, Stacki only runs `touch`.
        let content = text.filter(|text| !text.is_empty()).map(|mut text| {
            if !text.ends_with('\n') {
                text.push('\n');
            }
            text.strip_prefix('\n').unwrap_or(&text).to_owned()
        });
        let spec = FileSpec {
            path,
            content,
            owner: attribute("owner"),
            mode: attribute("perms"),
        };
        self.add_declaration(
            ResourceSpec::File(spec),
            element.range.clone(),
            scope,
            problem.map(Into::into),
        );
    }

    /// Returns the number of the first unconverted line that may change the resource `spec`. For a file, any line that
    /// mentions its path counts. For a service, any line that may enable or disable it counts.
    pub(super) fn find_unconverted_line_affecting(&self, spec: &ResourceSpec) -> Option<usize> {
        let continues_path = |c: char| c.is_alphanumeric() || "._-/".contains(c);
        let mentions = |text: &str| match spec {
            ResourceSpec::File(file) => text
                .split(&file.path)
                .skip(1)
                .any(|rest| !rest.starts_with(continues_path)),
            ResourceSpec::Service(name, _) => may_enable_or_disable(text, name),
            ResourceSpec::Package(_) => false,
        };
        let mut lines = self.file.text.lines().zip(1..);
        lines.find_map(|(text, line)| (self.reasons.contains_key(&line) && mentions(text)).then_some(line))
    }

    /// Records in `program` whether each non-blank line of the file was converted.
    pub(super) fn record_line_outcomes(mut self, program: &mut Program) {
        for declaration in std::mem::take(&mut self.declarations) {
            if let Some(problem) = &declaration.problem {
                self.mark_unconverted(&declaration.range, &append_conditions(problem, &declaration.conds));
            }
        }
        let remarks: BTreeSet<usize> = self
            .remarks
            .iter()
            .flat_map(|range| self.non_blank_line_numbers(range))
            .collect_tree();
        let text = passwords::hide_ranges(&self.file.text, self.secrets);
        for (text, line) in text.lines().zip(1..).filter(|(text, _)| !text.trim().is_empty()) {
            let outcome = self.reasons.remove(&line).map_or(Outcome::Carried, Outcome::LeftOver);
            if outcome == Outcome::Carried && remarks.contains(&line) {
                program.add_imported_comment(&self.file.name, line, text);
            }
            program.record_item(&self.file.name, line, text.to_owned(), outcome);
        }
    }
}

fn append_conditions(reason: &str, conds: &[Cond]) -> String {
    conds.iter().fold(reason.to_owned(), |text, cond| {
        format!("{text} (Stacki condition: {})", cond.text)
    })
}

/// Joins the element's XML attributes `arch`, `os`, `release` and `cond` with `and` into one condition. Like Stacki,
/// adds no parentheses around `cond`, so `cond="a or b"` gives `(…) and a or b`.
fn parse_condition(element: &Element, release: Release) -> Result<Option<Cond>, String> {
    let part = |name: &&str| {
        let value = element.attribute(name)?;
        let test = |value: &str| match value.trim() {
            "linux" if *name == "os" && release != Release::Rocks => "os == 'redhat'".to_owned(),
            value => format!("{name} == '{value}'"),
        };
        Some(match *name {
            "cond" => value.to_owned(),
            _ => format!("({})", value.split(',').map(test).collect::<Vec<_>>().join(" or ")),
        })
    };
    let decoded = CONDITION_ATTRIBUTES
        .iter()
        .filter_map(part)
        .collect::<Vec<_>>()
        .join(" and ");
    let text = decoded.replace(AMPERSAND_MARKER, "&");
    if text.is_empty() {
        return Ok(None);
    }
    let cond = Cond::parse(&text, release).map_err(|error| error.to_string())?;
    let unusable = cond
        .attributes()
        .into_iter()
        .find(|name| is_secret_name(name) || !is_name_available(name));
    match (&cond.parsed, unusable) {
        (None, _) => Err("invalid syntax, which Stacki 5 treats as false".into()),
        (Some(parsed), _) if parsed.has_call => Err("it calls a function, which Stacki does not allow".into()),
        (_, Some(name)) => Err(format!("the attribute `{name}` is a secret or has a reserved name")),
        _ if entity_names(&text) != entity_names(&decoded) => Err("escaped text looks like an entity".into()),
        _ => Ok(Some(cond)),
    }
}
