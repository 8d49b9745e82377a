//! The four checks. Each compares a claim of mesos-iac with the state of a host.

use super::HostState;
use super::definition::{DRAIN_FILE, DeclaredResource, TRIPWIRE};
use super::project::CANARY;
use super::reports::{Forecast, Records, Results};
use base64::Engine as _;
use std::collections::BTreeSet;

const APP: &str = "service[app]";

#[derive(Debug)]
pub(super) struct Fault {
    /// The number of the check, and the rule that is broken.
    pub(super) rule: &'static str,
    pub(super) details: String,
}

pub(super) type Verdict = Result<(), Fault>;

/// Fails if there are offenders.
pub(super) fn forbid<T: std::fmt::Debug>(
    rule: &'static str,
    place: &str,
    offenders: impl IntoIterator<Item = T>,
) -> Verdict {
    let offenders = Vec::from_iter(offenders);
    match offenders.is_empty() {
        true => Ok(()),
        false => Err(Fault {
            rule,
            details: format!("{place}: {offenders:?}"),
        }),
    }
}

pub(super) fn has_no_secret(place: &str, text: &str) -> Verdict {
    // The form in base64 depends on the offset of the secret in the encoded text.
    let encoded = (0..3).map(|offset| base64::engine::general_purpose::STANDARD.encode(&CANARY[offset..][..12]));
    let found = encoded.chain([CANARY.to_owned()]).find_map(|form| text.find(&form));
    let context = found.map(|at| String::from_utf8_lossy(&text.as_bytes()[at.saturating_sub(240)..at + CANARY.len()]));
    forbid("2: no output has a secret", place, context)
}

/// Returns the name in [`HostState::objects`] of the object that a resource manages.
fn object_of(id: &str) -> String {
    let key = id.split_once('[').map_or("", |(_, key)| key.trim_end_matches(']'));
    match key.starts_with('/') {
        true => key.split([':', ' ']).next().unwrap().replace("/srv/link", "/srv/slot"),
        false => id.replace(".service]", "]"),
    }
}

/// Returns whether a change of a resource can explain a change of an object.
fn explains(id: &str, object: &str) -> bool {
    let own = object_of(id);
    // A run creates the missing directories above a path. The suffix covers public keys.
    object.strip_prefix(&own).is_some_and(|rest| rest.is_empty() || rest.starts_with(['/', '.']))
        || own.starts_with(&format!("{object}/"))
        // A user comes and goes with its group.
        || own.replace("user[", "group[") == object
}

/// One run on one host.
pub(super) struct Run<'r> {
    pub(super) host: &'r str,
    pub(super) before: HostState,
    pub(super) after: HostState,
    pub(super) declared: Vec<&'r DeclaredResource>,
    pub(super) results: Results,
}

pub(super) fn stopped_services<'d>(declared: &[&'d DeclaredResource], state: &HostState) -> Vec<&'d String> {
    let stopped = declared
        .iter()
        .filter(|it| it.is_running && !state.objects.contains_key(&object_of(&it.id)));
    stopped.map(|it| &it.id).collect()
}

