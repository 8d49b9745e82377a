use super::plan::{format_host_names, group_changes, group_package_waits, group_transactions};
use super::state::describe_prune_effect;
use crate::plan::{Certainty, Plan};
use crate::words::HostName;
use std::io::{self, Write};

/// Writes the plans of many hosts as Markdown, for use in a pull request. A summary comes first. Each distinct change
/// follows once, with a collapsed diff.
///
/// # Errors
/// The output cannot be written.
pub fn write_markdown(out: &mut dyn Write, cluster: &str, plans: &[(HostName, Plan)]) -> io::Result<()> {
    let changing = plans.iter().filter(|(_, plan)| plan.changes_anything()).count();
    writeln!(
        out,
        "## Plan for {}: {changing} of {} hosts would change\n",
        format_as_code(cluster),
        plans.len()
    )?;
    for (shown, on) in group_changes(plans, false) {
        let mark = match shown.mark {
            '~' => "would change",
            '?' => "unknown",
            _ => "cannot be planned",
        };
        let mark = if shown.has_drifted {
            format!("{mark}, drifted")
        } else {
            mark.to_owned()
        };
        let (id, on) = (
            format_as_code(&shown.id.to_string()),
            format_as_code(&format_host_names(&on)),
        );
        writeln!(out, "<details><summary>{mark}: {id} on {on}</summary>\n")?;
        let lines = shown.lines.join("\n");
        let fence = code_fence(&lines);
        writeln!(out, "{fence}diff\n{lines}\n{fence}\n\n</details>\n")?;
    }
    for (waiting, on) in group_package_waits(plans) {
        let waiting: Vec<String> = waiting.iter().map(|id| format_as_code(&id.to_string())).collect();
        let (on, waiting) = (format_as_code(&format_host_names(&on)), waiting.join(", "));
        writeln!(out, "- unknown on {on} until the packages are installed: {waiting}")?;
    }
    for (lines, on) in group_transactions(plans) {
        let lines: Vec<String> = lines.iter().map(|line| format_as_code(line)).collect();
        writeln!(
            out,
            "- packages on {}: {}",
            format_as_code(&format_host_names(&on)),
            lines.join("; ")
        )?;
    }
    for (host, plan) in plans {
        for refresh in &plan.refreshes {
            let when = match refresh.certainty {
                Certainty::Pending => "pending since an earlier run",
                Certainty::Certain => "certain",
                Certainty::IfChanged => "if its cause changes",
                Certainty::IfNeeded => "if still needed",
            };
            let when = match &refresh.held {
                Some(failed) => format!("postponed: {} cannot be planned", format_as_code(&failed.to_string())),
                None => when.to_owned(),
            };
            let target = format_as_code(&format!("{} {}", refresh.action, refresh.target));
            writeln!(out, "- {target} on {} ({when})", format_as_code(host.as_str()))?;
        }
        for orphan in &plan.orphans {
            let (id, host) = (format_as_code(&orphan.id.to_string()), format_as_code(host.as_str()));
            writeln!(
                out,
                "- {id} on {host} was removed from the definition; {}",
                describe_prune_effect(orphan)
            )?;
        }
    }
    Ok(())
}

/// Wraps text in an HTML `<code>` element, and escapes `&`, `<` and `>` in the text.
pub(super) fn format_as_code(text: &str) -> String {
    let text: Vec<char> = crate::words::visible(text).chars().collect();
    let mut code = String::from("<code>");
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
    code + "</code>"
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
