//! A program with a custom kind beside its definition. No string that begins with `literal-` may reach a host.

use mesos_iac::kinds::support::{read_text, set_line};
use mesos_iac::lint::{Level, Lint};
use mesos_iac::prelude::*;
use serde::{Deserialize, Serialize};

/// Writes the word `marked` to a file.
#[derive(Debug, Clone, Serialize, Deserialize, Resource, Builder)]
#[resource(kind = "site.mark", key = path)]
#[builder(mark)]
struct Mark {
    #[param(argument)]
    path: String,
}

impl Converge for Mark {
    fn check(&self, system: &dyn ReadSystem) -> Result<Check> {
        Ok(Diff::of("text", read_text(system, &self.path)?.as_deref(), "marked\n").into())
    }

    fn apply(&self, system: &dyn System, _: &Diff) -> Result<()> {
        set_line(system, &self.path, &|_| true, Some("marked"))
    }
}

#[derive(Attributes)]
#[attributes(prefix = "own")]
struct Settings {
    #[attr(default = "literal-of-a-default")]
    word: String,
}

#[derive(Template)]
#[template(source = "literal-template {{ word }}")]
struct Page {
    word: String,
}

#[derive(Role, Clone)]
#[role(name = "marked")]
#[resource(mark("/srv/mark"))]
struct Marked;

#[derive(Role, Clone)]
#[role(name = "other")]
struct Other;

impl Declares for Other {
    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        let word = cx.get(Settings::WORD)?;
        cx.add(file("/srv/literal-of-a-role").content(Page { word }));
        Ok(())
    }
}

static UNUSED: Lint = Lint {
    name: "unused",
    level: Level::Warning,
    summary: "literal-of-a-lint",
    page: "",
};

mesos_iac::lint_rule!([&UNUSED]);

fn main() -> std::process::ExitCode {
    mesos_iac::main(|| {
        let other = host("lab-0-1").role(Other).set(Settings::WORD, "literal-of-main");
        Cluster::new("own")
            .hosts(host("lab-0-0").role(Marked).and(other))
            .build()
    })
}