impl Run<'_> {
    /// Checks a successful run. A run that is not `complete` need not start the services that it does not touch.
    pub(super) fn services_run(&self, is_complete: bool) -> Verdict {
        let mut stopped = stopped_services(&self.declared, &self.after);
        stopped.retain(|id| {
            is_complete && !self.results.omitted.contains(*id)
                || self.before.objects.contains_key(*id)
                || self.results.touched.contains(*id)
        });
        forbid("1: services run after a success", self.host, stopped)
    }

    /// Returns the objects that differ after the run. Outside of `/srv`, it omits those without a resource, because
    /// packages and daemons change many.
    fn changed_objects(&self) -> BTreeSet<&String> {
        let (before, after) = (&self.before.objects, &self.after.objects);
        let ids = self.declared.iter().map(|it| &it.id).chain(&self.results.kept);
        let managed: BTreeSet<_> = ids.map(|id| object_of(id)).collect();
        let changed = before
            .keys()
            .chain(after.keys())
            .filter(|name| before.get(*name) != after.get(*name));
        changed
            .filter(|name| name.starts_with("/srv/") || before.contains_key(*name) && managed.contains(*name))
            .collect()
    }

    /// Returns the changes, as seen on the host or reported by the run, that none of the resources explains.
    fn unexplained(&self, ids: &[&String]) -> Vec<&String> {
        let seen = self
            .changed_objects()
            .into_iter()
            .filter(|object| !ids.iter().any(|id| explains(id, object)));
        let reported = self.results.touched.iter().filter(|id| !ids.contains(id));
        // The driver itself sets the tripwire, and a drain is a part of the turn of another host.
        seen.chain(reported)
            .filter(|name| ![TRIPWIRE, DRAIN_FILE].iter().any(|path| name.contains(path)))
            .collect()
    }

    fn app_loads(&self) -> u64 {
        self.after.app_loads - self.before.app_loads
    }

    pub(super) fn was_forecast(&self, forecast: &Forecast) -> Verdict {
        let named: Vec<_> = forecast.all().collect();
        forbid("3: diff names each change", self.host, self.unexplained(&named))?;
        let is_missed = self.app_loads() > 0 && !named.iter().any(|id| *id == APP);
        forbid(
            "3: diff names each restart and reload",
            self.host,
            is_missed.then_some(APP),
        )
    }

    /// Checks a successful run against the errors of `diff --fail-on restart,removal`.
    pub(super) fn was_rejected(&self, errors: &str, forecast: &Forecast) -> Verdict {
        let is_service = |name: &str| name.starts_with("service[");
        let mut disturbed = self.changed_objects();
        disturbed.retain(|name| {
            self.before.objects.contains_key(*name) && !forecast.orphans.iter().any(|id| explains(id, name))
        });
        let restarted = disturbed
            .iter()
            .filter(|name| is_service(name) && !errors.contains("`--fail-on restart`"));
        forbid("3: diff fails on each restart", self.host, restarted)?;
        let removed = disturbed
            .iter()
            .filter(|name| !is_service(name) && !self.after.objects.contains_key(**name));
        forbid(
            "3: diff fails on each removal",
            self.host,
            removed.filter(|_| !errors.contains("`--fail-on removal`")),
        )
    }

    pub(super) fn was_recorded(&self, old: &Records, new: &Records) -> Verdict {
        let added = |id: &str| new.get(id).unwrap_or(&0).saturating_sub(*old.get(id).unwrap_or(&0));
        let recorded: Vec<_> = new.keys().filter(|id| added(id) > 0).collect();
        forbid("3: history has each change", self.host, self.unexplained(&recorded))?;
        let (loads, entries) = (self.app_loads(), added(APP));
        let lack = (entries < loads).then(|| format!("{entries} of {loads}"));
        forbid("3: history has each restart and reload", self.host, lack)
    }

    /// Checks that the declared and the kept objects still exist, run or answer, and still have their owners.
    pub(super) fn kept_objects_work(&self, has_succeeded: bool) -> Verdict {
        let is_lost = |name: &str| self.before.objects.contains_key(name) && !self.after.objects.contains_key(name);
        let is_unconfigured = is_lost("/etc/logrotate.conf") && self.after.objects.contains_key("package[logrotate]");
        forbid(
            "4: a package keeps its configuration",
            self.host,
            is_unconfigured.then_some("logrotate"),
        )?;
        let is_pruned = |id: &&String| id.starts_with("service[") && self.declared.iter().all(|it| it.id != **id);
        let twins = self.results.touched.iter().filter(is_pruned).filter(|id| {
            is_lost(&object_of(id))
                && self
                    .declared
                    .iter()
                    .any(|it| it.is_running && object_of(&it.id) == object_of(id))
        });
        forbid("4: pruning stops no declared unit", self.host, twins)?;

        // A failed run may have stopped a declared service for another reason.
        let declared = self.declared.iter().filter(|it| match it.id.starts_with("service[") {
            true => it.is_running && has_succeeded,
            false => !it.is_absent && !self.results.omitted.contains(&it.id),
        });
        // A declared resource may delete an orphan, as an exclusive directory does.
        let is_replaced = |id: &str| {
            let mut changed = self.declared.iter().filter(|it| self.results.touched.contains(&it.id));
            changed.any(|it| explains(&it.id, &object_of(id)))
        };
        // Permissions and edits go with their path, whose removal the run reports.
        let is_removed = |id: &str| {
            self.results
                .touched
                .iter()
                .any(|other| object_of(other) == object_of(id))
        };
        let kept = self
            .results
            .kept
            .iter()
            .filter(|id| !is_replaced(id) && !is_removed(id));
        let broken = declared.map(|it| &it.id).chain(kept).filter(|id| {
            let object = object_of(id);
            let has_owner = |state: &HostState| {
                state
                    .owners
                    .get(&object)
                    .is_none_or(|owner| state.objects.contains_key(&format!("user[{owner}]")))
            };
            // A sandbox lacks the users that packages create.
            let had_owner = self.before.owners.contains_key(&object) && has_owner(&self.before);
            is_lost(&object) || had_owner && !has_owner(&self.after)
        });
        forbid("4: declared and kept resources work after pruning", self.host, broken)
    }

    /// Checks that the app no longer runs with a file that the run has pruned.
    pub(super) fn app_forgot(&self, watched: &BTreeSet<String>) -> Verdict {
        let is_pruned = |id: &&String| {
            self.declared.iter().all(|it| it.id != **id) && !self.after.objects.contains_key(&object_of(id))
        };
        let stale = watched
            .intersection(&self.results.touched)
            .filter(is_pruned)
            .filter(|_| self.app_loads() == 0);
        forbid("4: pruning a file refreshes its service", self.host, stale)
    }
}
