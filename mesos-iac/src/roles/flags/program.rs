use super::rules::{self, Rules};
use super::{Facts, table};
use crate::roles::Version;

/// Program whose flags mesos-iac can validate: [`Master`], [`Agent`], [`Marathon`] or [`Chronos`].
pub trait Program: private::Sealed + 'static {
    /// Flag table and validation rules of the program.
    #[doc(hidden)]
    const KNOWN: &'static Known;
}

mod private {
    pub trait Sealed {}
}

/// Command-line syntax of a program.
#[derive(Debug, Clone, Copy, PartialEq, Eq)]
pub(super) enum Dialect {
    /// Syntax of Mesos: `--name=value`, `--name` and `--no-name`. Most flags also accept `--name=file://PATH`, which
    /// reads the value from a file.
    Mesos,
    /// Syntax of Scallop, the command-line library of Marathon and Chronos: `--name value` and `--name`. Some switches
    /// have a separate flag that turns them off.
    Scallop,
}

/// Flag table and validation rules of a program.
#[derive(Debug)]
pub struct Known {
    pub(super) name: &'static str,
    pub(super) product: &'static str,
    pub(super) dialect: Dialect,
    /// Prefix of the environment variables that set flags, such as `MESOS_`. `None` if the program reads no flags from
    /// its environment.
    pub(super) prefix: Option<&'static str>,
    pub(super) flags: &'static [&'static Facts],
    /// Versions that the flag table covers, in ascending order. The table was built from their source code.
    pub(super) versions: &'static [Version],
    pub(super) rules: Rules,
}

impl Known {
    pub(super) fn flags(&self) -> impl Iterator<Item = &'static Facts> {
        self.flags.iter().copied()
    }
}

macro_rules! program {
    ($(#[$doc:meta])* $name:ident = $known:expr) => {
        $(#[$doc])*
        #[derive(Debug, Clone, Copy, PartialEq, Eq)]
        pub enum $name {}

        impl private::Sealed for $name {}

        impl Program for $name {
            const KNOWN: &'static Known = &$known;
        }
    };
}

program! {
    /// Marker type for the flags of `mesos-master`.
    Master = Known {
        name: "mesos-master",
        product: "Mesos",
        dialect: Dialect::Mesos,
        prefix: Some("MESOS_"),
        flags: table::master::ALL,
        versions: &MESOS_VERSIONS,
        rules: rules::MASTER_RULES,
    }
}

program! {
    /// Marker type for the flags of `mesos-agent`, which was called `mesos-slave` before 1.0.
    Agent = Known {
        name: "mesos-agent",
        product: "Mesos",
        dialect: Dialect::Mesos,
        prefix: Some("MESOS_"),
        flags: table::agent::ALL,
        versions: &MESOS_VERSIONS,
        rules: rules::AGENT_RULES,
    }
}

program! {
    /// Marker type for the flags of Marathon.
    Marathon = Known {
        name: "marathon",
        product: "Marathon",
        dialect: Dialect::Scallop,
        prefix: Some("MARATHON_"),
        flags: table::marathon::ALL,
        versions: &MARATHON_VERSIONS,
        rules: rules::MARATHON_RULES,
    }
}

program! {
    /// Marker type for the flags of Chronos.
    Chronos = Known {
        name: "chronos",
        product: "Chronos",
        dialect: Dialect::Scallop,
        prefix: None,
        flags: table::chronos::ALL,
        versions: &CHRONOS_VERSIONS,
        rules: rules::CHRONOS_RULES,
    }
}

const fn v(major: u16, minor: u16, patch: u16) -> Version {
    Version::new(major, minor, patch)
}

/// Releases of Mesos since 0.19.0. The unreleased main branch counts as 1.12.0.
#[rustfmt::skip]
const MESOS_VERSIONS: [Version; 65] = [
    v(0, 19, 0), v(0, 19, 1), v(0, 20, 0), v(0, 20, 1), v(0, 21, 0), v(0, 21, 1), v(0, 21, 2), v(0, 22, 0), v(0, 22, 1),
    v(0, 22, 2), v(0, 23, 0), v(0, 23, 1), v(0, 24, 0), v(0, 24, 1), v(0, 24, 2), v(0, 25, 0), v(0, 25, 1), v(0, 26, 0),
    v(0, 26, 1), v(0, 26, 2), v(0, 27, 0), v(0, 27, 1), v(0, 27, 2), v(0, 27, 3), v(0, 28, 0), v(0, 28, 1), v(0, 28, 2),
    v(0, 28, 3), v(1, 0, 0), v(1, 0, 1), v(1, 0, 2), v(1, 0, 3), v(1, 0, 4), v(1, 1, 0), v(1, 1, 1), v(1, 1, 2), v(1, 1, 3),
    v(1, 2, 0), v(1, 2, 1), v(1, 2, 2), v(1, 2, 3), v(1, 3, 0), v(1, 3, 1), v(1, 3, 2), v(1, 4, 0), v(1, 4, 1), v(1, 4, 2),
    v(1, 4, 3), v(1, 5, 0), v(1, 5, 1), v(1, 5, 2), v(1, 5, 3), v(1, 6, 0), v(1, 6, 1), v(1, 6, 2), v(1, 7, 0), v(1, 7, 1),
    v(1, 7, 2), v(1, 7, 3), v(1, 8, 0), v(1, 8, 1), v(1, 9, 0), v(1, 10, 0), v(1, 11, 0), v(1, 12, 0),
];

/// Marathon versions that the flag table is based on. 1.12.0 is not a release: it denotes the last commit in Marathon's
/// repository.
const MARATHON_VERSIONS: [Version; 8] = [
    v(0, 8, 2),
    v(0, 15, 3),
    v(1, 1, 7),
    v(1, 4, 13),
    v(1, 5, 15),
    v(1, 8, 244),
    v(1, 10, 26),
    v(1, 12, 0),
];

/// Chronos version that the flag table is based on. 3.1.0 is not a release: it denotes the last commit in the Chronos
/// repository, which is newer than all releases.
const CHRONOS_VERSIONS: [Version; 1] = [v(3, 1, 0)];
