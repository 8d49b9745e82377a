//! Turns the items of one host into declarations.

use super::SurveyedHost;
use super::declaration::{Declaration, Earlier, Link, Section, short_unit};
use super::sources::{Sources, bytes_of, crontab_key};
use crate::code::{Built, built, call};
use crate::kinds::{
    alternative, authorized_key, debconf, directory, dpkg_divert, group, group_member, hosts_entry, locale, mount,
    package, service, symlink, user,
};
use crate::model::{Add, Declare, HostView};
use crate::survey::item::{Answer, Change, Details, Item, NodeKind, Sort, State, UserState};
use crate::survey::known::{UNITS, unit_of_file};
use crate::survey::named_paths::paths_in;
use crate::survey::names::{file_name, is_at_or_below, is_listed, is_within, parent};
use crate::survey::secrets::WITHHELD_REASON;
use crate::words::ResourceId;
use crate::words::program_state::find_writer;
use std::collections::{BTreeMap, BTreeSet};

const REPOSITORIES: &str = "/etc/apt /etc/dnf /etc/pki/rpm-gpg /etc/yum.repos.d /etc/zypp /usr/share/keyrings";

/// Types of file systems that do not depend on the disks of one machine.
const PORTABLE_TYPES: &str = "ceph cifs glusterfs nfs nfs4 none tmpfs";

/// An item that the definition does not rebuild.
#[derive(Debug, Clone, PartialEq, Eq, PartialOrd, Ord)]
pub(super) struct LeftOver {
    pub(super) name: String,
    pub(super) reason: String,
}

#[derive(Default)]
pub(super) struct Draft {
    pub(super) declarations: Vec<Declaration>,
    pub(super) left_over: BTreeSet<LeftOver>,
}

pub(super) struct Drafter<'d, 'h> {
    pub(super) host: &'h SurveyedHost,
    hosts: &'h [SurveyedHost],
    view: HostView<'d>,
    pub(super) sources: &'d mut Sources<'h>,
    /// The text of each unit that a person has written, with its drop-ins.
    units: BTreeMap<String, String>,
    /// The text of the changed settings of each service.
    settings: BTreeMap<String, String>,
    topics: BTreeSet<String>,
    pub(super) draft: Draft,
}

fn detailed(host: &SurveyedHost) -> impl Iterator<Item = (&Item, &Details)> {
    host.survey
        .items
        .iter()
        .filter_map(|item| Some((item, &**item.details.as_ref()?)))
}

/// Returns the subject of a package or unit: `redis` for `redis-server`, and `php` for `php8.2-fpm`.
fn topic_of(name: &str) -> String {
    let stem = match name.split_once(['@', '.']).unwrap_or((name, "")) {
        (stem, rest) if stem.starts_with(char::is_alphabetic) && rest.starts_with(char::is_numeric) => {
            stem.trim_end_matches(char::is_numeric)
        }
        (stem, _) => stem,
    };
    stem.trim_end_matches("-server").to_owned()
}

/// Returns whether a reload puts each line of a file into force. A daemon may ignore any other setting until its restart.
fn is_reloaded_completely(path: &str) -> bool {
    path.starts_with("/etc/nftables") || is_listed("nftables.conf pg_hba.conf pg_ident.conf", file_name(path))
}

/// Returns whether a unit or a file of settings names a path, or something below it.
fn names_path(text: &str, path: &str) -> bool {
    path.starts_with('/') && paths_in(text).any(|word| is_at_or_below(path, word))
}

