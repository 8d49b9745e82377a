//! The request of a survey, and its result. Reports of hosts that pull contain a result, so these types only gain fields.

use crate::model::IgnoreRule;
use crate::model::define::ignore::Subject;
use serde::{Deserialize, Serialize};
use std::collections::{BTreeMap, BTreeSet};

#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(crate) struct SurveyRequest {
    /// Also returns the items that packages, runs and the installation explain.
    pub(crate) lists_all: bool,
    pub(crate) contents: Contents,
    /// A fresh host to subtract.
    pub(crate) fresh: Option<FreshHost>,
    pub(crate) limit_seconds: u64,
}

/// The content that may leave the host.
#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Contents {
    #[default]
    Nothing,
    /// The content of the items that match these patterns, without secrets.
    Selected(Vec<String>),
    WithoutSecrets,
    WithSecrets,
}

/// Everything on a host that only the packages have changed since its installation.
#[derive(Debug, Clone, Default, Serialize, Deserialize)]
pub(crate) struct FreshHost {
    pub(crate) paths: BTreeMap<String, PathState>,
    /// Links in `/etc` that the added packages have made.
    pub(crate) links: BTreeSet<String>,
    /// Packages of the image.
    pub(crate) packages: BTreeSet<String>,
    pub(crate) users: BTreeSet<String>,
    pub(crate) groups: BTreeSet<String>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct PathState {
    pub(crate) permissions: Permissions,
    /// The digest of a file, or the target of a link. Empty for a package's file outside of `/etc`.
    pub(crate) content: String,
}

#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord, Serialize, Deserialize)]
pub(crate) struct Permissions {
    pub(crate) owner: String,
    pub(crate) group: String,
    pub(crate) mode: u32,
}

#[derive(Debug, Clone, Default, PartialEq, Eq, Serialize, Deserialize)]
#[serde(default)]
pub(crate) struct Survey {
    pub(crate) items: Vec<Item>,
    /// Other file systems.
    pub(crate) not_examined: Vec<String>,
    /// Limits and errors that may hide items.
    pub(crate) gaps: Vec<String>,
    /// End of the installation, in seconds since 1970.
    pub(crate) installed: u64,
    /// Reasons why times may mislead on this host.
    pub(crate) doubts: Vec<String>,
    /// The rules that have matched.
    pub(crate) used_rules: BTreeSet<IgnoreRule>,
    /// The packages that a fresh host needs, to resemble this one.
    pub(crate) manual_packages: Vec<String>,
    /// Services that run, or can start by themselves. Only a request for content gets them.
    pub(crate) services: Vec<ActiveService>,
    /// Directories and logs that the imported files name, without their content. Only an import gets them.
    pub(crate) named_paths: Vec<Item>,
    /// The generated locales, each with whether it is the default. Only an import gets them.
    pub(crate) locales: Vec<(String, bool)>,
}

impl Survey {
    /// Returns the items that have no explanation.
    #[cfg(feature = "controller")]
    pub(crate) fn reported(&self) -> impl Iterator<Item = &Item> {
        self.items.iter().filter(|item| item.explanation.is_none())
    }
}

/// The sorts of items, in the order of reports.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Sort {
    User,
    Password,
    Key,
    Sudo,
    Membership,
    Group,
    Crontab,
    Unit,
    Package,
    Hold,
    File,
    Link,
    Directory,
    Data,
    Mount,
    HostsEntry,
    Alternative,
    Diversion,
}

impl Sort {
    #[cfg(feature = "controller")]
    pub(crate) const ALL: [Self; 18] = [
        Self::User,
        Self::Password,
        Self::Key,
        Self::Sudo,
        Self::Membership,
        Self::Group,
        Self::Crontab,
        Self::Unit,
        Self::Package,
        Self::Hold,
        Self::File,
        Self::Link,
        Self::Directory,
        Self::Data,
        Self::Mount,
        Self::HostsEntry,
        Self::Alternative,
        Self::Diversion,
    ];

    pub(crate) fn is_access(self) -> bool {
        self <= Self::Membership
    }

    pub(super) const fn subject(self) -> Subject {
        match self {
            Self::User | Self::Password => Subject::User,
            Self::Key => Subject::Key,
            Self::Membership => Subject::Membership,
            Self::Group => Subject::Group,
            Self::Crontab => Subject::Crontab,
            Self::Unit => Subject::Unit,
            Self::Package | Self::Hold => Subject::Package,
            Self::Sudo | Self::File | Self::Link | Self::Directory | Self::Data | Self::Diversion => Subject::Path,
            Self::Mount => Subject::Mount,
            Self::HostsEntry => Subject::HostsEntry,
            Self::Alternative => Subject::Alternative,
        }
    }
}

