//! A parser for CSV files from spreadsheets. It keeps the line number of each row.

use crate::import::source::{MAX_VALUES, Source, add_problem_within_limit, check_limit, error_at};
use crate::import::{Data, Variable};
use crate::model::{Problem, Problems};
use crate::words::Location;
use std::collections::BTreeSet;

/// The non-blank cells of a row, each named after its column.
pub(super) struct Row {
    pub(super) at: Location,
    pub(super) cells: Vec<Variable>,
}

impl Row {
    /// Removes a cell and returns its text.
    pub(super) fn take_cell(&mut self, column: &str) -> Option<String> {
        let index = self
            .cells
            .iter()
            .position(|cell| cell.name.eq_ignore_ascii_case(column))?;
        self.cells.remove(index).value.text().map(str::to_owned)
    }

    /// Removes the cell in `column` and returns its text. Returns an error if the cell is blank.
    pub(super) fn take_required_cell(&mut self, column: &str) -> Result<String, Problem> {
        self.take_cell(column).ok_or_else(|| {
            error_at(&self.at, format!("missing value in column `{column}`"))
                .hint("fill in the cell, or remove the row")
        })
    }
}

/// Parses the rows below the header. The header is the first line that has a column named `key`. Each column name is
/// normalized with `rename`.
pub(super) fn parse_rows(
    source: &Source,
    key: &str,
    rename: fn(&str) -> String,
    warnings: &mut Problems,
) -> Result<Vec<Row>, Problem> {
    let mut reader = find_header(source, key, warnings)?;
    let header_at = source.at(reader.line);
    let header: Vec<String> = reader.read_record()?.iter().map(|name| rename(name)).collect();
    let mut seen = BTreeSet::new();
    if let Some(name) = header.iter().find(|name| !name.is_empty() && !seen.insert(*name)) {
        return Err(error_at(&header_at, format!("duplicate column `{name}`")).hint("merge the two columns"));
    }
    let mut rows = Vec::new();
    while !reader.rest.is_empty() {
        let at = source.at(reader.line);
        let record = reader.read_record()?;
        let is_repeated_header = record.iter().map(|cell| rename(cell)).eq(header.iter().cloned());
        if is_repeated_header || record.first().is_some_and(|cell| cell.starts_with('#')) {
            continue;
        }
        let mut cells = Vec::new();
        for (index, text) in record.into_iter().enumerate().filter(|(_, text)| !text.is_empty()) {
            let name = header.get(index).filter(|name| !name.is_empty()).ok_or_else(|| {
                error_at(&at, format!("column {} has a value but no name", index + 1)).hint(format!(
                    "name the column, or put quotes around cells that contain {:?}",
                    reader.separator
                ))
            })?;
            cells.push(Variable::new(name, Data::Text(text), &at));
        }
        if !cells.is_empty() {
            rows.push(Row { at, cells });
        }
    }
    match rows.is_empty() {
        true => Err(error_at(&header_at, "empty table: expected rows below the header")),
        false => Ok(rows),
    }
}

fn find_header<'a>(source: &'a Source, key: &str, warnings: &mut Problems) -> Result<Reader<'a>, Problem> {
    let mut rest = source.text.as_str();
    let is_key = |cell: &str| cell.trim().trim_matches('"').trim().eq_ignore_ascii_case(key);
    for (line, text) in (1..).zip(source.text.split_inclusive('\n')) {
        if !text.starts_with('#') && !text.starts_with("sep=") && text.contains(char::is_alphanumeric) {
            if let Some(separator) = [',', ';', '\t']
                .into_iter()
                .find(|separator| text.split(*separator).any(is_key))
            {
                return Ok(Reader {
                    source,
                    rest,
                    line,
                    separator,
                    cells: 0,
                });
            }
            add_problem_within_limit(
                warnings,
                error_at(&source.at(line), "row above the header has no effect").hint("start the row with `#`"),
            );
        }
        rest = &rest[text.len()..];
    }
    Err(error_at(
        &source.at(1),
        format!("missing header: expected a row with the column `{key}`"),
    )
    .hint("separate the columns with commas, semicolons or tabs"))
}

struct Reader<'a> {
    source: &'a Source,
    rest: &'a str,
    line: usize,
    separator: char,
    cells: usize,
}

impl Reader<'_> {
    fn read_record(&mut self) -> Result<Vec<String>, Problem> {
        let at = self.source.at(self.line);
        // Read a comment line as a single cell, because a comment may contain unbalanced quotes.
        let separator = if self.rest.starts_with('#') {
            '\n'
        } else {
            self.separator
        };
        let mut cells = Vec::new();
        loop {
            self.cells += 1;
            check_limit(self.cells, MAX_VALUES, "cells", &at)?;
            let quoted = self.read_quoted_cell(&at)?;
            let (plain, rest) = self
                .rest
                .split_at(self.rest.find([separator, '\n']).unwrap_or(self.rest.len()));
            if quoted.is_some() && !plain.trim().is_empty() {
                return Err(error_at(&at, "invalid cell: text follows the closing quote")
                    .hint("write a quote within a cell as `\"\"`"));
            }
            cells.push(quoted.unwrap_or_else(|| plain.trim().to_owned()));
            self.rest = rest.get(1..).unwrap_or_default();
            if !rest.starts_with(self.separator) {
                self.line += 1;
                return Ok(cells);
            }
        }
    }

    /// Reads the next cell if it is in quotes.
    fn read_quoted_cell(&mut self, at: &Location) -> Result<Option<String>, Problem> {
        self.rest = self.rest.trim_start_matches(' ');
        let mut parts = Vec::new();
        while let Some(rest) = self.rest.strip_prefix('"') {
            let (part, rest) = rest
                .split_once('"')
                .ok_or_else(|| error_at(at, "missing closing quote"))?;
            self.line += part.matches('\n').count();
            self.rest = rest;
            parts.push(part);
        }
        Ok((!parts.is_empty()).then(|| parts.join("\"")))
    }
}
