//! Connects the hosts that use a secret with the servers that accept it, so that a server gets a new value first.

use super::{Participant, Roster};
use crate::collect::CollectTree as _;
use crate::compile::{Compiled, CompiledHost};
use crate::converge::{leader_moment, secrets_of_account};
use crate::kinds::Command;
use crate::model::run::exchange::{RunExtras, ValueId};
use crate::model::run::turns::Moment;
use crate::model::{Catalog, Effect, Entry, ValueReader};
use crate::words::{ResourceId, SecretSource};
use std::borrow::Cow;
use std::collections::{BTreeMap, BTreeSet};

/// A host that accepts a secret, with the resources that put the secret in force.
type Server<'c> = (&'c CompiledHost, BTreeSet<ResourceId>);

impl Roster<'_> {
    /// Gives each host the list of its secrets that other hosts may accept by the time that its turn or restart fails.
    /// No revert takes such a secret back.
    pub(super) fn add_shared_secrets(&mut self, compiled: &Compiled) {
        let mut accounts = BTreeMap::<_, Vec<_>>::new();
        let mut servers = BTreeMap::<_, BTreeSet<_>>::new();
        let mut accepted = BTreeSet::new();
        let mut local_servers = BTreeMap::<_, Vec<_>>::new();
        for host in &compiled.hosts {
            for entry in host.catalog.resources() {
                for secret in secrets_of_account(entry) {
                    accounts.entry(secret).or_default().push((host, entry));
                }
            }
            for (secret, own) in &host.servers {
                servers.entry(secret).or_default().insert(host.name());
                let is_client = |entry: &Entry| !own.contains(&entry.id) && entry.stored_secrets().contains(secret);
                if host.catalog.resources().any(is_client) {
                    let server = (secret.clone(), own.clone());
                    local_servers.entry(host.name()).or_default().push(server);
                }
            }
            accepted.extend(host.accepted_secrets().into_keys().map(|secret| (host.name(), secret)));
        }
        if accounts.is_empty() && servers.is_empty() {
            return;
        }

        for Participant { catalog, extras } in &mut self.participants {
            let is_shared = |secret: &SecretSource| match servers.get(secret) {
                // A client has waited for its servers.
                Some(hosts) if !hosts.contains(&catalog.host) => true,
                hosts => {
                    let is_server = hosts.is_some() || accepted.contains(&(&catalog.host, secret.clone()));
                    (accounts.get(secret).into_iter().flatten())
                        .any(|(host, account)| may_go_first(account, &host.catalog, catalog, is_server))
                }
            };
            let own = catalog.resources().flat_map(Entry::stored_secrets);
            extras.shared_secrets = own.filter(is_shared).collect_tree();
            extras.local_servers = local_servers.remove(&catalog.host).unwrap_or_default();
        }
    }

    /// Lets the selected hosts ask their servers. A server outside of the selection becomes a supporting host.
    pub(super) fn add_servers(&mut self, compiled: &Compiled, selected: &[&CompiledHost]) {
        let mut servers = BTreeMap::<SecretSource, Vec<Server<'_>>>::new();
        for host in &compiled.hosts {
            for (secret, resources) in host.accepted_secrets() {
                servers.entry(secret).or_default().push((host, resources));
            }
        }
        if servers.is_empty() {
            return;
        }

        let mut asked = BTreeMap::new();
        for (client, participant) in selected.iter().zip(&mut self.participants) {
            let secrets: BTreeSet<_> = client
                .catalog
                .resources()
                .flat_map(Entry::stored_secrets)
                .collect_tree();
            for (secret, all) in secrets.iter().filter_map(|secret| servers.get_key_value(secret)) {
                // A host with such an account of its own is a peer of the others.
                if all.iter().any(|(server, _)| server.name() == client.name()) {
                    continue;
                }
                for server in all.iter().filter(|(server, _)| can_reach(client, server)) {
                    let id = ValueId {
                        host: server.0.name().clone(),
                        key: format!("login with {secret}"),
                    };
                    participant.extras.imports.insert(id.clone());
                    participant.extras.servers.push((secret.clone(), id.clone()));
                    asked.insert(id, (secret, server));
                }
            }
        }
        asked
            .into_iter()
            .for_each(|(id, (secret, server))| self.add_server(id.key, secret, server));
    }

    fn add_server(&mut self, key: String, secret: &SecretSource, (host, resources): &Server<'_>) {
        let position = self.participants.iter().position(|other| other.name() == host.name());
        let position = position.unwrap_or_else(|| {
            self.participants.push(Participant {
                catalog: Cow::Owned(host.catalog.observations_only(&BTreeSet::new())),
                extras: RunExtras {
                    is_supporting: true,
                    plans_first: self.plans_first(),
                    ..RunExtras::default()
                },
            });
            self.participants.len() - 1
        });

        let Participant { catalog, extras } = &mut self.participants[position];
        if !extras.is_supporting {
            extras.logins.insert(key, resources.clone());
            return;
        }
        // The run must not need a secret that the clients lack, so it cannot check a resource that has another one.
        let entries = resources.iter().filter_map(|id| host.catalog.entry(id));
        let entries = entries.filter(|entry| entry.stored_secrets().contains(secret));
        let (checkable, others): (Vec<_>, Vec<_>) = entries.partition(|entry| entry.stored_secrets().len() == 1);
        if others.is_empty() {
            let verification = ValueReader::verifying(&key, &checkable);
            catalog.to_mut().entries.extend(verification);
        }
        extras
            .logins
            .insert(key, others.iter().map(|entry| entry.id.clone()).collect_tree());
    }
}

/// Returns whether an account in the catalog `other` can get a secret before the files in `own`, which log in to it.
/// `is_server` is set if their host accepts the secret, through those files or an account.
fn may_go_first(account: &Entry, other: &Catalog, own: &Catalog, is_server: bool) -> bool {
    let is_also_own = || own.entry(&account.id).is_some();
    let is_user = || (account.resource.behavior().effects().writes.iter()).any(|it| matches!(it, Effect::User(_)));
    match leader_moment(other, account) {
        _ if other.host == own.host => false,
        Some(moment) => moment == Moment::BeforeUpdate || !is_also_own(),
        // The command only logs in, or sets the secret of its own host.
        None if is_server && account.as_kind::<Command>().is_some() => false,
        // A file logs in to the user of its own host, even if other hosts have the same user.
        None => !(is_user() && is_also_own()),
    }
}

fn can_reach(client: &CompiledHost, server: &CompiledHost) -> bool {
    let environments = client.environment.as_ref().zip(server.environment.as_ref());
    environments.is_none_or(|(one, other)| one == other)
}
