use super::list::ListArguments;
use crate::cli::args::Format;
use crate::cli::error::CliError;
use crate::cli::session::OutputSettings;
use crate::cli::table::{self, Cell, Row};
use crate::model::nearest;
use crate::model::registry::BuilderReference;
use serde::Serialize;
use std::io::Write as _;
use std::process::ExitCode;

/// Documentation of a function that declares a resource, such as `file`.
#[derive(Serialize)]
struct KindPage {
    name: &'static str,
    module: &'static str,
    summary: String,
    example: String,
    methods: Vec<Method>,
}

#[derive(Serialize)]
struct Method {
    call: &'static str,
    summary: String,
}

/// Runs `list kinds`: lists all kinds of resources, or describes some. Does not need a cluster definition.
pub(in crate::cli) fn list_kinds(
    terminal: &OutputSettings<'_>,
    arguments: &ListArguments,
) -> Result<ExitCode, CliError> {
    let names = arguments.selection.limit.as_deref();
    if names.is_none() && !arguments.all {
        table::write(terminal, &kind_rows(terminal.format))?;
        return Ok(ExitCode::SUCCESS);
    }
    let all = collect_pages();
    let mut pages: Vec<&KindPage> = all.iter().filter(|_| names.is_none()).collect();
    for name in names.iter().flat_map(|names| names.split(',')) {
        if all.iter().all(|page| page.name != name) {
            let hint = nearest(
                name,
                all.iter().map(|page| page.name),
                "name the function that declares the resource; `list kinds` lists them",
            );
            return Err(CliError::usage(format!("unknown kind `{name}`")).with_hint(hint));
        }
        pages.extend(all.iter().filter(|page| page.name == name));
    }
    let text = match terminal.format {
        Format::Json => serde_json::to_string_pretty(&pages)? + "\n",
        Format::Human => pages.into_iter().map(render_markdown).collect::<Vec<_>>().join("\n"),
    };
    std::io::stdout().lock().write_all(text.as_bytes())?;
    Ok(ExitCode::SUCCESS)
}

pub(super) fn kind_rows(format: Format) -> Vec<Row> {
    let row = |page: &KindPage| {
        let origin = match format {
            Format::Json => ("module", Cell::text(page.module)),
            Format::Human => ("family", Cell::text(family_of(page.module))),
        };
        Row(vec![
            ("name", Cell::text(page.name)),
            origin,
            ("summary", Cell::text(first_sentence(&page.summary))),
        ])
    };
    collect_pages().iter().map(row).collect()
}

/// Returns the family of a built-in kind, or the crate of a custom kind. The module itself may be private.
fn family_of(module: &str) -> &str {
    let path = module.strip_prefix("mesos_iac_core::kinds::").unwrap_or(module);
    path.split_once("::").map_or(path, |(first, _)| first)
}

fn collect_pages() -> Vec<KindPage> {
    let mut parts: Vec<&BuilderReference> = inventory::iter().collect();
    parts.sort_by_key(|part| (part.module, part.line));
    let page = |function: &&BuilderReference| {
        // Builders in different modules may have the same name. Other modules count only if they define no such
        // builder.
        let is_defined_in = |module| parts.iter().any(|part| part.defines(function.builder, module));
        let is_own = |part: &&&BuilderReference| {
            let is_near = part.crate_name() == function.crate_name() && !is_defined_in(part.module);
            part.builder == function.builder && (part.module == function.module || is_near)
        };
        let methods = parts.iter().filter(is_own).flat_map(|part| part.methods);
        let mut methods: Vec<Method> = methods
            .map(|(call, doc)| Method {
                call,
                summary: first_paragraph(doc),
            })
            .collect();
        methods.sort_by_key(|method| method.call == ".absent()");
        KindPage {
            name: function.function,
            module: function.module,
            summary: first_paragraph(function.doc),
            example: first_example(function.doc),
            methods,
        }
    };
    let mut pages: Vec<KindPage> = parts
        .iter()
        .filter(|part| !part.function.is_empty())
        .map(page)
        .collect();
    pages.sort_by_key(|page| page.name);
    pages
}