pub(super) fn draft_host<'h>(
    host: &'h SurveyedHost,
    hosts: &'h [SurveyedHost],
    view: HostView<'_>,
    sources: &mut Sources<'h>,
) -> Draft {
    let mut drafter = Drafter {
        host,
        hosts,
        view,
        sources,
        units: BTreeMap::new(),
        settings: BTreeMap::new(),
        topics: BTreeSet::new(),
        draft: Draft::default(),
    };
    detailed(host).for_each(|(item, details)| drafter.read_job(item, details));
    detailed(host).for_each(|(item, details)| drafter.add_item(item, details));
    for item in &host.survey.named_paths {
        item.details
            .iter()
            .for_each(|details| drafter.add_named_path(item, details));
    }
    drafter.add_locales();
    drafter.add_services();
    drafter.draft.drop_missing_dependencies();
    drafter.draft
}

impl Draft {
    /// Lists the declaration of a resource as left over. Returns whether there was one.
    pub(super) fn reject(&mut self, id: &ResourceId, reason: &str) -> bool {
        let is_dropped = self.declarations.extract_if(.., |one| one.id == *id).count() > 0;
        self.left_over.extend(is_dropped.then(|| LeftOver {
            name: id.to_string(),
            reason: reason.to_owned(),
        }));
        self.drop_missing_dependencies();
        is_dropped
    }

    /// Removes the dependencies on resources that have no declaration.
    fn drop_missing_dependencies(&mut self) {
        let packages = self
            .declarations
            .iter()
            .filter(|one| one.statement.section == Section::Packages);
        let packages: Vec<String> = packages.map(|one| one.statement.name.clone()).collect();
        let ids: Vec<_> = self.declarations.iter().map(|one| one.id.clone()).collect();
        for declaration in &mut self.declarations {
            declaration.statement.package.take_if(|name| !packages.contains(name));
            declaration.statement.tools.retain(|name| packages.contains(name));
            declaration
                .statement
                .earlier
                .retain(|earlier| ids.iter().any(|id| earlier.has_id(id)));
        }
    }
}

