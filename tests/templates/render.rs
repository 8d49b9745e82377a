// The start of the program that compare.py compiles. It appends one `case!` for each template.
//
// The program reads the variables of each case as JSON, and prints the results as JSON.

use mesos_iac::__private::{inventory, serde, serde_json};
use mesos_iac::prelude::*;
use serde_json::Value as Json;
use std::collections::BTreeMap;

/// A value whose maps are lists of pairs.
struct Data<'a>(&'a Json);

impl serde::Serialize for Data<'_> {
    fn serialize<S: serde::Serializer>(&self, serializer: S) -> std::result::Result<S::Ok, S::Error> {
        match (self.0["pairs"].as_array(), self.0) {
            (Some(pairs), _) => serializer.collect_map(pairs.iter().map(|pair| (&pair[0], Data(&pair[1])))),
            (None, Json::Array(items)) => serializer.collect_seq(items.iter().map(Data)),
            (None, other) => other.serialize(serializer),
        }
    }
}

struct Case(usize, fn(&'static Json) -> Result<mesos_iac::Content>);

inventory::collect!(Case);

macro_rules! case {
    ($number:literal, $path:tt, $($name:ident),*) => {
        const _: () = {
            #[derive(Template)]
            #[template($path, dialect = "ansible")]
            struct Variables {
                $($name: Option<Data<'static>>),*
            }
            inventory::submit!(Case($number, |variables| {
                Variables { $($name: variables.get(stringify!($name).trim_start_matches("r#")).map(Data)),* }.render()
            }));
        };
    };
}

fn main() {
    let jobs: &BTreeMap<usize, Json> = Box::leak(Box::new(serde_json::from_reader(std::io::stdin().lock()).unwrap()));
    let mut results = BTreeMap::new();
    for Case(number, render) in inventory::iter::<Case> {
        if let Some(variables) = jobs.get(number) {
            let text = render(variables).map(|content| content.redacted().unwrap());
            results.insert(number, text.map_err(|error| error.to_string()));
        }
    }
    println!("{}", serde_json::json!(results));
}
