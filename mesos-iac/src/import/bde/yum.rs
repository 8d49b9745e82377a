//! Converts yum `.repo` files to repository declarations in the generated program.

use crate::import::code::{Built, built, call};
use crate::import::passwords::{hide_passwords, is_secret};
use crate::import::program::Program;
use crate::import::{ConvertError, Outcome, SourceFile};
use crate::kinds::{YumRepositoryBuilder, yum_repository};
use std::collections::BTreeMap;

struct Section<'a> {
    name: &'a str,
    settings: BTreeMap<&'a str, String>,
    lines: Vec<(usize, &'a str)>,
}

/// Converts the first usable repository of a `.repo` file. If `skip_reason` is set, converts nothing and reports every
/// repository as not converted for that reason.
pub(super) fn convert(
    file: &SourceFile,
    mut skip_reason: Option<&str>,
    program: &mut Program,
) -> Result<Option<Built<YumRepositoryBuilder>>, ConvertError> {
    let mut first = None;
    for section in parse_sections(file, program)? {
        let outcome = match skip_reason.map_or_else(|| section.build_repository(), Err) {
            Ok(repository) => {
                (first, skip_reason) = (Some(repository), Some(SECOND_REPOSITORY_REASON));
                Outcome::Carried
            }
            Err(reason) => Outcome::LeftOver(reason.into()),
        };
        for (line, text) in section.lines {
            if outcome == Outcome::Carried && text.starts_with("name") {
                program.add_imported_comment(&file.name, line, text);
            }
            program.record_item(&file.name, line, hide_passwords(text), outcome.clone());
        }
    }
    Ok(first)
}

pub(super) const SECOND_REPOSITORY_REASON: &str =
    "a source has only one repository: declare others with `yum_repository(…)` in a role";

fn parse_sections<'a>(file: &'a SourceFile, program: &mut Program) -> Result<Vec<Section<'a>>, ConvertError> {
    let mut sections = Vec::<Section<'a>>::new();
    let mut last_key = "";
    for (raw, line) in file.text.lines().zip(1..).filter(|(raw, _)| !raw.trim().is_empty()) {
        let text = raw.trim();
        let invalid = || {
            file.error(
                line,
                "invalid line: expected `[NAME]`, or `KEY=VALUE` with a new key",
                "correct the file",
            )
        };
        if text.starts_with(['#', ';']) {
            program.add_imported_comment(&file.name, line, text);
            program.record_item(&file.name, line, hide_passwords(text), Outcome::Carried);
        } else if let Some(name) = text.strip_prefix('[').and_then(|rest| rest.strip_suffix(']')) {
            sections.push(Section {
                name,
                settings: BTreeMap::new(),
                lines: vec![(line, text)],
            });
        } else {
            let section = sections.last_mut().ok_or_else(invalid)?;
            section.lines.push((line, text));
            if let Some(value) = section
                .settings
                .get_mut(last_key)
                .filter(|_| raw.starts_with([' ', '\t']))
            {
                value.extend([" ", text]);
                continue;
            }
            let (key, value) = text.split_once('=').ok_or_else(invalid)?;
            last_key = key.trim();
            if section.settings.insert(last_key, value.trim().to_owned()).is_some() {
                return Err(invalid());
            }
        }
    }
    Ok(sections)
}

impl Section<'_> {
    fn build_repository(&self) -> Result<Built<YumRepositoryBuilder>, &'static str> {
        let is_off = |key| {
            self.settings
                .get(key)
                .is_some_and(|value| matches!(&*value.to_lowercase(), "0" | "no" | "false" | "off"))
        };
        if is_off("enabled") {
            return Err("the repository is disabled");
        }
        if !["baseurl", "metalink", "mirrorlist"]
            .iter()
            .any(|key| self.settings.contains_key(key))
        {
            return Err("missing `baseurl` of the repository");
        }
        let mut repository = built!(yum_repository(self.name));
        for (key, value) in &self.settings {
            repository = match (*key, value.as_str()) {
                (key, value) if is_secret(key, value) => return Err("the repository needs a password"),
                ("name" | "enabled" | "gpgcheck", _) => repository,
                ("baseurl", url) => call!(repository, base_url(url)),
                ("gpgkey", url) if !is_off("gpgcheck") => call!(repository, signed_by_url(url)),
                (key, value) => call!(repository, option(key, value)),
            };
        }
        match is_off("gpgcheck") {
            true => Ok(call!(repository, unsigned())),
            false if self.settings.contains_key("gpgkey") => Ok(repository),
            false => Err("missing `gpgkey` or `gpgcheck=0` of the repository"),
        }
    }
}
