//! Reads Stacki's attribute tables. A table has either one column per attribute, or one row per attribute with the
//! columns `target`, `attrName` and `attrVal`.

use super::csv::{self, Row};
use crate::import::mapping::{Mapping, Target, TargetVariables, UnmappedPolicy};
use crate::import::source::{MAX_BYTES, MAX_VALUES, Source, add_problem_within_limit, check_limit, error_at};
use crate::import::{Data, Variable};
use crate::model::{Problem, Problems};
use crate::words::Location;
use std::collections::BTreeMap;

/// A Stacki attribute table.
#[derive(Debug, Clone)]
pub struct AttributeTable {
    rows: Vec<AttributeRow>,
    separator: char,
    environment: Option<String>,
    warnings: Problems,
}

/// The attribute values for one target: a host, an appliance or `global`. Merges all table rows that name the target.
/// The table's `default` row fills in missing values.
#[derive(Debug, Clone)]
#[non_exhaustive]
pub struct AttributeRow {
    /// `global`, or the name of an appliance or a host.
    pub target: String,
    /// Location of the first table row that names this target.
    pub at: Location,
    /// Non-blank cells of the target, sorted by attribute name. A column named `scope/name` becomes the variable
    /// `scope.name`.
    pub variables: Vec<Variable>,
}

impl AttributeTable {
    /// Returns one merged row per target, in the order in which the targets first appear in the table.
    #[must_use]
    pub fn rows(&self) -> &[AttributeRow] {
        &self.rows
    }

    /// Returns the `environment` cell of the `global` row. If the cell is set, the values in that row apply only to the
    /// hosts in the named environment, instead of to the whole cluster.
    #[must_use]
    pub fn environment(&self) -> Option<&str> {
        self.environment.as_deref()
    }

    /// Returns warnings about content that the import ignores, or reads differently than Stacki does.
    #[must_use]
    pub fn warnings(&self) -> &Problems {
        &self.warnings
    }

    /// Returns a builder that maps the columns to attributes. Each value applies to the host, appliance or cluster that
    /// its row names as the target.
    pub fn attributes(&self) -> Mapping<'_> {
        let sections = self.rows.iter().map(|row| TargetVariables {
            target: match row.target.as_str() {
                "global" => self.environment().map_or(Target::Global, Target::Environment),
                name => Target::ApplianceOrHost(name),
            },
            at: &row.at,
            variables: row.variables.iter().collect(),
        });
        let usage = |cell: &Variable| match cell.name.as_str() {
            "environment" => UnmappedPolicy::Replaced("assign the environment to the host with `.environment(…)`"),
            _ => UnmappedPolicy::Attribute,
        };
        Mapping::new(sections.collect(), usage, &self.warnings, &[]).of_table(self.separator)
    }

    pub(super) fn parse(source: &Source) -> Result<Self, Problem> {
        let mut warnings = Problems::new();
        let mut targets = BTreeMap::<String, (Location, BTreeMap<String, Variable>)>::new();
        let mut defaults = BTreeMap::<String, Variable>::new();
        let (mut copies, mut copied_bytes) = (0, 0);
        let (table, separator) = csv::parse_rows(source, "target", str::to_owned, &mut warnings)?;
        for mut row in table {
            let mut target = row.take_required_cell("target")?;
            if matches!(target.to_lowercase().as_str(), "global" | "default") {
                target.make_ascii_lowercase();
            }
            let at = row.at.clone();
            let is_narrow = row
                .cells
                .iter()
                .any(|cell| matches!(cell.name.to_lowercase().as_str(), "attrname" | "attrval"));
            let cells = read_attributes(row, is_narrow)?;
            if target == "default" {
                defaults.extend(cells);
                continue;
            }
            let (first, variables) = targets
                .entry(target.clone())
                .or_insert_with(|| (at.clone(), BTreeMap::new()));
            let is_repeated = |name| variables.get(name).is_some_and(|old| Some(old) != defaults.get(name));
            if *first != at && (!is_narrow || cells.keys().any(is_repeated)) {
                let message = format!(
                    "duplicate target `{target}`: the later row overrides the earlier one, except with blank cells"
                );
                add_problem_within_limit(
                    &mut warnings,
                    error_at(&at, message)
                        .at("first row", first.clone())
                        .hint("merge the rows"),
                );
            }
            variables.extend(cells);
            for (name, default) in &defaults {
                copies += 1;
                copied_bytes += default.value.text().map_or(0, str::len);
                variables.entry(name.clone()).or_insert_with(|| default.clone());
            }
            check_limit(copies, MAX_VALUES, "cells", &at)?;
            check_limit(copied_bytes, MAX_BYTES, "bytes copied from the `default` row", &at)?;
        }
        if targets.is_empty() {
            return Err(error_at(
                &source.at(1),
                "empty table: expected rows below the `default` row",
            ));
        }
        let environment = targets
            .get_mut("global")
            .and_then(|(_, variables)| variables.remove("environment"));
        let environment = environment.and_then(|cell| cell.value.text().map(str::to_owned));
        let mut rows: Vec<AttributeRow> = targets
            .into_iter()
            .map(|(target, (at, variables))| AttributeRow {
                target,
                at,
                variables: variables.into_values().collect(),
            })
            .collect();
        rows.sort_by_key(|row| row.at.line);
        Ok(Self {
            rows,
            separator,
            environment,
            warnings,
        })
    }
}

/// Returns a row's attributes, keyed by name. If `is_narrow` is set, the row holds a single attribute, in the columns
/// `attrName` and `attrVal`.
fn read_attributes(mut row: Row, is_narrow: bool) -> Result<BTreeMap<String, Variable>, Problem> {
    if is_narrow {
        let name = row.take_required_cell("attrName")?;
        let value = row.take_cell("attrVal");
        row.cells
            .extend(value.map(|text| Variable::new(name, Data::Text(text), &row.at)));
    }
    let is_identifier = |part: &str| {
        part.starts_with(|c: char| !c.is_ascii_digit()) && part.chars().all(|c| c.is_ascii_alphanumeric() || c == '_')
    };
    let mut cells = BTreeMap::new();
    for cell in row.cells {
        let name = cell.name.replacen('/', ".", 1);
        if !name.split('.').all(is_identifier) {
            let message = format!(
                "invalid attribute name {:?}: expected words of letters, digits and `_`, joined by `.`",
                cell.name
            );
            return Err(error_at(&cell.at, message));
        }
        if let Some(other) = cells.insert(name.clone(), Variable { name, ..cell }) {
            return Err(error_at(&other.at, format!("duplicate column `{}`", other.name)).hint("merge the two columns"));
        }
    }
    Ok(cells)
}
