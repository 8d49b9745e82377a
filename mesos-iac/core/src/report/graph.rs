use crate::compile::CompiledHost;
use crate::model::{Reason, RefreshAction, RemoteValue, Subscription, ValueReader};
use crate::words::ResourceId;
use std::collections::HashMap;
use std::fmt::Write as _;

/// Returns the edges of a host's catalog. Each item is `(dependency, dependent resource, reason, triggered refresh)`.
fn edges(host: &CompiledHost) -> impl Iterator<Item = (&ResourceId, &ResourceId, Reason, Option<RefreshAction>)> {
    host.catalog.entries.iter().flat_map(|entry| {
        entry.after.iter().map(|edge| {
            let refresh = entry.refresh_on.iter().find(|Subscription { on, .. }| *on == edge.on);
            (
                &edge.on,
                &entry.id,
                edge.because,
                refresh.map(|subscription| subscription.action),
            )
        })
    })
}

/// Returns the edges between hosts. Each edge leads from an observed value to its use on another host. Both ends have
/// the form `(host index, catalog entry index)`.
fn edges_between_hosts(hosts: &[&CompiledHost]) -> Vec<[(usize, usize); 2]> {
    let (mut observed, mut received) = (HashMap::new(), Vec::new());
    for (number, host) in hosts.iter().enumerate() {
        for (index, entry) in host.catalog.entries.iter().enumerate() {
            if let Some(reader) = entry.as_kind::<ValueReader>() {
                observed.insert(reader.value_ref(host.name()), (number, index));
            } else if let Some(RemoteValue { value }) = entry.as_kind() {
                received.push((value, (number, index)));
            }
        }
    }
    received
        .into_iter()
        .filter_map(|(value, then)| Some([*observed.get(value)?, then]))
        .collect()
}

/// Returns the resource graphs of hosts in the Graphviz language. With `verbose`, the graphs also show the
/// automatically inferred dependencies that were dropped to avoid cycles. Their edges are red and labeled with the
/// reason for the dependency.
#[must_use]
pub fn dot(hosts: &[&CompiledHost], verbose: bool) -> String {
    let mut text = String::from("digraph catalog {\n  rankdir=LR;\n  node [shape=box, fontname=\"sans-serif\"];\n");
    for host in hosts {
        let name = |id: &ResourceId| quote_for_dot(&format!("{}/{id}", host.name()));
        // Writing to a String cannot fail.
        let _infallible = writeln!(
            text,
            "  subgraph {} {{\n    label={};",
            quote_for_dot(&format!("cluster_{}", host.name())),
            quote_for_dot(host.name().as_str())
        );
        for entry in host.catalog.ordered_entries() {
            let shape = match entry.is_anchor() {
                true if entry.id.is_observed_condition() => {
                    format!("shape=diamond, label={}", quote_for_dot(&entry.id.key))
                }
                true => format!("shape=point, tooltip={}", quote_for_dot(&entry.id.key)),
                false => format!("label={}", quote_for_dot(&entry.id.to_string())),
            };
            let _infallible = writeln!(text, "    {} [{shape}];", name(&entry.id));
        }
        for (first, then, because, refresh) in edges(host) {
            let style = match (refresh, because.is_automatic()) {
                (Some(action), _) => format!("style=bold, label={}", quote_for_dot(&action.to_string())),
                (None, true) => format!("style=dashed, tooltip={}", quote_for_dot(&because.to_string())),
                (None, false) => "style=solid".to_owned(),
            };
            let _infallible = writeln!(text, "    {} -> {} [{style}];", name(first), name(then));
        }
        for dropped in host.provenance.dropped.iter().filter(|_| verbose) {
            let _infallible = writeln!(text, "    // dropped: {dropped}");
            let reason = quote_for_dot(&format!("dropped: {}", dropped.edge.because));
            let _infallible = writeln!(
                text,
                "    {} -> {} [style=dotted, color=red, constraint=false, label={reason}];",
                name(&dropped.edge.on),
                name(&dropped.of)
            );
        }
        text.push_str("  }\n");
    }
    for ends in edges_between_hosts(hosts) {
        let [first, then] = ends.map(|(host, entry)| {
            quote_for_dot(&format!(
                "{}/{}",
                hosts[host].name(),
                hosts[host].catalog.entries[entry].id
            ))
        });
        let _infallible = writeln!(text, "  {first} -> {then} [color=blue];");
    }
    text.push_str("}\n");
    text
}

