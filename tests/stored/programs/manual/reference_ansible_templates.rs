//! docs/reference/ansible-templates.md

mod line_65 {
fn main() {
use mesos_iac::prelude::*;

fn percent_of(share: u64, whole: u64) -> Result<u64> {
    Ok(whole * share / 100)
}

#[derive(Template)]
#[template(source = "{{ 25 | percent_of(memory) }}", filters(percent_of))]
struct Cache {
    memory: u64,
}

assert_eq!(Cache { memory: 8000 }.render().unwrap().redacted().unwrap(), "2000");
}
}
