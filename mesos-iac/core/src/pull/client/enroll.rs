//! Begins and ends the enrollment of a host.

use super::agents::install_agent;
use super::connection::{REQUEST_LIMIT, VOLATILE_SCRATCH};
use super::directory::{
    CURRENT, IDENTITY, Identity, PAUSE, PREVIOUS, PullDirectory, SETTINGS, STATE, create_directory, describe, remove,
    set_link,
};
use super::host::{Host, architecture};
use super::state::{Bundles, Outbox};
use super::tick::{Client, own_key};
use super::trust::Trust;
use super::{Result, TemporaryFailure, units};
use crate::pull::format::{
    Digest, Enrolled, Enrollment, FORMAT_WITH_APPROVALS, KeyList, ObjectKind, PrivateKey, REPORT_INTERVAL, Version,
    names,
};
use crate::pull::store::{Address, StoreError};
use crate::state::pushes::PushLog;
use crate::state::{UndoLog, UnfinishedRoles};
use crate::words::HostName;
use std::collections::BTreeMap;
use std::fs::{self, Permissions};
use std::path::{Path, PathBuf};
use std::time::Duration;

pub(super) const ENROLLMENT: ObjectKind = ObjectKind::new("enrollment", 1 << 20);

const COMMAND_LINK: &str = "/usr/local/sbin/mesos-iac-agent";

/// Directories for agents, of which the first without `noexec` is used. They lie among the pushed agents, so that the
/// rule for fapolicyd covers them. They are hidden, so that a push does not count or remove them.
const AGENT_DIRECTORIES: [&str; 4] = [
    "/var/lib/mesos-iac/agents/.pull",
    "/opt/mesos-iac/agents/.pull",
    "/usr/local/lib/mesos-iac/agents/.pull",
    "/root/.mesos-iac/agents/.pull",
];

/// Enrolls this machine, or prepares a template whose clones join at boot. A template has no key.
pub(super) fn enroll(
    host: &dyn Host,
    directory: &PullDirectory,
    mut settings: Enrollment,
    is_template: bool,
) -> Result<Option<Enrolled>> {
    settings.keep_omitted_options(directory.load(SETTINGS).as_ref());
    check_requirements(host, &settings, is_template)?;
    create_directory(&directory.path)?;
    let _lock = directory.lock()?;
    let was_enrolled = directory.path.join(SETTINGS).exists();
    let mut paths = units::paths();
    paths.extend(
        [SETTINGS, IDENTITY, STATE, CURRENT, PREVIOUS]
            .iter()
            .flat_map(|name| directory.copies(name)),
    );
    let backups: Vec<Backup> = paths.iter().map(|path| Backup::of(path)).collect();
    let result = match is_template {
        true => install_template(host, directory, &settings).map(|()| None),
        false => install(host, directory, settings).map(Some),
    };
    if result.is_ok() {
        // The link is only a convenience, and must not replace a file of the user.
        std::os::unix::fs::symlink(directory.path.join(CURRENT), COMMAND_LINK).ok();
    } else if was_enrolled {
        // The first error matters more than those of the cleanup.
        for (path, backup) in paths
            .iter()
            .zip(backups)
            .filter(|(path, backup)| Backup::of(path) != *backup)
        {
            backup.restore(path).ok();
        }
        host.systemctl(&["daemon-reload"]).ok();
    } else {
        uninstall(host, directory).ok();
    }
    result
}

