//! Writes a [`Page`] as one HTML file.
//!
//! The markup is constant. The content is JSON, which `page.js` inserts only as text nodes. The content security policy
//! permits no other script and no request.

use super::groups::Pool;
use super::page::{Label, Page, unindent_lines};
use crate::model::{Catalog, Edge};
use crate::words::visible;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use serde_json::{Value, json};
use sha2::{Digest as _, Sha256};
use std::collections::HashMap;
use std::io::{self, Write};

impl Page<'_> {
    pub(crate) fn write_html(&self, out: &mut dyn Write) -> io::Result<()> {
        // Browsers compute the digests after they have normalized the line endings.
        let [style, script] = [include_str!("page.css"), include_str!("page.js")].map(|text| text.replace('\r', ""));
        write!(
            out,
            include_str!("page.html"),
            style = style,
            style_digest = BASE64.encode(Sha256::digest(&style)),
            script = script,
            script_digest = BASE64.encode(Sha256::digest(&script)),
            // Without `<`, no text can end the element or start a comment.
            data = self.to_json().to_string().replace('<', r"\u003c"),
        )
    }

    fn to_json(&self) -> Value {
        let mut tables = Tables::default();
        let positions: HashMap<_, usize> = self.hosts.iter().map(|(host, _)| *host).zip(0..).collect();
        let catalogs: HashMap<_, _> = self.catalogs.iter().map(|catalog| (&catalog.host, *catalog)).collect();
        let (mut hosts, mut entries) = (Vec::new(), Vec::new());
        for (host, state) in &self.hosts {
            let graph = catalogs.get(host).map(|catalog| tables.add_graph(catalog));
            hosts.push(json!([tables.add_text(host.as_str()), tables.add_label(state), graph]));
        }
        for entry in &self.entries {
            let mut members: Vec<_> = entry
                .hosts
                .iter()
                .filter_map(|host| positions.get(host).copied())
                .collect();
            members.sort_unstable();
            let tags: Vec<_> = entry.tags.iter().map(|tag| tables.add_label(tag)).collect();
            let lines = unindent_lines(&entry.lines).map(|(line, is_diff)| tables.lines.add((visible(line), is_diff)));
            let lines = encode_runs(lines);
            let resource = entry.resource.as_ref().map(|id| tables.add_text(&id.to_string()));
            let names = self.names.format_names(entry.hosts.iter().copied());
            let names = match entry.hosts.len() {
                0 | 1 => names,
                many => format!("{many} hosts: {names}"),
            };
            let [section, heading, names] = [entry.section, &entry.heading, &names].map(|text| tables.add_text(text));
            entries.push(json!([
                section,
                heading,
                names,
                tags,
                encode_runs(members),
                lines,
                resource
            ]));
        }
        json!({
            "title": visible(&self.title),
            "summary": visible(&self.summary),
            "stamp": self.stamp.map(|stamp| visible(&stamp.describe())),
            "notes": self.notes.iter().map(|note| visible(note)).collect::<Vec<_>>(),
            "hosts": hosts,
            "entries": entries,
            "texts": tables.texts.into_values(),
            "labels": tables.labels.into_values(),
            "lines": tables.lines.into_values(),
            "nodes": tables.nodes.into_values(),
            "graphs": tables.graphs.into_values(),
        })
    }
}

/// A resource in a graph: its name, whether it is an anchor, and its dependencies. A dependency is its distance in the
/// catalog, and the kind of the edge. Graphs that differ in a few resources therefore share the other nodes.
type Node = (usize, bool, Vec<(usize, usize)>);

/// The data that hosts and entries refer to by index.
#[derive(Default)]
struct Tables {
    texts: Pool<String>,
    labels: Pool<Label>,
    lines: Pool<(String, bool)>,
    nodes: Pool<Node>,
    graphs: Pool<Vec<[usize; 2]>>,
}

impl Tables {
    fn add_text(&mut self, text: &str) -> usize {
        self.texts.add(visible(text))
    }

    fn add_label(&mut self, label: &Label) -> usize {
        self.labels.add(label.tone.label(visible(&label.text)))
    }

    fn add_graph(&mut self, catalog: &Catalog) -> usize {
        let (mut positions, mut nodes) = (HashMap::<_, usize>::new(), Vec::new());
        for (position, entry) in catalog.ordered_entries().enumerate() {
            let encode_edge = |edge: &Edge| {
                let kind = match entry.refresh_on.iter().any(|trigger| trigger.on == edge.on) {
                    true => "trigger",
                    false if edge.because.is_automatic() => "automatic",
                    false => "declared",
                };
                Some((position - positions.get(&edge.on)?, self.add_text(kind)))
            };
            let edges = entry.after.iter().filter_map(encode_edge).collect();
            let name = match entry.is_anchor() {
                true => self.add_text(&entry.id.key),
                false => self.add_text(&entry.id.to_string()),
            };
            nodes.push(self.nodes.add((name, entry.is_anchor(), edges)));
            positions.insert(&entry.id, position);
        }
        self.graphs.add(encode_runs(nodes))
    }
}

/// Encodes each run of consecutive numbers as its start and length.
fn encode_runs(numbers: impl IntoIterator<Item = usize>) -> Vec<[usize; 2]> {
    let mut runs = Vec::<[usize; 2]>::new();
    for number in numbers {
        match runs.last_mut() {
            Some([start, length]) if *start + *length == number => *length += 1,
            _ => runs.push([number, 1]),
        }
    }
    runs
}