fn render_markdown(page: &KindPage) -> String {
    let mut blocks = vec![format!("### {}\n", page.name), format!("{}\n", page.summary)];
    if !page.example.is_empty() {
        blocks.push(format!("```rust,ignore\n{}```\n", page.example));
    }
    if !page.methods.is_empty() {
        let row = |method: &Method| format!("| `{}` | {} |\n", method.call, method.summary.replace('|', "\\|"));
        blocks.push("| method | effect |\n|---|---|\n".to_owned() + &page.methods.iter().map(row).collect::<String>());
    }
    blocks.join("\n")
}

/// Returns the first paragraph of a doc comment on one line. Converts rustdoc links to plain text.
fn first_paragraph(doc: &str) -> String {
    let lines: Vec<&str> = doc.lines().take_while(|line| !line.is_empty()).collect();
    without_links(&lines.join(" "))
}

/// Returns the first sentence of a paragraph.
fn first_sentence(text: &str) -> &str {
    let mut in_code = false;
    let end = text.char_indices().find(|(at, c)| {
        in_code ^= *c == '`';
        *c == '.' && !in_code && text[at + 1..].starts_with([' ']) || *c == '.' && at + 1 == text.len()
    });
    end.map_or(text, |(at, _)| &text[..=at])
}

/// Replaces each rustdoc link, `[text](path)` or `[`text`]`, with its text.
fn without_links(text: &str) -> String {
    let mut plain = String::new();
    let mut rest = text;
    while let Some(start) = rest.find('[') {
        plain += &rest[..start];
        rest = &rest[start..];
        let Some((label, after)) = rest[1..].split_once(']') else {
            break;
        };
        let target = after
            .strip_prefix('(')
            .and_then(|target| Some(&target[..find_closing_parenthesis(target)?]));
        match target {
            Some(target) if !target.starts_with("http") => {
                plain += label;
                rest = &after[target.len() + 2..];
            }
            None if label.starts_with('`') => {
                plain += label;
                rest = after;
            }
            _ => {
                plain.push('[');
                rest = &rest[1..];
            }
        }
    }
    plain + rest
}

fn find_closing_parenthesis(text: &str) -> Option<usize> {
    let mut depth = 0;
    let end = text.char_indices().find(|(_, c)| {
        match c {
            '(' => depth += 1,
            ')' => depth -= 1,
            _ => {}
        }
        depth < 0
    });
    end.map(|(at, _)| at)
}

/// Returns the first code example in a doc comment, without the lines that rustdoc hides. Returns an empty string if
/// the comment has no example.
fn first_example(doc: &str) -> String {
    let from_example = doc.lines().skip_while(|line| !line.starts_with("```")).skip(1);
    let example = from_example.take_while(|line| !line.starts_with("```"));
    let shown = example.filter(|line| *line != "#" && !line.starts_with("# "));
    shown.flat_map(|line| [line, "\n"]).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn family_is_never_a_private_path() {
        for (module, family) in [
            ("mesos_iac_core::kinds::files::acl", "files"),
            ("mail_roles::kinds::private::alias", "mail_roles"),
            ("my_cluster", "my_cluster"),
        ] {
            assert_eq!(family_of(module), family);
        }
    }

    #[test]
    fn first_paragraph_keeps_later_sentences() {
        let doc = "Runs a [`command`](crate::command).\nIt must change nothing.\n\nDetails.\n";
        assert_eq!(first_paragraph(doc), "Runs a `command`. It must change nothing.");
    }

    #[test]
    fn first_sentence_is_plain_text() {
        for (doc, sentence) in [
            ("Sets the mode.\nDefaults to 0644.", "Sets the mode."),
            (
                "Restarts [`Service`](crate::Service), such as `a. b`. More.\n",
                "Restarts `Service`, such as `a. b`.",
            ),
            (
                "Like [`file`](crate::file()) in [two\nlines](x), not [1]",
                "Like `file` in two lines, not [1]",
            ),
            ("See [`Host`].\n\nMore.", "See `Host`."),
        ] {
            assert_eq!(first_sentence(&first_paragraph(doc)), sentence);
        }
    }
}
