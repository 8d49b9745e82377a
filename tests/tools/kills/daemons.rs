//! The program that the kill tests run: `daemons ROOT EDITION`. Its cluster has sixty resources, including daemons that
//! record a digest of the files they read.

use mesos_iac::converge::{ConvergeOptions, Event, converge};
use mesos_iac::prelude::*;
use mesos_iac::state::{HostIdentity, Store, Takeover};
use mesos_iac::system::local::LocalSystem;
use mesos_iac::{Effect, Effects, HostName, ResourceId};
use serde::{Deserialize, Serialize};
use sha2::{Digest as _, Sha256};
use std::num::NonZeroUsize;
use std::path::{Path, PathBuf};
use std::process::ExitCode;
use std::str::FromStr;

/// Text that must appear only in files with restricted permissions.
pub(crate) const SECRET: &str = "open sesame";

/// Number of daemons. Each daemon has `FILES_PER_DAEMON` configuration files.
pub(crate) const DAEMON_COUNT: usize = 6;
pub(crate) const FILES_PER_DAEMON: usize = 7;

/// Version of the cluster definition. The two editions differ in the content of the even-numbered files.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(crate) enum Edition {
    First,
    Second,
}

impl FromStr for Edition {
    type Err = String;

    fn from_str(text: &str) -> std::result::Result<Self, String> {
        match text {
            "1" => Ok(Self::First),
            "2" => Ok(Self::Second),
            _ => Err(format!("invalid edition \"{text}\": expected 1 or 2")),
        }
    }
}

impl Edition {
    /// Returns this edition's content for one file of a daemon. `number` is the index of the file.
    pub(crate) fn content(self, daemon: usize, number: usize) -> String {
        let edition = if number.is_multiple_of(2) { self.label() } else { "1" };
        let secret = if number == 0 { SECRET } else { "" };
        let lines = format!("daemon {daemon}, file {number}, edition {edition}\n").repeat(20);
        format!("{secret}\n{lines}")
    }

    pub(crate) const fn label(self) -> &'static str {
        match self {
            Self::First => "1",
            Self::Second => "2",
        }
    }
}

/// Resource that keeps a simulated daemon running. The daemon reads its files when it starts, and writes their digest
/// to `/run/NAME`.
#[derive(Debug, Clone, Serialize, Deserialize, Resource)]
#[resource(kind = "kills.daemon", key = name)]
pub(crate) struct Daemon {
    name: String,
    files: Vec<AbsPath>,
}

impl Daemon {
    fn digest_path(&self) -> Result<AbsPath> {
        Ok(AbsPath::new(format!("/run/{}", self.name))?)
    }

    fn start(&self, system: &dyn System) -> Result<()> {
        let mut contents = Vec::new();
        for file in &self.files {
            contents.push(String::from_utf8_lossy(&system.read(file)?.unwrap_or_default()).into_owned());
        }
        Ok(system.write_file(
            &self.digest_path()?,
            &FileWrite::new(digest_of(contents.into_iter()).as_bytes()),
        )?)
    }
}

/// Returns the digest that a daemon writes to `/run/NAME` after reading files with these contents.
pub(crate) fn digest_of(contents: impl Iterator<Item = String>) -> String {
    let mut digest = Sha256::new();
    contents.for_each(|content| digest.update(content));
    format!("{:x?}\n", digest.finalize())
}

impl Converge for Daemon {
    fn check(&self, system: &dyn ReadSystem) -> Result<Check> {
        let mut diff = Diff::new();
        let is_running = system.entry(&self.digest_path()?)?.is_some();
        diff.compare("running", Some(is_running), Some(true));
        Ok(diff.into())
    }

    fn apply(&self, system: &dyn System, _: &Diff) -> Result<()> {
        self.start(system)
    }

    fn refresh(&self, system: &dyn System, _: RefreshAction) -> Result<Refreshed> {
        self.start(system)?;
        Ok(Refreshed::Done)
    }

