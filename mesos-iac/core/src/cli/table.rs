//! Prints tables, either as aligned columns for people or as a JSON array of objects for programs.

use super::args::Format;
use super::error::CliError;
use super::session::OutputSettings;
use crate::words::visible;
use serde_json::{Value, json};
use std::fmt;
use std::io::Write as _;

/// Writes the rows to standard output.
pub(super) fn write(terminal: &OutputSettings<'_>, rows: &[Row]) -> Result<(), CliError> {
    let mut out = std::io::stdout().lock();
    match terminal.format {
        Format::Json => {
            let objects: Vec<Value> = rows.iter().map(Row::to_json).collect();
            serde_json::to_writer_pretty(&mut out, &objects)?;
            writeln!(out)?;
        }
        Format::Human => {
            for line in format_aligned_lines(rows) {
                writeln!(out, "{line}")?;
            }
        }
    }
    Ok(())
}

/// Table row: named cells in the order of the columns.
pub(super) struct Row(pub(super) Vec<(&'static str, Cell)>);

/// Table cell, printed as text or as a JSON value.
pub(super) enum Cell {
    Text(String),
    Number(usize),
    List(Vec<String>),
    /// No value.
    Nothing,
}

impl Cell {
    pub(super) fn text(text: impl ToString) -> Self {
        Self::Text(text.to_string())
    }

    pub(super) fn optional_text(text: Option<impl ToString>) -> Self {
        text.map_or(Self::Nothing, Self::text)
    }
}

impl fmt::Display for Cell {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Text(text) => f.write_str(text),
            Self::Number(number) => write!(f, "{number}"),
            Self::List(items) if items.is_empty() => f.write_str("-"),
            Self::List(items) => f.write_str(&items.join(",")),
            Self::Nothing => f.write_str("-"),
        }
    }
}

impl Row {
    fn to_json(&self) -> Value {
        let value = |cell: &Cell| match cell {
            Cell::Text(text) => json!(text),
            Cell::Number(number) => json!(number),
            Cell::List(items) => json!(items),
            Cell::Nothing => Value::Null,
        };
        let fields = self.0.iter().map(|(name, cell)| (name.replace(' ', "_"), value(cell)));
        fields.collect::<serde_json::Map<_, _>>().into()
    }
}

/// Converts a column name to its heading in the text table. JSON output does not use headings.
fn heading(name: &str) -> String {
    match name {
        "what for" => "DESCRIPTION".to_owned(),
        name => name.to_uppercase(),
    }
}

fn format_aligned_lines(rows: &[Row]) -> Vec<String> {
    let Some(first) = rows.first() else {
        return Vec::new();
    };
    let headings: Vec<String> = first.0.iter().map(|(name, _)| heading(name)).collect();
    let cells = |row: &Row| row.0.iter().map(|(_, cell)| visible(&cell.to_string())).collect();
    let lines: Vec<Vec<String>> = std::iter::once(headings).chain(rows.iter().map(cells)).collect();
    // A very long cell shifts the rest of its own row, instead of widening all rows.
    let width = |column: usize| {
        let widths = lines.iter().map(|line| line[column].chars().count());
        widths.filter(|width| *width <= 80).max().unwrap_or(0)
    };
    let widths: Vec<usize> = (0..first.0.len()).map(width).collect();
    let padded = |line: &Vec<String>| {
        let cells = line.iter().zip(&widths).map(|(cell, width)| format!("{cell:width$}"));
        cells.collect::<Vec<_>>().join("  ").trim_end().to_owned()
    };
    lines.iter().map(padded).collect()
}
