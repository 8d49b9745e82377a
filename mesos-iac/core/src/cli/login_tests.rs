//! Collects the logins of which one must still work after a run.

use super::args::ConnectionArguments;
use super::connection::{host_task, resolve_targets};
use super::environment::Environment;
use super::error::CliError;
use super::in_lab::run_outside_lab;
use super::secret_access::read_secrets;
use crate::collect::CollectTree as _;
use crate::fleet::{Access, Credentials, LoginTest, SudoPassword};
use crate::model::{Catalog, Effect, Host};
use crate::transport::{Route, Target};
use crate::words::{HostName, SecretSource};
use std::collections::BTreeMap;
use std::sync::Arc;
use std::time::Duration;

/// Returns the test of each host that has a route. It tries the login of the run, and then the declared one. Each
/// login first gets the password that the definition declares for it, and then the password of the run.
pub(super) fn prepare_login_tests(
    environment: &Environment,
    connection: &ConnectionArguments,
    access: &Access,
    hosts: &[(&Host, &Catalog)],
    within: Duration,
) -> Result<BTreeMap<HostName, Arc<LoginTest>>, CliError> {
    let remote = hosts
        .iter()
        .filter_map(|&(host, catalog)| Some((host, catalog, vec![access.routes.get(host.name())?.clone()])));
    let mut hosts: Vec<(&Host, &Catalog, Vec<Route>)> = remote.collect();
    if connection.user.is_some() {
        let targets = hosts.iter().map(|(host, ..)| Target {
            user: host.login().map(str::to_owned),
            ..host_task(host, connection).target
        });
        let declared = resolve_targets(environment, connection, targets.collect())?;
        for ((.., routes), route) in hosts.iter_mut().zip(declared) {
            routes.extend((route.target().user != connection.user).then_some(route));
        }
    }

    let sources = hosts
        .iter()
        .flat_map(|(_, catalog, routes)| routes.iter().filter_map(|route| declared_password(catalog, route)));
    let sources: std::collections::BTreeSet<_> = sources.collect_tree();
    // The run has read the same secrets for their hashes, and has reported their errors.
    let passwords = match sources.is_empty() {
        true => BTreeMap::new(),
        false => run_outside_lab(|| read_secrets(&sources))?.unwrap_or_default(),
    };

    let tests = hosts.into_iter().map(|(host, catalog, routes)| {
        let mut candidates = Vec::new();
        for route in routes {
            let declared = declared_password(catalog, &route)
                .and_then(|source| SudoPassword::new(passwords.get(&source)?.clone()).ok());
            let given = Some(access.password.clone()).filter(|given| given.is_some() || declared.is_none());
            let passwords = declared.map(Some).into_iter().chain(given);
            candidates.extend(passwords.map(|password| Credentials {
                route: route.clone(),
                password,
            }));
        }
        (host.name().clone(), Arc::new(LoginTest::new(within, candidates)))
    });
    Ok(tests.collect_tree())
}

/// Returns the secret with the password of a login, unless that login needs no sudo.
fn declared_password(catalog: &Catalog, route: &Route) -> Option<SecretSource> {
    let target = route.target();
    let login = Some(target.login()).filter(|login| *login != "root")?;
    let account = Effect::User(login.to_owned());
    catalog
        .resources()
        .find(|entry| entry.id.key == login && entry.resource.behavior().effects().writes.contains(&account))?
        .secrets()
        .ok()?
        .into_iter()
        .find_map(|source| match source {
            SecretSource::PasswordHash(_, password) => Some(*password),
            _ => None,
        })
}