    fn effects(&self) -> Effects {
        // A run that is killed while it writes `/run/NAME` can leave a temporary file next to that path. Declare the
        // path as an effect, so that the next run looks there and removes the temporary file.
        match self.digest_path() {
            Ok(path) => Effects::none().write(Effect::Path(path)),
            Err(_) => Effects::none(),
        }
    }

    fn satisfies(&self, diff: &Diff, _: RefreshAction) -> bool {
        diff.has("running")
    }
}

impl Restart for Daemon {}

/// Declaration of a [`Daemon`] resource.
struct DaemonBuilder(Daemon);

impl Declare for DaemonBuilder {
    type Out = Daemon;

    fn identity(&self) -> Result<ResourceId> {
        Ok(ResourceId::new("kills.daemon", &*self.0.name)?)
    }

    fn build(self, _: &HostView<'_>) -> Result<Daemon> {
        Ok(self.0)
    }
}

#[derive(Role, Clone)]
#[role(name = "daemons")]
struct DaemonsRole {
    edition: Edition,
}

impl Declares for DaemonsRole {
    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        for daemon in 0..DAEMON_COUNT {
            let directory = format!("/etc/daemon-{daemon}");
            cx.add(mesos_iac::prelude::directory(&*directory).mode("0755"));
            let mut files = Vec::new();
            let mut handles = Vec::new();
            for number in 0..FILES_PER_DAEMON {
                let path = format!("{directory}/{number}.conf");
                let declared = file(&*path).content(self.edition.content(daemon, number));
                // Make the first file private, to test that its temporary copies are private too.
                handles.push(cx.add(if number == 0 { declared.mode("0600") } else { declared }));
                files.push(AbsPath::new(path)?);
            }
            cx.add(symlink(
                format!("{directory}/current"),
                format!("{}.conf", self.edition.label()),
            ));
            let daemon = Daemon {
                name: format!("daemon-{daemon}"),
                files,
            };
            cx.add(DaemonBuilder(daemon).restart_on(handles));
        }
        Ok(())
    }
}

/// Returns the state directory of the simulated host at `root`.
pub(crate) fn state_directory(root: &Path) -> PathBuf {
    root.join(".state")
}

/// Returns the cluster name and host name that identify the simulated host in its stored state.
#[expect(clippy::unwrap_used, reason = "the name is valid")]
pub(crate) fn identity() -> HostIdentity {
    HostIdentity {
        cluster: "kills".to_owned(),
        host: HostName::new("victim").unwrap(),
        machine: None,
    }
}

/// Prefix of the line printed for each restart that an earlier run left pending.
pub(crate) const RECOVERED_PREFIX: &str = "recovered ";

/// Applies an edition to the simulated host at `root`. Uses a single thread, so that the system calls always occur in
/// the same order.
#[expect(
    clippy::unwrap_used,
    clippy::print_stdout,
    reason = "the test reads the output and the panics"
)]
fn main() -> ExitCode {
    let arguments: Vec<String> = std::env::args().collect();
    let (root, edition) = (Path::new(&arguments[1]), arguments[2].parse().unwrap());
    let cluster = Cluster::new("kills")
        .hosts(host("victim").addr("198.18.0.1").role(DaemonsRole { edition }))
        .build()
        .unwrap();
    let compiled = cluster.compile().unwrap();
    let catalog = &compiled.host("victim").unwrap().catalog;
    assert_eq!(catalog.entries.len(), DAEMON_COUNT * (FILES_PER_DAEMON + 3));
    let system = LocalSystem::with_root(root).unwrap();
    let mut store = Store::open(&state_directory(root), &identity(), &Takeover::default(), "the test").unwrap();
    let options = ConvergeOptions {
        workers: NonZeroUsize::MIN,
        ..ConvergeOptions::default()
    };
    let mut recovered = Vec::new();
    let summary = converge(catalog, &system, &mut store, &options, &mut |event| {
        if let Event::RefreshFinished {
            target,
            is_recovered: true,
            ..
        } = event
        {
            recovered.push(target);
        }
    });
    for target in recovered {
        println!("{RECOVERED_PREFIX}{target}");
    }
    if summary.is_success() {
        ExitCode::SUCCESS
    } else {
        ExitCode::FAILURE
    }
}