fn check_requirements(host: &dyn Host, settings: &Enrollment, is_template: bool) -> Result<()> {
    if settings.format != FORMAT_WITH_APPROVALS {
        ENROLLMENT.check_format(settings.format)?;
    }
    if !(1..=REPORT_INTERVAL).contains(&settings.every.0.as_secs()) {
        return Err(format!("invalid time between ticks {}: expected 1s to 1h", settings.every).into());
    }
    if settings.drift_every.0.as_secs() == 0 {
        return Err(format!(
            "invalid time between checks for drift {}: expected at least 1s",
            settings.drift_every
        )
        .into());
    }
    let system = host.machinery().system(BTreeMap::new())?;
    // A template may be an image that has not booted.
    if !(system.has_program("systemctl")? && (is_template || Path::new("/run/systemd/system").is_dir())) {
        return Err("cannot pull without systemd; use `apply` for this host".into());
    }
    if !matches!(settings.address, Address::Directory(_)) && !system.has_program("curl")? {
        return Err("missing program `curl`, with which a host reads the store; install the package `curl`".into());
    }
    Ok(())
}

/// Reads the store with new settings, and writes nothing. Refuses settings that would harm an enrolled machine.
pub(super) fn try_settings<'h>(
    host: &'h dyn Host,
    directory: &PullDirectory,
    settings: Enrollment,
) -> Result<Client<'h>> {
    let old: Option<Enrollment> = directory.load(SETTINGS);
    let key = own_key(host, directory)?;
    if let Some(old) = old.as_ref().filter(|_| key.is_some())
        && (old.keys.cluster != settings.keys.cluster || old.host != settings.host)
    {
        let (name, cluster) = (&old.host, &old.keys.cluster);
        return Err(format!(
            "this machine already pulls as {name} of {cluster}; run `mesos-iac-agent leave` on it first"
        )
        .into());
    }
    // User data can run at every boot, also after a newer script.
    if key.is_some() && settings.pool_key.is_some() && old.as_ref().is_some_and(|old| old.floor > settings.floor) {
        return Err(
            "this machine has joined with a newer script; use that script, or run `mesos-iac-agent leave` first".into(),
        );
    }
    let key = key.filter(|key| !settings.removed_keys.contains(&key.public().row_id()));
    let mut client = Client::new(host, directory, settings, key.map_or_else(PrivateKey::generate, Ok)?)?;
    client.read_ledger()?;
    let has_other_keys = old.as_ref().is_none_or(|old| old.keys != client.settings.keys)
        && client.state.trust.keys != client.settings.keys;
    let has_other_store = has_other_keys && !client.is_known_to_store()?;
    let (state, settings) = (&mut client.state, &client.settings);
    // A join script that runs again must not bring back replaced keys or logins.
    if has_other_keys {
        let approved = state.trust.approved;
        state.trust = Trust::new(settings);
        (state.bundles.seen, state.outbox.seen) = (Version::default(), Version::default());
        if has_other_store {
            state.outbox = Outbox {
                uploaded: std::mem::take(&mut state.outbox.uploaded),
                ..Outbox::default()
            };
        } else {
            state.trust.approved = approved.max(state.trust.approved);
        }
    }
    if old.as_ref() != Some(settings) {
        (state.login, state.untested_login) = (None, None);
    }
    let has_new_pool_key = old.is_some_and(|old| old.pool_key != settings.pool_key);
    let loses_bundle = has_new_pool_key && settings.pool_key.is_some() && state.bundles.installed().is_some();
    if has_new_pool_key {
        state.bundles = Bundles::default();
    }
    (state.problem, state.rows, state.bundles.checked) = (None, None, None);
    client
        .refresh(true)
        .map_err(|error| TemporaryFailure(format!("cannot read the store from this host: {error}")))?;
    if loses_bundle && client.state.rows.as_ref().is_none_or(|rows| rows.pool.is_none()) {
        return Err(
            "the release has no bundle for the pool key of this script; run `publish`, and use the newest script"
                .into(),
        );
    }
    Ok(client)
}