/// Returns the resource graphs of hosts in the Mermaid language. With `verbose`, the graphs also show dropped edges, as
/// in [`dot`].
#[must_use]
pub fn mermaid(hosts: &[&CompiledHost], verbose: bool) -> String {
    let mut text = String::from("flowchart LR\n");
    for (number, host) in hosts.iter().enumerate() {
        let index = |id: &ResourceId| {
            host.catalog
                .entries
                .iter()
                .position(|entry| entry.id == *id)
                .unwrap_or(0)
        };
        let node = |id: &ResourceId| format!("n{number}_{}", index(id));
        let _infallible = writeln!(
            text,
            "  subgraph h{number} [{}]",
            quote_for_mermaid(host.name().as_str())
        );
        for entry in host.catalog.ordered_entries() {
            let shape = match entry.is_anchor() {
                true => format!("([{}])", quote_for_mermaid(&entry.id.key)),
                false => format!("[{}]", quote_for_mermaid(&entry.id.to_string())),
            };
            let _infallible = writeln!(text, "    {}{shape}", node(&entry.id));
        }
        for (first, then, because, refresh) in edges(host) {
            let arrow = match (refresh, because.is_automatic()) {
                (Some(action), _) => format!("== {action} ==>"),
                (None, true) => "-.->".to_owned(),
                (None, false) => "-->".to_owned(),
            };
            let _infallible = writeln!(text, "    {} {arrow} {}", node(first), node(then));
        }
        for dropped in host.provenance.dropped.iter().filter(|_| verbose) {
            let _infallible = writeln!(text, "    %% dropped: {dropped}");
            let reason = quote_for_mermaid(&format!("dropped: {}", dropped.edge.because));
            let _infallible = writeln!(
                text,
                "    {} -. {reason} .-x {}",
                node(&dropped.edge.on),
                node(&dropped.of)
            );
        }
        text.push_str("  end\n");
    }
    for ends in edges_between_hosts(hosts) {
        let [first, then] = ends.map(|(host, entry)| format!("n{host}_{entry}"));
        let _infallible = writeln!(text, "  {first} --> {then}");
    }
    text
}

fn quote_for_dot(text: &str) -> String {
    // Graphviz reads `&name;` in a label as an HTML entity.
    let text = text.replace('&', if text.contains(';') { "&amp;" } else { "&" });
    format!("\"{}\"", text.replace('\\', "\\\\").replace('"', "\\\""))
}

/// Quotes a label for Mermaid, which needs HTML entities instead of backslash escapes.
fn quote_for_mermaid(text: &str) -> String {
    format!(
        "\"{}\"",
        text.replace('#', "#35;")
            .replace('`', "#96;")
            .replace('&', "&amp;")
            .replace('"', "&quot;")
            .replace('<', "&lt;")
            .replace('>', "&gt;")
    )
}

#[cfg(test)]
mod tests {
    use super::*;

    proptest::proptest! {
        /// For these characters, a string of dot has the syntax of a JSON string. Graphviz then replaces entities.
        #[test]
        fn graphviz_shows_the_text(text in r#"([\\"&;N{} ]|amp|lt){0,10}"#) {
            let label: String = serde_json::from_str(&quote_for_dot(&text)).unwrap();
            assert!(!label.contains("&lt;"));
            assert_eq!(label.replace("&amp;", "&"), text);
        }
    }
}
