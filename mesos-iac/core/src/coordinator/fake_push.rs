//! Runs the scheduler of a push with fake hosts that only answer its messages.

use super::Outbox;
use super::turns::{RollingUpdateOptions, TurnScheduler};
use crate::agent::Mode;
use crate::compile::Compiled;
use crate::model::run::exchange::CoordinatorMessage;
use crate::model::run::turns::{Health, RoleProgress, RoleStatus, TurnReply, TurnStatus};

/// Returns the batches of a run that repairs every host. `roles` has the status of each host in each of its roles.
pub(crate) fn batches_of_repair(compiled: &Compiled, roles: Vec<Vec<RoleStatus>>) -> Vec<Vec<usize>> {
    let hosts: Vec<_> = compiled.hosts.iter().collect();
    let (mut scheduler, _) = TurnScheduler::for_run(compiled, &hosts, Mode::Apply, &RollingUpdateOptions::default());
    let request = |roles: Vec<RoleStatus>| TurnStatus {
        requested: (0..roles.len()).collect(),
        roles,
        ..TurnStatus::default()
    };
    let (mut statuses, mut batches) = (roles.into_iter().map(request).collect::<Vec<_>>(), Vec::new());
    let repaired = RoleStatus {
        health: Health::Healthy,
        progress: RoleProgress::Done,
        ..RoleStatus::default()
    };
    loop {
        for (host, status) in hosts.iter().zip(&statuses) {
            scheduler.receive_status(host.name(), status.clone());
        }
        let (mut outbox, mut batch) = (Outbox::default(), Vec::new());
        scheduler.advance_until_message(&mut outbox);
        if outbox.messages.is_empty() {
            return batches;
        }
        for (name, message) in outbox.messages {
            let host = hosts.iter().position(|host| *host.name() == name).unwrap();
            let status = &mut statuses[host];
            match message {
                CoordinatorMessage::Turn(TurnReply::Grant(_)) => {
                    status.roles.fill(repaired);
                    batch.push(host);
                }
                CoordinatorMessage::Turn(TurnReply::Deny(_)) => {
                    for role in &mut status.roles {
                        role.progress = RoleProgress::Skipped;
                    }
                }
                _ => continue,
            }
            status.requested.clear();
        }
        batches.extend((!batch.is_empty()).then_some(batch));
    }
}