fn install(host: &dyn Host, directory: &PullDirectory, settings: Enrollment) -> Result<Enrolled> {
    let old_key = own_key(host, directory)?.map(|key| key.public());
    let mut client = try_settings(host, directory, settings)?;
    let is_new = old_key != Some(client.keys.own.public());
    install_self(host, directory)?;
    let store = client.store();
    client
        .send_report(&*store, false)
        .map_err(|error| TemporaryFailure(format!("cannot store a test report: {error}")))?;
    if is_new {
        save_key(host, directory, &client.keys.own)?;
    }
    client.save()?;
    directory.save(SETTINGS, &client.settings)?;
    let key = client.keys.own.public();
    units::write(&client.settings, Some(key.row_id()))?;
    host.systemctl(&["enable", "--no-reload", units::TIMER])?;
    host.systemctl(&["daemon-reload"])?;
    host.systemctl(&["restart", units::TIMER])?;
    Ok(Enrolled {
        key,
        arch: architecture(),
    })
}

fn install_template(host: &dyn Host, directory: &PullDirectory, settings: &Enrollment) -> Result<()> {
    let pool_key = settings
        .pool_key
        .as_ref()
        .ok_or("a template needs a pool; use `enroll --pool`")?;
    PrivateKey::parse(pool_key.as_bytes())?;
    if directory.path.join(IDENTITY).exists() {
        return Err("this machine already pulls; run `mesos-iac-agent leave` before it becomes a template".into());
    }
    install_self(host, directory)?;
    directory.save(SETTINGS, settings)?;
    units::write(settings, None)?;
    host.systemctl(&["enable", units::TIMER]).map(drop)
}

fn install_self(host: &dyn Host, directory: &PullDirectory) -> Result<()> {
    let own = Path::new("/proc/self/exe");
    let content = describe("read", own, fs::read(own))?;
    let name = Digest::of(&content).to_string();
    let install_in = |place: &str| -> Result<PathBuf> {
        let path = Path::new(place).join(&name);
        create_directory(Path::new(place))?;
        install_agent(&path, &content).map(|()| path)
    };
    let [first, others @ ..] = AGENT_DIRECTORIES;
    let agent =
        install_in(first).or_else(|error| others.into_iter().find_map(|place| install_in(place).ok()).ok_or(error))?;
    host.run(&[&*agent.to_string_lossy(), "kinds"], b"", Duration::from_secs(60))
        .map_err(|error| {
            format!(
                "{error}; if fapolicyd runs on the host, allow the directory {}",
                agent.with_file_name("").display()
            )
        })?;
    [PREVIOUS, CURRENT]
        .iter()
        .try_for_each(|link| set_link(&directory.path.join(link), &agent))
}

/// Stores a new key, and drops what the machine may have inherited from its original.
fn save_key(host: &dyn Host, directory: &PullDirectory, key: &PrivateKey) -> Result<()> {
    let pushes = PushLog::of(&directory.state);
    pushes.forget_declarations();
    pushes.replace(&[])?;
    directory.remove(PAUSE)?;
    directory.save(
        IDENTITY,
        &Identity {
            key: key.expose(),
            machine: host.machine_id()?,
        },
    )
}

/// Makes the key of a member that is new or cloned. Returns whether it did.
pub(super) fn join_if_new(host: &dyn Host, directory: &PullDirectory) -> Result<bool> {
    let is_member = directory
        .load::<Enrollment>(SETTINGS)
        .is_some_and(|settings| settings.pool_key.is_some());
    let is_new = is_member && own_key(host, directory)?.is_none();
    if is_new {
        save_key(host, directory, &PrivateKey::generate()?)?;
    }
    Ok(is_new)
}

impl Client<'_> {
    /// Returns whether the store of the new settings has the key list that the host has trusted so far.
    fn is_known_to_store(&self) -> Result<bool> {
        let (keys, kind) = (&self.state.trust.keys, ObjectKind::KEY_LIST);
        let store = self
            .host
            .connect(&self.settings.address, self.settings.login.as_ref(), REQUEST_LIMIT);
        match store.get(&names::key_list(keys.number), kind) {
            Ok(signed) => {
                Ok(KeyList::peek(&signed).is_ok_and(|stored| stored.root == keys.root && stored.read == keys.read))
            }
            Err(error @ StoreError::Unavailable(_)) => {
                Err(TemporaryFailure(format!("cannot read the store from this host: {error}")).into())
            }
            Err(_) => Ok(false),
        }
    }

    /// Reports that the host leaves. In a turn, that would hide an unavailable host from the publisher.
    pub(super) fn send_farewell(&mut self) -> Result<()> {
        if self.state.bundles.is_interrupted() || !UnfinishedRoles::read(&self.directory.state).updating.is_empty() {
            return Err("an update of this host is unfinished".into());
        }
        // The report shows whether the store is usable.
        self.refresh(false).and_then(|()| self.upload_runs()).ok();
        self.send_report(&*self.store(), true)
    }
}

