use crate::lint::{LintHost, RenderedFile};
use std::ops::RangeInclusive;

/// A section of an HAProxy configuration: a line such as `frontend web`, and the lines below it.
#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Section {
    /// Keyword of the section, such as `global`, `defaults` or `frontend`.
    pub(crate) kind: String,
    /// Name of the section, or an empty string if it has none.
    pub(crate) name: String,
    /// Line number of the section's header in the file.
    pub(crate) line: usize,
    pub(crate) lines: Vec<Line>,
}

#[derive(Debug, Clone, PartialEq, Eq)]
pub(crate) struct Line {
    /// Line number in the file.
    pub(crate) number: usize,
    pub(crate) words: Vec<String>,
}

const SECTION_KEYWORDS: [&str; 17] = [
    "global",
    "defaults",
    "frontend",
    "backend",
    "listen",
    "peers",
    "resolvers",
    "userlist",
    "mailers",
    "cache",
    "program",
    "http-errors",
    "ring",
    "log-forward",
    "fcgi-app",
    "crt-store",
    "traces",
];

/// Returns the HAProxy configuration files of a host, each with its sections.
pub(crate) fn read_configs<'a, 'c>(
    host: &'a LintHost<'c>,
) -> impl Iterator<Item = (&'a RenderedFile<'c>, Vec<Section>)> {
    let is_config = |path: &str| {
        path.strip_suffix(".cfg").is_some() && path.split('/').any(|part| part == "haproxy" || part == "haproxy.cfg")
    };
    host.files()
        .iter()
        .filter(move |file| is_config(file.path))
        .map(|file| (file, parse_sections(&file.text)))
}

fn parse_sections(text: &str) -> Vec<Section> {
    let mut sections: Vec<Section> = Vec::new();
    for (index, line) in text.lines().enumerate() {
        let number = index + 1;
        let words = split_words(line);
        let Some(first) = words.first() else { continue };
        if SECTION_KEYWORDS.contains(&first.as_str()) {
            let mut lines = Vec::new();
            // Before HAProxy 1.5, a section header could end with an address, as in `listen web 0.0.0.0:80`. Treat that
            // address as a `bind` line.
            if let Some(address) = words.get(2).filter(|word| word.contains(':') && first != "backend") {
                let words = vec!["bind".to_owned(), address.clone()];
                lines.push(Line { number, words });
            }
            sections.push(Section {
                kind: first.clone(),
                name: words.get(1).cloned().unwrap_or_default(),
                line: number,
                lines,
            });
        } else if let Some(section) = sections.last_mut() {
            section.lines.push(Line { number, words });
        }
    }
    sections
}

impl Section {
    /// Returns each line that begins with `keyword`, together with the words after the keyword.
    pub(crate) fn lines_with_keyword<'a>(&'a self, keyword: &'a str) -> impl Iterator<Item = (&'a Line, &'a [String])> {
        self.lines.iter().filter_map(move |line| {
            let (first, rest) = line.words.split_first()?;
            (first == keyword).then_some((line, rest))
        })
    }

    /// Returns whether any line of the section begins with `words`.
    pub(crate) fn has_line_starting_with(&self, words: &[&str]) -> bool {
        let matches =
            |line: &Line| line.words.len() >= words.len() && line.words.iter().zip(words).all(|(a, b)| a == b);
        self.lines.iter().any(matches)
    }

    /// Returns the address and the port range of each `bind` line. The address may be `*` or empty.
    pub(crate) fn bind_addresses(&self) -> impl Iterator<Item = (&Line, &str, RangeInclusive<u16>)> {
        self.lines_with_keyword("bind").flat_map(|(line, rest)| {
            let addresses = rest.first().map_or("", String::as_str).split(',');
            addresses.filter_map(move |address| {
                let (host, ports) = address.rsplit_once(':')?;
                let (first, last) = ports.split_once('-').unwrap_or((ports, ports));
                let (first, last) = (first.parse().ok()?, last.parse().ok()?);
                (first <= last).then_some((line, host, first..=last))
            })
        })
    }
}

/// Splits a line into words. Quotes, escapes and comments are removed.
fn split_words(line: &str) -> Vec<String> {
    let mut words = Vec::new();
    let mut word: Option<String> = None;
    let mut quote = None;
    let mut chars = line.chars();
    while let Some(c) = chars.next() {
        match (quote, c) {
            (Some(open), c) if c == open => quote = None,
            (Some(_), c) => word.get_or_insert_default().push(c),
            (None, '\\') => word.get_or_insert_default().extend(chars.next()),
            (None, '"' | '\'') => {
                quote = Some(c);
                word.get_or_insert_default();
            }
            (None, '#') => break,
            (None, c) if c.is_whitespace() => words.extend(word.take()),
            (None, c) => word.get_or_insert_default().push(c),
        }
    }
    words.extend(word);
    words
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn parses_sections_and_bind_addresses() {
        let text =
            "global\n  daemon # yes\n\nlisten web-80\n  bind 0.0.0.0:80,:8000-8001\n  server a\\ b 1.2.3.4:1 check\n";
        let sections = parse_sections(text);
        assert_eq!(sections.len(), 2);
        assert!(sections[0].has_line_starting_with(&["daemon"]));
        assert_eq!((sections[1].name.as_str(), sections[1].line), ("web-80", 4));
        let binds: Vec<_> = sections[1]
            .bind_addresses()
            .map(|(line, host, port)| (line.number, host, port))
            .collect();
        assert_eq!(binds, [(5, "0.0.0.0", 80..=80), (5, "", 8000..=8001)]);
        assert_eq!(sections[1].lines[1].words[1], "a b");
    }

    #[test]
    fn address_in_section_header_counts_as_bind() {
        let sections = parse_sections("listen stats 127.0.0.1:9090\n");
        let binds: Vec<_> = sections[0]
            .bind_addresses()
            .map(|(_, host, port)| (host, port))
            .collect();
        assert_eq!(binds, [("127.0.0.1", 9090..=9090)]);
    }
}