#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Change {
    Added,
    Edited,
    /// Another mode, owner or group.
    Permissions,
    Removed,
    Enabled,
    Disabled,
    Masked,
    /// A resource manages some lines or the permissions, but the rest has changed too.
    PartlyManaged,
}

/// The reason why a report omits an item.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub(crate) enum Explanation {
    Ignored(IgnoreRule),
    Installation,
    /// The lab has set up the host that way.
    Lab,
    Packages,
    Run,
    Orphan,
    FreshHost,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Item {
    pub(crate) sort: Sort,
    pub(crate) name: String,
    pub(crate) change: Change,
    /// The source of the finding, or a fact that identifies the item. It has no content of a file.
    pub(crate) evidence: String,
    pub(crate) is_certain: bool,
    pub(crate) explanation: Option<Explanation>,
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub(crate) details: Option<Box<Details>>,
}

impl Item {
    pub(super) fn new(sort: Sort, name: impl Into<String>, change: Change, evidence: impl Into<String>) -> Self {
        Self {
            sort,
            name: name.into(),
            change,
            evidence: evidence.into(),
            is_certain: true,
            explanation: None,
            details: None,
        }
    }

    pub(super) fn likely(self) -> Self {
        Self {
            is_certain: false,
            ..self
        }
    }

    pub(super) fn explained(self, explanation: Option<Explanation>) -> Self {
        Self { explanation, ..self }
    }

    /// Returns whether an import declares the item. A rebuilt host needs the access that came with the installation too.
    pub(crate) fn is_imported(&self) -> bool {
        match self.explanation {
            None => true,
            Some(Explanation::Installation) => self.sort.is_access(),
            Some(_) => false,
        }
    }
}

/// Everything that is needed to declare an item.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Details {
    pub(crate) state: State,
    /// The added package that must be installed first.
    pub(crate) package: Option<String>,
    /// Services that read the item.
    pub(crate) readers: Vec<String>,
    /// The command line that must run after a change of the item.
    pub(crate) command: Option<String>,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum State {
    /// The name and the change say everything.
    Plain,
    /// The item cannot be declared, for this reason.
    LeftOver(String),
    User(UserState),
    Group(u32),
    PasswordHash(String),
    Key {
        line: String,
        /// The file, unless it is `~/.ssh/authorized_keys`.
        file: Option<String>,
    },
    Crontab(Body),
    /// The masked name is an alias, and its unit is not masked.
    MaskedAlias,
    Package {
        uses_recommends: bool,
        /// Directories with the data of its daemons.
        data: Vec<String>,
        answers: Vec<Answer>,
    },
    /// The new directories above the path, the path, and the entries below it.
    Paths(Vec<Node>),
    /// The fields of a line.
    Fields(Vec<String>),
}

/// An answer to a question of debconf.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Answer {
    pub(crate) question: String,
    /// The type of the question, such as `select`.
    pub(crate) kind: String,
    pub(crate) value: String,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct UserState {
    pub(crate) uid: u32,
    pub(crate) group: String,
    /// The ID of a group that belongs to this user.
    pub(crate) own_gid: Option<u32>,
    pub(crate) comment: String,
    pub(crate) home: String,
    pub(crate) has_own_home: bool,
    /// True if the account has a date of expiry.
    pub(crate) expires: bool,
    /// The mode of that home, unless a new home gets it too.
    pub(crate) home_mode: Option<u32>,
    pub(crate) shell: String,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) struct Node {
    pub(crate) path: String,
    pub(crate) permissions: Permissions,
    pub(crate) kind: NodeKind,
    /// True if the entry has capabilities or an ACL.
    pub(crate) has_extra_rights: bool,
    /// True if a fresh host may have a link where this one has a file, or the other way round.
    pub(crate) replaces_entry: bool,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum NodeKind {
    Directory,
    /// The directory `.git`.
    Repository,
    Link(String),
    File(Body),
}

/// The content of a file. Bytes are in Base64.
#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
pub(crate) enum Body {
    /// A package or a daemon provides the content.
    Packaged,
    Public(String),
    /// Text that contains recognized secrets.
    WithSecrets(String),
    Secret(String),
    /// The content is secret, and stays on the host.
    Withheld,
}

#[derive(Debug, Clone, PartialEq, Eq, Serialize, Deserialize)]
#[expect(clippy::struct_excessive_bools, reason = "the fields are independent")]
pub(crate) struct ActiveService {
    pub(crate) unit: String,
    /// The added package that brings the unit.
    pub(crate) package: Option<String>,
    pub(crate) is_enabled: bool,
    pub(crate) can_reload: bool,
    /// True if only a socket starts the service.
    #[serde(default)]
    pub(crate) starts_on_demand: bool,
    #[serde(default)]
    pub(crate) is_stopped: bool,
}
