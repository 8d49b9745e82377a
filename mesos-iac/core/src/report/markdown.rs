use super::batches::write_batch_tables;
use super::page::{PageEntry, unindent_lines};
use super::plan::format_host_names;
use super::review::{BATCHES, Review, SECTIONS_WITH_DIFFS};
use crate::plan::Plan;
use crate::words::{HostName, visible};
use std::io::{self, Write};

/// Maximum number of lines of a change that is not collapsed.
const MAX_OPEN_LINES: usize = 30;

/// Writes the plans of many hosts as Markdown, for use in a pull request. A summary comes first. Each distinct change
/// follows once. Long diffs are collapsed.
///
/// # Errors
/// The output cannot be written.
pub fn write_markdown(out: &mut dyn Write, cluster: &str, plans: &[(HostName, Plan)]) -> io::Result<()> {
    let review = Review {
        title: "Plan",
        cluster,
        plans,
        ..Review::default()
    };
    write_review(out, &review, &review.summary())
}

pub(super) fn write_review(out: &mut dyn Write, review: &Review<'_>, summary: &str) -> io::Result<()> {
    let (title, cluster) = (escape(review.title), format_as_code(review.cluster));
    writeln!(out, "## {title} for {cluster}: {summary}")?;
    if let Some(stamp) = review.stamp {
        writeln!(out, "\n{}", escape(&stamp.describe()))?;
    }
    review.overview().write_markdown(out)?;
    for note in review.notes {
        writeln!(out, "\n**Note:** {}", escape(note))?;
    }
    for section in review.entries().chunk_by(|a, b| a.section == b.section) {
        if section[0].section == BATCHES {
            write_batch_tables(out, review.batches)?;
            continue;
        }
        writeln!(out, "\n### {}", section[0].section)?;
        if SECTIONS_WITH_DIFFS.contains(&section[0].section) {
            section.iter().try_for_each(|entry| write_change(out, entry))?;
            continue;
        }
        writeln!(out)?;
        for entry in section {
            writeln!(out, "- {}", format_heading(entry))?;
            for line in &entry.lines {
                writeln!(out, "  - {}", format_as_code(line))?;
            }
        }
    }
    Ok(())
}

fn format_heading(entry: &PageEntry<'_>) -> String {
    let tags: Vec<_> = entry.tags.iter().map(|tag| escape(&tag.text)).collect();
    let hosts = format_as_code(&format_host_names(&entry.hosts));
    format!("{}: {} on {hosts}", tags.join(", "), format_as_code(&entry.heading))
}

fn write_change(out: &mut dyn Write, entry: &PageEntry<'_>) -> io::Result<()> {
    let mut text = String::new();
    for (line, is_diff) in unindent_lines(&entry.lines) {
        // A line of an error message must not pass for a line of a diff.
        if !is_diff && line.starts_with(|c: char| c.is_ascii_punctuation()) {
            text.push(' ');
        }
        text.extend([&visible(line), "\n"]);
    }
    let (heading, fence) = (format_heading(entry), code_fence(&text));
    let block = format!("{fence}diff\n{text}{fence}");
    match entry.lines.len() {
        0..=MAX_OPEN_LINES => writeln!(out, "\n{heading}\n\n{block}"),
        count => writeln!(
            out,
            "\n<details><summary>{heading} ({count} lines)</summary>\n\n{block}\n\n</details>"
        ),
    }
}

/// Escapes text, and wraps it in an HTML `<code>` element.
pub(super) fn format_as_code(text: &str) -> String {
    format!("<code>{}</code>", escape(text))
}

/// Escapes text for use within a line.
fn escape(text: &str) -> String {
    let text: Vec<char> = visible(text).chars().collect();
    let mut code = String::new();
    for (index, &c) in text.iter().enumerate() {
        let (before, after) = (&text[..index], text.get(index + 1).copied().unwrap_or(' '));
        // Markdown stays active between HTML tags, so replace its punctuation where that could start emphasis or a
        // link.
        let is_markup = match c {
            '*' | '`' | '\\' | '~' | '$' | '|' | '@' => true,
            '_' => !(before.last().is_some_and(char::is_ascii_alphanumeric) && after.is_ascii_alphanumeric()),
            ']' => matches!(after, '(' | '[' | ':'),
            ':' => after == '/',
            '.' => before.ends_with(&['w'; 3]),
            _ => false,
        };
        match c {
            '&' => code.push_str("&amp;"),
            '<' => code.push_str("&lt;"),
            '>' => code.push_str("&gt;"),
            _ if is_markup => code.extend(["&#", &u32::from(c).to_string(), ";"]),
            _ => code.push(c),
        }
    }
    code
}

/// Returns a Markdown code fence that is longer than any sequence of backticks in `text`.
fn code_fence(text: &str) -> String {
    let longest = text.split(|c| c != '`').map(str::len).max().unwrap_or(0);
    "`".repeat(longest.max(2) + 1)
}

#[cfg(test)]
mod tests {
    use super::*;

    proptest::proptest! {
        #[test]
        fn code_holds_no_markup_and_all_of_the_text(text in r"([*`\\~$|@_\[\]()<>&#;:/!a ]|www\.){0,16}") {
            let code = format_as_code(&text);
            let inner = code.strip_prefix("<code>").unwrap().strip_suffix("</code>").unwrap();
            for markup in ["*", "`", "\\", "~", "$", "|", "@", "<", ">", "](", "][", "]:", ":/", "www.", " _", "_ "] {
                assert!(!inner.contains(markup), "{code}");
            }
            let mut parts = inner.split('&');
            let mut read = parts.next().unwrap().to_owned();
            for (entity, rest) in parts.map(|part| part.split_once(';').unwrap()) {
                read.push(match entity {
                    "amp" => '&',
                    "lt" => '<',
                    "gt" => '>',
                    number => char::from_u32(number[1..].parse().unwrap()).unwrap(),
                });
                read.push_str(rest);
            }
            assert_eq!(read, text);
        }
    }
}