impl<'h> Drafter<'_, 'h> {
    /// Collects the texts of settings and units, and the topics of the host.
    fn read_job(&mut self, item: &Item, details: &Details) {
        if let State::Paths(nodes) = &details.state
            && let Some(NodeKind::File(body)) = nodes.last().map(|node| &node.kind)
        {
            let bytes = bytes_of(body).unwrap_or_default();
            for unit in &details.readers {
                let text = self.settings.entry(unit.clone()).or_default();
                text.extend([&*String::from_utf8_lossy(&bytes), "\n"]);
            }
        }
        let body = match &details.state {
            State::Paths(nodes) if is_within(UNITS, &item.name) || unit_of_file(&item.name).is_some() => {
                nodes.last().and_then(|node| {
                    if let NodeKind::File(body) = &node.kind {
                        Some(body)
                    } else {
                        None
                    }
                })
            }
            _ => None,
        };
        let text = body
            .and_then(bytes_of)
            .map(|bytes| String::from_utf8_lossy(&bytes).into_owned());
        if let Some(unit) = unit_of_file(&item.name).filter(|_| item.sort == Sort::File && item.change == Change::Added)
        {
            self.topics.insert(topic_of(&unit));
            *self.units.entry(unit).or_default() += &text.unwrap_or_default();
        } else if let Some(unit) = file_name(parent(&item.name)).strip_suffix(".d") {
            // A unit is listed before its drop-ins.
            if let Some(own) = self.units.get_mut(unit) {
                own.extend(["\n", &text.unwrap_or_default()]);
            }
        }
        let is_used = |name: &&String| {
            let mut services = self.host.survey.services.iter();
            item.name.starts_with("/etc/")
                || services.any(|service| service.is_enabled && service.package.as_ref() == Some(name))
        };
        let name = if item.sort == Sort::Package {
            Some(&item.name)
        } else {
            details.package.as_ref()
        };
        self.topics.extend(name.filter(is_used).map(|name| topic_of(name)));
    }

    fn find_topic(&self, item: &Item, details: &Details) -> String {
        let by_name = || {
            let mut words = item.name.split('/').map(topic_of);
            words.rfind(|word| self.topics.contains(word))
        };
        let by_package = || {
            details
                .package
                .as_deref()
                .map(topic_of)
                .filter(|topic| self.topics.contains(topic))
        };
        let by_reader = || details.readers.first().map(|unit| topic_of(unit));
        let topic = match item.sort {
            // Accounts come first, before a package can take one of their IDs.
            sort if sort.is_access() || sort == Sort::Group => return "accounts".to_owned(),
            _ if is_within(REPOSITORIES, &item.name) => by_package().or(Some("repositories".to_owned())),
            _ if item.name.starts_with("/etc/") => by_package().or_else(by_reader).or_else(by_name),
            _ => by_name().or_else(by_package),
        };
        topic.unwrap_or_else(|| "base".to_owned())
    }

    pub(super) fn leave(&mut self, name: &str, reason: &str) {
        let lacks_recipient = reason == WITHHELD_REASON && !self.sources.is_inline;
        self.draft.left_over.insert(LeftOver {
            name: name.to_owned(),
            reason: reason.to_owned() + if lacks_recipient { " without `--recipient`" } else { "" },
        });
    }

    /// Returns a declaration, or lists it as left over if its builder rejects it.
    pub(super) fn build<B>(&mut self, section: Section, name: &str, built: Built<B>) -> Option<Declaration>
    where
        B: Declare + Add + Clone + Send + Sync + 'static,
    {
        let declaration = Declaration::new(section, name, built, &self.view);
        // The name of an account is followed by its rank.
        let shown = name.split(' ').next().filter(|_| section == Section::Accounts);
        declaration
            .inspect_err(|error| self.leave(shown.unwrap_or(name), &error.to_string()))
            .ok()
    }

    pub(super) fn add<B>(&mut self, section: Section, name: &str, built: Built<B>)
    where
        B: Declare + Add + Clone + Send + Sync + 'static,
    {
        let declaration = self.build(section, name, built);
        self.push(declaration);
    }

    pub(super) fn push(&mut self, declaration: Option<Declaration>) {
        let is_new = |new: &Declaration| self.draft.declarations.iter().all(|old| old.id != new.id);
        let declaration = declaration.filter(is_new);
        self.draft.declarations.extend(declaration);
    }

    fn find(&self, sort: Sort, name: &str) -> Option<(&'h Item, &'h Details)> {
        detailed(self.host).find(|(item, _)| item.sort == sort && item.name == name)
    }

    fn belongs_to_left_over_user(&self, item: &Item) -> bool {
        let user = match item.sort {
            Sort::Password | Sort::Key | Sort::Crontab => item.name.split('/').next(),
            Sort::Membership => item.name.rsplit('/').next(),
            _ => None,
        };
        let found = user.and_then(|name| self.find(Sort::User, name));
        found.is_some_and(|(_, details)| matches!(details.state, State::LeftOver(_)))
    }

    fn add_item(&mut self, item: &Item, details: &Details) {
        let (name, first) = (item.name.as_str(), self.draft.declarations.len());
        match (item.sort, &details.state) {
            _ if self.belongs_to_left_over_user(item) => self.leave(name, "its user is left over"),
            (Sort::Password, State::LeftOver(reason)) => self.leave(&format!("the password of {name}"), reason),
            (_, State::LeftOver(reason)) => self.leave(find_writer(name).map_or(name, |(top, _)| top), reason),
            (Sort::Package | Sort::Hold, _) => self.add_package(name),
            (Sort::User | Sort::Password, _) => self.add_user(name),
            (_, State::Group(gid)) => self.add(Section::Accounts, "", call!(built!(group(name)), gid(*gid))),
            (Sort::Membership, _) => {
                let (group, member) = name.split_once('/').unwrap_or_default();
                self.add(
                    Section::Accounts,
                    &format!("{member} 2"),
                    built!(group_member(group, member)),
                );
            }
            (_, State::Key { line, file }) => self.add_key(name, line, file.as_deref()),
            (Sort::Crontab, _) => match self.sources.content(&crontab_key(name), &self.host.name) {
                Some(content) => {
                    let table = Built::new(crate::kinds::crontab(name), format!("mesos_iac::crontab({name:?})"));
                    self.add(Section::Settings, name, call!(table, content(content)));
                }
                None => self.leave(&format!("the crontab of {name}"), WITHHELD_REASON),
            },
            (_, State::Fields(fields)) => self.add_setting(item, fields),
            // `service` would mask the unit behind the alias.
            (_, State::MaskedAlias) => {
                let link = format!("{UNITS}/{name}");
                self.add(Section::Settings, name, built!(symlink(link.as_str(), "/dev/null")));
            }
            (Sort::Unit, _) => {}
            _ if name == "/etc/locale.gen" && !self.host.survey.locales.is_empty() => {}
            _ => self.add_paths(item, &details.state),
        }
        self.relate(first, item, details);
    }

    fn add_named_path(&mut self, item: &Item, details: &Details) {
        let first = self.draft.declarations.len();
        if let State::Paths(nodes) = &details.state {
            let declaration = nodes.first().and_then(|node| self.declare_node(node, false));
            self.push(declaration);
        }
        // A daemon needs the path, but does not read it as settings.
        self.relate(
            first,
            &Item {
                sort: Sort::Data,
                ..item.clone()
            },
            details,
        );
    }

    /// Declares the locales. PostgreSQL takes the collation of its first cluster from them.
    fn add_locales(&mut self) {
        const SETTINGS: &str = "/etc/default/locale";
        let (first, mut earlier) = (self.draft.declarations.len(), vec![Earlier::File(SETTINGS.to_owned())]);
        for (name, is_default) in &self.host.survey.locales {
            self.add(Section::Packages, "locales", built!(package("locales")));
            let own = built!(locale(name.as_str()));
            let sets_default = *is_default && self.find(Sort::File, SETTINGS).is_none();
            self.add(
                Section::Settings,
                name,
                if sets_default {
                    call!(own, system_default())
                } else {
                    own
                },
            );
            earlier.push(Earlier::Locale(name.clone()));
        }
        for (index, Declaration { statement, .. }) in self.draft.declarations.iter_mut().enumerate() {
            if index >= first {
                "locales".clone_into(&mut statement.topic);
                statement.package = (statement.section == Section::Settings).then(|| "locales".to_owned());
            } else if statement.section == Section::Packages && statement.name.starts_with("postgresql") {
                statement.earlier.clone_from(&earlier);
            }
        }
    }

    /// Returns the text of a unit that a person has written, or of its template.
    fn text_of_unit(&self, unit: &str) -> Option<&String> {
        self.units
            .get(unit)
            .or_else(|| self.units.get(&crate::model::unit_template(unit)?))
    }

    /// Gives the declarations of an item, from the index `first`, their role, their package and their services.
    fn relate(&mut self, first: usize, item: &Item, details: &Details) {
        let name = item.name.as_str();
        let (topic, services) = (self.find_topic(item, details), self.find_services(item, details));
        let last = self.draft.declarations.len();
        for (index, declaration) in self.draft.declarations.iter_mut().enumerate().skip(first) {
            let statement = &mut declaration.statement;
            (statement.topic, statement.package) = (topic.clone(), details.package.clone());
            // The directories above the item and its group trigger nothing.
            if is_at_or_below(name, &statement.name) || index + 1 == last {
                statement.services.clone_from(&services);
            }
        }
    }

    /// Returns the services that depend on an item.
    fn find_services(&self, item: &Item, details: &Details) -> BTreeMap<String, Link> {
        let mut links = BTreeMap::from_iter(details.command.clone().map(|line| (line, Link::Rerun)));
        for service in &self.host.survey.services {
            let texts = [self.text_of_unit(&service.unit), self.settings.get(&service.unit)];
            let [is_named, is_configured] = texts.map(|text| text.is_some_and(|text| names_path(text, &item.name)));
            let is_read = details.readers.contains(&service.unit);
            let is_related = texts[0].is_some() && item.name.split('/').any(|word| word == topic_of(&service.unit));
            let link = match item.sort {
                _ if (is_read || is_configured) && service.can_reload && is_reloaded_completely(&item.name) => {
                    Link::Reload
                }
                _ if is_read => Link::Restart,
                Sort::File | Sort::Link | Sort::Directory if is_named => Link::Restart,
                Sort::Data if is_named || is_related => Link::After,
                Sort::File
                    if is_related && is_at_or_below(&format!("/etc/{}", topic_of(&service.unit)), &item.name) =>
                {
                    Link::Restart
                }
                Sort::File | Sort::Link if is_configured => Link::Restart,
                Sort::Directory | Sort::Data if is_configured => Link::After,
                _ => continue,
            };
            links.insert(service.unit.clone(), link);
        }
        links
    }

    fn add_package(&mut self, name: &str) {
        let mut own = built!(package(name));
        match self
            .find(Sort::Package, name)
            .map(|(item, details)| (item.change, &details.state))
        {
            Some((Change::Removed, _)) => own = call!(own, absent()),
            Some((_, State::LeftOver(_))) => return,
            Some((
                _,
                State::Package {
                    uses_recommends,
                    data,
                    answers,
                },
            )) => {
                self.add_answers(name, answers);
                for path in data {
                    self.leave(path, &format!("it has data of {name}; restore it from a backup"));
                }
                if !uses_recommends {
                    own = call!(own, install_recommends(false));
                }
            }
            _ => {}
        }
        if self.find(Sort::Hold, name).is_some() {
            own = call!(own, held());
        }
        self.add(Section::Packages, name, own);
    }

    fn add_answers(&mut self, package: &str, answers: &[Answer]) {
        let (mut own, mut is_answered) = (built!(debconf(package)), false);
        for Answer { question, kind, value } in answers {
            let (question, value) = (question.as_str(), value.as_str());
            own = match kind.as_str() {
                "boolean" => call!(own, boolean(question, value == "true")),
                "select" => call!(own, select(question, value)),
                "string" => call!(own, string(question, value)),
                "multiselect" => {
                    let choices: Vec<&str> = value.split(", ").collect();
                    call!(own, multiselect(question, Built::new(&choices, format!("{choices:?}"))))
                }
                _ => continue,
            };
            is_answered = true;
        }
        if is_answered {
            self.add(Section::Answers, package, own);
        }
    }

    fn add_user(&mut self, name: &str) {
        let mut own = built!(user(name));
        match self
            .find(Sort::User, name)
            .map(|(item, details)| (item.change, &details.state))
        {
            Some((Change::Added, State::User(state))) => own = self.describe_user(name, own, state),
            Some((_, State::User(state))) => own = call!(own, shell(state.shell.as_str())),
            _ => {}
        }
        let hash_on = |host: &'h SurveyedHost| {
            detailed(host).find_map(|(item, details)| match &details.state {
                State::PasswordHash(hash) if item.name == name => Some((host.name.clone(), hash.clone().into_bytes())),
                _ => None,
            })
        };
        if hash_on(self.host).is_some() {
            let hashes = self.hosts.iter().filter_map(hash_on);
            let attribute = self
                .sources
                .add_attribute(&format!("{name} password hash"), name, true, hashes);
            own = call!(
                own,
                initial_password_hash(self.sources.secret(&attribute, &self.host.name))
            );
        }
        self.add(Section::Accounts, &format!("{name} 1"), own);
    }

    fn describe_user(
        &mut self,
        name: &str,
        own: Built<crate::kinds::UserBuilder>,
        state: &UserState,
    ) -> Built<crate::kinds::UserBuilder> {
        let mut own = call!(own, uid(state.uid));
        if state.expires {
            self.leave(
                &format!("the expiry of {name}"),
                "a rebuilt account never expires; add `.disabled()`",
            );
        }
        if state.uid < 1000 {
            own = call!(own, system());
        }
        // A new user gets a group with its name and, if that is free, its ID.
        if state.own_gid != Some(state.uid) {
            if let Some(gid) = state.own_gid {
                self.add(
                    Section::Accounts,
                    &format!("{name} 0"),
                    call!(built!(group(name)), gid(gid)),
                );
            }
            own = call!(own, group(state.group.as_str()));
        }
        if !state.comment.is_empty() && self.sources.find_secrets(&state.comment).is_empty() {
            own = call!(own, comment(state.comment.as_str()));
        }
        if state.home != format!("/home/{name}") {
            own = call!(own, home(state.home.as_str()));
        }
        if state.has_own_home {
            own = call!(own, create_home());
        }
        if let Some(mode) = state.home_mode {
            let home = built!(directory(state.home.as_str()));
            let home = call!(home, mode(Built::new(mode, format!("{mode:#o}"))));
            let mut declaration = self.build(Section::Accounts, &format!("{name} 1 home"), home);
            if let Some(Declaration { statement, .. }) = &mut declaration {
                statement.earlier.push(Earlier::User(name.to_owned()));
            }
            self.push(declaration);
        }
        if state.shell.is_empty() {
            own
        } else {
            call!(own, shell(state.shell.as_str()))
        }
    }

    fn add_key(&mut self, name: &str, line: &str, file: Option<&str>) {
        let (login, comment) = name.split_once('/').unwrap_or_default();
        let words = line.split(' ').filter(|word| !word.starts_with("AAAA"));
        if !self
            .sources
            .find_secrets(&words.collect::<Vec<_>>().join(" "))
            .is_empty()
        {
            return self.leave(&format!("a key of {login}"), "its options contain a secret");
        }
        let constant = self
            .sources
            .add_key(if comment.starts_with("SHA256:") { login } else { comment }, line);
        let mut key = built!(authorized_key(login, Built::new(line, constant)));
        if let Some(file) = file {
            key = call!(key, path(file));
        }
        self.add(Section::Accounts, &format!("{login} 3"), key);
    }

    fn add_setting(&mut self, item: &Item, fields: &[String]) {
        let (name, fields) = (
            item.name.as_str(),
            fields.iter().map(String::as_str).collect::<Vec<_>>(),
        );
        if !self
            .sources
            .find_secrets(&fields.join(" ").replace(',', " "))
            .is_empty()
        {
            return self.leave(name, "its options contain a secret");
        }
        match (item.sort, &fields[..]) {
            (Sort::Mount, [source, _, kind, rest @ ..])
                if is_listed(PORTABLE_TYPES, kind) || kind.starts_with("fuse") =>
            {
                let mut own = call!(call!(built!(mount(name)), source(*source)), fstype(*kind));
                let options = rest.first().copied().unwrap_or("defaults");
                if options != "defaults" {
                    own = call!(own, options(options));
                }
                if options
                    .split(',')
                    .any(|option| is_listed("noauto x-systemd.automount", option))
                {
                    own = call!(own, fstab_only());
                }
                self.add(Section::Settings, name, own);
            }
            (Sort::Mount, _) => self.leave(name, "its device belongs to this machine; declare `mount` or `swap`"),
            (Sort::HostsEntry, [address, first, aliases @ ..]) => {
                let mut own = call!(built!(hosts_entry(*first)), address(*address));
                if !aliases.is_empty() {
                    own = call!(own, aliases(Built::new(aliases.to_vec(), format!("{aliases:?}"))));
                }
                self.add(Section::Settings, name, own);
            }
            (Sort::Alternative, [target]) => self.add(Section::Settings, name, built!(alternative(name, *target))),
            (Sort::Alternative, [target, link]) => self.add(
                Section::Settings,
                name,
                call!(built!(alternative(name, *target)), link(*link)),
            ),
            (Sort::Diversion, [to]) => self.add(Section::Settings, name, call!(built!(dpkg_divert(name)), to(*to))),
            _ => self.leave(name, "no kind declares it"),
        }
    }

    /// Returns the packages that were added to all hosts with a unit, so that these hosts can share its declaration.
    fn find_shared_packages(&self, unit: &str) -> Vec<String> {
        let added = |host| {
            let items = detailed(host).map(|(item, _)| item);
            items
                .filter(|item| item.sort == Sort::Package && item.change == Change::Added)
                .map(|item| &item.name)
        };
        let names_of_unit = [Some(unit.to_owned()), crate::model::unit_template(unit)];
        let defines_unit = |item: &Item| unit_of_file(&item.name).is_some_and(|own| names_of_unit.contains(&Some(own)));
        let mut names: Vec<String> = added(self.host).cloned().collect();
        for host in self
            .hosts
            .iter()
            .filter(|host| detailed(host).any(|(item, _)| defines_unit(item)))
        {
            names.retain(|name| added(host).any(|other| other == name));
        }
        names
    }

    fn add_services(&mut self) {
        let active = &self.host.survey.services;
        let is_imported = |service: &&crate::survey::item::ActiveService| {
            let is_added = service
                .package
                .as_ref()
                .is_some_and(|name| self.find(Sort::Package, name).is_some());
            self.text_of_unit(&service.unit).is_some()
                || is_added
                    && service.is_enabled
                    && matches!(service.unit.rsplit('.').next(), Some("service" | "timer"))
        };
        let mut units: BTreeMap<&str, Option<&String>> = BTreeMap::new();
        units.extend(
            active
                .iter()
                .filter(is_imported)
                .map(|service| (service.unit.as_str(), service.package.as_ref())),
        );
        let changed =
            detailed(self.host).filter(|(item, details)| item.sort == Sort::Unit && details.state == State::Plain);
        units.extend(changed.map(|(item, details)| (item.name.as_str(), details.package.as_ref())));
        for (unit, package) in units {
            let (own, running) = (
                built!(service(short_unit(unit))),
                active.iter().find(|service| service.unit == unit),
            );
            let own = match self.find(Sort::Unit, unit).map(|(item, _)| item.change) {
                Some(Change::Masked) => call!(own, masked()),
                Some(Change::Disabled) => call!(own, disabled()),
                change if change.is_some() || running.is_some_and(|service| service.is_enabled) => {
                    call!(own, enabled())
                }
                _ => own,
            };
            let is_masked = self
                .find(Sort::Unit, unit)
                .is_some_and(|(item, _)| item.change == Change::Masked);
            let own = if running.is_some_and(|service| !service.is_stopped && !service.starts_on_demand) && !is_masked {
                call!(own, running())
            } else {
                own
            };
            let mut topics = package.map(|name| topic_of(name)).into_iter().chain([topic_of(unit)]);
            let topic = topics
                .find(|topic| self.topics.contains(topic))
                .unwrap_or_else(|| "base".to_owned());
            let mut declaration = self.build(Section::Services, unit, own);
            if let Some(Declaration { statement, .. }) = &mut declaration {
                (statement.topic, statement.package) = (topic, package.cloned());
                if self.text_of_unit(unit).is_some() && short_unit(unit) != unit {
                    statement.tools = self.find_shared_packages(unit);
                }
                let lines = self.text_of_unit(unit).into_iter().flat_map(|text| text.lines());
                let user = lines.filter_map(|line| line.trim().strip_prefix("User=")).next_back();
                statement.earlier.extend(
                    user.filter(|name| self.find(Sort::User, name).is_some())
                        .map(|name| Earlier::User(name.to_owned())),
                );
            }
            self.push(declaration);
        }
    }
}
