//! A resource of an imported host, as a builder and as source code.

use crate::code::Built;
use crate::kinds::{File, Locale, Package, User, command, service};
use crate::model::{Add, Cx, Declare, Dependencies, Dependency, HostView, Kind as _, Result, resource};
use crate::survey::names::is_within;
use crate::words::ResourceId;
use std::collections::BTreeMap;
use std::sync::Arc;

/// Paths whose changes take effect by themselves.
const READ_ON_USE: &str = "/etc/apt /etc/cron.d /etc/cron.daily /etc/cron.hourly /etc/cron.monthly /etc/cron.weekly /etc/crontab \
    /etc/dnf /etc/logrotate.conf /etc/logrotate.d /etc/sudoers /etc/sudoers.d /etc/yum.repos.d /usr/share/keyrings";

/// The way in which a service depends on a resource.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Link {
    After,
    Reload,
    Restart,
    /// A command instead of a service depends on the resource.
    Rerun,
}

impl Link {
    pub(super) const fn method(self) -> &'static str {
        match self {
            Self::After => "after",
            Self::Reload => "reload_on",
            Self::Restart => "restart_on",
            Self::Rerun => "rerun_on",
        }
    }
}

/// A resource that another one must follow.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Earlier {
    User(String),
    File(String),
    Locale(String),
}

impl Earlier {
    pub(super) fn has_id(&self, id: &ResourceId) -> bool {
        let (kind, key) = match self {
            Self::User(name) => (User::KIND, name),
            Self::File(path) => (File::KIND, path),
            Self::Locale(name) => (Locale::KIND, name),
        };
        id.kind.as_str() == kind && id.key == *key
    }

    pub(super) fn to_code(&self) -> String {
        match self {
            Self::User(name) => format!("resource::<User>({name:?})"),
            Self::File(path) => format!("resource::<File>({path:?})"),
            Self::Locale(name) => format!("resource::<mesos_iac::Locale>({name:?})"),
        }
    }

    fn to_dependency(&self) -> Vec<Dependency> {
        let mut list = Vec::new();
        match self {
            Self::User(name) => Dependencies::add_to(resource::<User>(name), &mut list),
            Self::File(path) => Dependencies::add_to(resource::<File>(path), &mut list),
            Self::Locale(name) => Dependencies::add_to(resource::<Locale>(name), &mut list),
        }
        list
    }
}

/// The place of a declaration in its role.
#[derive(Debug, Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Section {
    Answers,
    Packages,
    Accounts,
    Files,
    Settings,
    Services,
}

/// The part of a declaration that decides whether hosts share it.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct Statement {
    pub(super) section: Section,
    /// The name of the package or unit, or the text by which the section is sorted.
    pub(super) name: String,
    pub(super) code: String,
    /// The package that must come first.
    pub(super) package: Option<String>,
    /// Further packages that must come first. A unit that a person has written may need any of them.
    pub(super) tools: Vec<String>,
    /// Other resources that must come first.
    pub(super) earlier: Vec<Earlier>,
    /// The units and command lines that depend on the resource.
    pub(super) services: BTreeMap<String, Link>,
    /// The subject of the role, such as `nginx`.
    pub(super) topic: String,
}

impl Statement {
    /// Returns whether the statement writes a file that a running program may keep using in its old version.
    pub(super) fn restarts_nothing(&self) -> bool {
        let has_content = self.section == Section::Files && self.code.contains(").content(");
        has_content && !is_within(READ_ON_USE, &self.name) && self.services.values().all(|link| *link == Link::After)
    }

    /// Returns whether the statement takes an ID that the account of a package could take too.
    pub(super) fn reserves_id(&self) -> bool {
        let gid = self
            .code
            .rsplit_once(").gid(")
            .and_then(|(_, rest)| rest.trim_end_matches(')').parse::<u32>().ok());
        self.section == Section::Accounts && (self.code.contains(").system()") || gid.is_some_and(|gid| gid < 1000))
    }
}

type Adder = Arc<dyn Fn(&mut Cx<'_>, &Statement) + Send + Sync>;

#[derive(Clone)]
pub(super) struct Declaration {
    pub(super) statement: Statement,
    pub(super) id: ResourceId,
    add: Adder,
}

impl Declaration {
    /// # Errors
    /// The builder rejects its arguments.
    pub(super) fn new<B>(section: Section, name: &str, built: Built<B>, host: &HostView<'_>) -> Result<Self>
    where
        B: Declare + Add + Clone + Send + Sync + 'static,
    {
        let Built { value, code } = built;
        crate::model::Resource::behavior(&Declare::build(value.clone(), host)?).validate()?;
        Ok(Self {
            statement: Statement {
                section,
                name: name.to_owned(),
                code: code.on_one_line(),
                package: None,
                tools: Vec::new(),
                earlier: Vec::new(),
                services: BTreeMap::new(),
                topic: String::new(),
            },
            id: Declare::identity(&value)?,
            add: Arc::new(move |cx, statement| {
                let package = statement.package.as_deref().map(resource::<Package>);
                let tools: Vec<_> = statement.tools.iter().map(resource::<Package>).collect();
                let earlier: Vec<_> = statement.earlier.iter().map(Earlier::to_dependency).collect();
                let own = cx.add(value.clone().after(package).after(tools).after(earlier));
                for (name, link) in &statement.services {
                    let unit = service(short_unit(name));
                    match link {
                        Link::After => drop(cx.add(unit.after(own))),
                        Link::Reload => drop(cx.add(unit.reload_on(own))),
                        Link::Restart => drop(cx.add(unit.restart_on(own))),
                        Link::Rerun => drop(
                            cx.add(
                                command(name.split(' ').collect::<Vec<_>>())
                                    .refresh_only()
                                    .rerun_on(own),
                            ),
                        ),
                    }
                }
            }),
        })
    }

    pub(super) fn add_to(&self, cx: &mut Cx<'_>) {
        (self.add)(cx, &self.statement);
    }
}

/// Returns the name of a unit as people write it.
pub(super) fn short_unit(unit: &str) -> &str {
    let short = unit.strip_suffix(".service");
    short
        .filter(|short| crate::model::full_unit_name(short) == unit)
        .unwrap_or(unit)
}
