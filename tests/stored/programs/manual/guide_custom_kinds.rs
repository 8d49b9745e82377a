//! docs/guide/custom-kinds.md

mod line_17 {
use mesos_iac::kinds::support::{read_text, set_line};
use mesos_iac::prelude::*;
use serde::{Deserialize, Serialize};

/// Ensures that `/etc/hosts` contains a name with this address.
#[derive(Debug, Clone, Serialize, Deserialize, Resource, Builder)]
#[resource(kind = "site.hosts-entry", key = name)]
#[builder(site_host)]
struct SiteHost {
    #[param(argument)]
    name: String,
    #[param(argument)]
    address: std::net::IpAddr,
}

impl Converge for SiteHost {
    fn check(&self, system: &dyn ReadSystem) -> Result<Check> {
        let text = read_text(system, "/etc/hosts")?.unwrap_or_default();
        let current = text.lines().find(|line| line.split_whitespace().nth(1) == Some(&self.name));
        Ok(Diff::of("line", current, &format!("{} {}", self.address, self.name)).into())
    }

    fn apply(&self, system: &dyn System, _: &Diff) -> Result<()> {
        let is_own = |line: &str| line.split_whitespace().nth(1) == Some(&self.name);
        set_line(system, "/etc/hosts", &is_own, Some(&format!("{} {}", self.address, self.name)))
    }

    /// Orders the entry after a `file("/etc/hosts")` of another role, and lets `apply --confirm` restore the file.
    fn effects(&self) -> Effects {
        Effects::editing("/etc/hosts", &self.name)
    }
}

#[derive(Role, Clone)]
#[role(name = "names")]
#[resource(site_host("db", [10, 0, 0, 9]))]
struct Names;

fn entry_is_added_once() -> Result<()> {
    let compiled = Cluster::new("lab").hosts(host("web").role(Names)).build()?.compile()?;
    let mut host = mesos_iac::testing::FakeHost::converged(&compiled.hosts[0]);
    assert_eq!(host.system().text("/etc/hosts").unwrap(), "10.0.0.9 db\n");
    host.converge(&compiled.hosts[0]);
    assert!(host.changed().is_empty());
    Ok(())
}
}

mod line_89 {
use mesos_iac::kinds::support::{exists, run};
use mesos_iac::prelude::*;
#[derive(Debug, Clone, serde::Serialize, serde::Deserialize, Resource)]
#[resource(kind = "site.pipe", key = path)]
struct Pipe { path: AbsPath, present: bool }
impl Converge for Pipe {
    fn check(&self, system: &dyn ReadSystem) -> Result<Check> {
        let mut diff = Diff::new();
        match (exists(system, &self.path)?, self.present) {
            (false, true) => diff.push("exists", Shown::Absent, true),
            (true, false) => diff.push("exists", true, Shown::Absent),
            _ => {}
        }
        Ok(diff.into())
    }

    fn apply(&self, system: &dyn System, _: &Diff) -> Result<()> {
        run(system, &[if self.present { "mkfifo" } else { "rm" }, self.path.as_str()])
    }

    fn inverse(&self) -> Option<Box<dyn Resource>> {
        self.present.then(|| Box::new(Self { present: false, ..self.clone() }) as _)
    }

    /// Pruning ignores a resource that writes nothing.
    fn effects(&self) -> Effects {
        Effects::none().write(Effect::Path(self.path.clone())).removing(!self.present)
    }
}
fn main() {}
}

mod line_162 {
use third_party_exporters as _; // the crate with the kinds

fn main() -> std::process::ExitCode {
    mesos_iac::agent_main()
}
}

mod line_183 {
use mesos_iac::lint::{Level, Lint, LintCx};

pub static LONG_MOTD: Lint = Lint {
    name: "long-motd",
    level: Level::Warning,
    summary: "the message of the day does not fit on a screen",
    page: "Keep `/etc/motd` under 24 lines.",
};

fn motd(cx: &LintCx<'_>) {
    for host in cx.hosts() {
        if let Some(file) = host.file("/etc/motd")
            && file.text.lines().count() > 24
        {
            cx.report(LONG_MOTD.finding("more than 24 lines").on(host.name()).of(file.id));
        }
    }
}

mesos_iac::lint_rule!(motd => [&LONG_MOTD]);
}
