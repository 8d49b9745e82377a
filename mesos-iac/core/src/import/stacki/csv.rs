//! A parser for CSV files from spreadsheets. It keeps the line number of each row.

use crate::import::source::{MAX_VALUES, Source, add_problem_within_limit, check_limit, error_at};
use crate::import::{Data, Variable};
use crate::model::{Problem, Problems};
use crate::words::Location;
use csv_core::{ReadFieldResult, ReaderBuilder, Terminator};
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
) -> Result<(Vec<Row>, char), Problem> {
    let mut reader = find_header(source, key, warnings)?;
    let header_at = source.at(reader.line);
    let header: Vec<String> = reader.read_cells(&header_at)?.iter().map(|name| rename(name)).collect();
    let mut seen = BTreeSet::new();
    if let Some(name) = header.iter().find(|name| !name.is_empty() && !seen.insert(*name)) {
        return Err(error_at(&header_at, format!("duplicate column `{name}`")).hint("merge the two columns"));
    }
    let key_index = header
        .iter()
        .position(|name| name.eq_ignore_ascii_case(key))
        .unwrap_or_default();
    let mut rows = Vec::new();
    while !reader.rest.is_empty() {
        let at = source.at(reader.line);
        let is_quoted = reader.rest.trim_start_matches(' ').starts_with('"');
        let record = reader.read_record()?;
        for cell in record
            .iter()
            .map(|cell| cell.trim_matches('"'))
            .filter(|cell| is_spreadsheet_error(cell))
            .take(1)
        {
            let problem = error_at(&at, format!("cell contains the spreadsheet error `{cell}`"));
            add_problem_within_limit(warnings, problem.hint("correct the formula, or clear the cell"));
        }
        // A `#` before the key disables a row. In another column, it may be the start of a value.
        let has_hash = record.first().is_some_and(|cell| cell.starts_with('#'));
        let may_be_data = key_index > 0 && record.len() == header.len() && !record[key_index].is_empty();
        if has_hash && may_be_data && !is_quoted {
            let problem = error_at(
                &at,
                format!("row of `{}` is skipped, because it starts with `#`", record[key_index]),
            );
            add_problem_within_limit(
                warnings,
                problem.hint("put the first cell in quotes, or remove the row"),
            );
        }
        let is_repeated_header = record.iter().map(|cell| rename(cell)).eq(header.iter().cloned());
        if is_repeated_header || has_hash && !(may_be_data && is_quoted) {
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
            // The column `#` only numbers the rows.
            if name != "#" {
                cells.push(Variable::new(name, Data::Text(text), &at));
            }
        }
        if !cells.is_empty() {
            rows.push(Row { at, cells });
        }
    }
    match rows.is_empty() {
        true => Err(error_at(&header_at, "empty table: expected rows below the header")),
        false => Ok((rows, reader.separator)),
    }
}

fn find_header<'a>(source: &'a Source, key: &str, warnings: &mut Problems) -> Result<Reader<'a>, Problem> {
    let mut rest = source.text.as_str();
    let is_key = |cell: &str| cell.trim().trim_matches('"').trim().eq_ignore_ascii_case(key);
    for (line, text) in (1..).zip(source.text.split_inclusive('\n')) {
        let is_comment = text.starts_with('#') && !text[1..].starts_with([',', ';', '\t']);
        if !is_comment && !text.starts_with("sep=") && text.contains(char::is_alphanumeric) {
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
                    splitter: ReaderBuilder::new()
                        .delimiter(separator as u8)
                        .terminator(Terminator::Any(b'\n'))
                        .build(),
                    buffer: vec![0; rest.len() + 1],
                });
            }
            if !text.starts_with('#') {
                add_problem_within_limit(
                    warnings,
                    error_at(&source.at(line), "row above the header has no effect").hint("start the row with `#`"),
                );
            }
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
    splitter: csv_core::Reader,
    buffer: Vec<u8>,
}

impl Reader<'_> {
    fn read_record(&mut self) -> Result<Vec<String>, Problem> {
        let at = self.source.at(self.line);
        // Split a comment without regard to quotes, because it may contain unbalanced quotes. The splitter would skip
        // an empty line without counting it.
        let (line, rest) = self.rest.split_once('\n').unwrap_or((self.rest, ""));
        if line.starts_with('#') || line.trim_matches(' ').is_empty() {
            (self.rest, self.line) = (rest, self.line + 1);
            return Ok(line.split(self.separator).map(|cell| cell.trim().to_owned()).collect());
        }
        self.read_cells(&at)
    }

    fn read_cells(&mut self, at: &Location) -> Result<Vec<String>, Problem> {
        let mut cells = Vec::new();
        loop {
            self.cells += 1;
            check_limit(self.cells, MAX_VALUES, "cells", at)?;
            let (cell, is_last) = self.read_cell(at)?;
            cells.push(cell);
            if is_last {
                return Ok(cells);
            }
        }
    }

    /// Returns the next cell, and whether it ends its record.
    fn read_cell(&mut self, at: &Location) -> Result<(String, bool), Problem> {
        let input = self.rest.trim_start_matches(' ');
        let (result, read, written) = self.splitter.read_field(input.as_bytes(), &mut self.buffer);
        let (raw, rest) = input.split_at(read);
        (self.rest, self.line) = (rest, self.line + raw.matches('\n').count());
        let is_last = result != ReadFieldResult::Field { record_end: false };
        let text = String::from_utf8_lossy(&self.buffer[..written]);
        if !raw.starts_with('"') {
            return Ok((text.trim().to_owned(), is_last));
        }
        // The splitter accepts any quoting. A missing quote would silently swallow all later rows.
        let raw = if result == ReadFieldResult::InputEmpty {
            raw
        } else {
            &raw[..read - 1]
        };
        let text = &text[..text.len().saturating_sub(raw.len() - raw.trim_end().len())];
        if raw.trim_end() == format!("\"{}\"", text.replace('"', "\"\"")) {
            Ok((text.to_owned(), is_last))
        } else if raw[1..].replace("\"\"", "").contains('"') {
            Err(error_at(at, "invalid cell: text follows the closing quote")
                .hint("write a quote within a cell as `\"\"`"))
        } else {
            Err(error_at(at, "missing closing quote"))
        }
    }
}

/// Returns whether a cell holds the error of a formula, in English or German.
fn is_spreadsheet_error(cell: &str) -> bool {
    let errors = "#N/A #REF! #VALUE! #DIV/0! #NAME? #NUM! #NULL! #SPILL! #CALC! #ERROR! #NV #WERT! #BEZUG! #ZAHL!";
    cell.starts_with('#') && errors.split(' ').any(|error| error == cell)
}