/// Fails if the machine pulls under another name, for example because it has received the address of a former host.
pub(super) fn check_name(directory: &PullDirectory, cluster: &str, name: &HostName) -> Result<()> {
    match directory.load::<Enrollment>(SETTINGS) {
        Some(found) if found.keys.cluster != cluster || found.host != *name => Err(format!(
            "the machine at this address pulls as {} of {}, not as {name} of {cluster}; correct the address, or run \
             `mesos-iac-agent leave` on a renamed host",
            found.host, found.keys.cluster
        )
        .into()),
        _ => Ok(()),
    }
}

/// Ends the enrollment. Returns whether the host was enrolled.
pub(super) fn leave(host: &dyn Host, directory: &PullDirectory, force: bool) -> Result<bool> {
    if !directory.path.exists() {
        return uninstall(host, directory).map(|()| false);
    }
    let _lock = directory.lock()?;
    let runs = PushLog::of(&directory.state).lock_for_pull()?;
    // A revert needs the agent of its run.
    if runs.is_none() || UndoLog::of(&directory.state).armed()?.is_some() {
        return Err(format!(
            "cannot leave: a run is in progress or awaits confirmation; {}",
            super::LOCKED_HINT
        )
        .into());
    }
    // A template or a clone has no key of its own, and must not report.
    if let Ok(mut client) = Client::open(host, directory)
        && let Err(error) = client.send_farewell()
        && !force
    {
        return Err(
            format!("cannot leave: {error}; to leave without a report, run `mesos-iac-agent leave --force`").into(),
        );
    }
    uninstall(host, directory).map(|()| true)
}

fn uninstall(host: &dyn Host, directory: &PullDirectory) -> Result<()> {
    let units = units::paths();
    if units.iter().any(|path| path.exists()) {
        // systemd need not run in a template, and need not have loaded the units.
        host.systemctl(&["stop", units::TIMER, "mesos-iac-pull.service", units::FAREWELL])
            .ok();
        units.iter().try_for_each(|path| remove(path))?;
        host.systemctl(&["daemon-reload"]).ok();
        host.systemctl(&["reset-failed", "mesos-iac-pull*"]).ok();
    }
    if fs::read_link(COMMAND_LINK).is_ok_and(|target| target.starts_with(&directory.path)) {
        remove(Path::new(COMMAND_LINK))?;
    }
    remove(&directory.path)?;
    AGENT_DIRECTORIES
        .into_iter()
        .chain([VOLATILE_SCRATCH])
        .try_for_each(|path| remove(Path::new(path)))
}

/// The content of a path before an enrollment.
#[derive(PartialEq, Eq)]
enum Backup {
    Absent,
    Link(PathBuf),
    File(Vec<u8>, Permissions),
}

impl Backup {
    fn of(path: &Path) -> Self {
        let file = || Some(Self::File(fs::read(path).ok()?, fs::metadata(path).ok()?.permissions()));
        fs::read_link(path)
            .ok()
            .map(Self::Link)
            .or_else(file)
            .unwrap_or(Self::Absent)
    }

    fn restore(self, path: &Path) -> Result<()> {
        match self {
            Self::Absent => remove(path),
            Self::Link(target) => set_link(path, &target),
            Self::File(content, permissions) => units::write_file(path, &content, permissions),
        }
    }
}
