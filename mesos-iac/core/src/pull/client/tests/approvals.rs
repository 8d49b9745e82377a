//! The publish key alone cannot change a host that needs approvals.

use super::fixture::{FakeHost, OTHER, OWN, PUBLISH, ROOT, body, key};
use crate::pull::client::agents::MAX_CRASHES;
use crate::pull::client::directory::STATE;
use crate::pull::client::enroll::try_settings;
use crate::pull::client::job::Task;
use crate::pull::format::{
    ApprovalRules, ApproverCopy, Bundle, Digest, FORMAT_WITH_APPROVALS, Grant, Index, KeyList, Progress, Proposal,
    Serial, Shard, name_id, names,
};
use crate::words::HostName;

const BEN: u8 = 10;
const CLEO: u8 = 11;

/// Returns a current host whose key list demands the approvals of two keys, except from the hosts in `exempt`.
fn guarded(exempt: &[&str]) -> FakeHost {
    let (mut host, _) = FakeHost::current();
    demand_approvals(&mut host, exempt);
    host
}

fn demand_approvals(host: &mut FakeHost, exempt: &[&str]) {
    let exempt: Vec<_> = exempt
        .iter()
        .map(|name| name_id("shop", &HostName::new(name).unwrap()))
        .collect();
    let approvals = Some(ApprovalRules {
        needed: 2,
        since: 2,
        approvers: [BEN, CLEO].map(|seed| (seed.to_string(), key(seed).public())).into(),
        hosts: None,
        exempt: Some(host.add_object(serde_json::to_vec(&exempt).unwrap())),
    });
    let keys = KeyList {
        format: FORMAT_WITH_APPROVALS,
        number: 2,
        approvals,
        ..host.settings.keys.clone()
    };
    host.bucket()
        .objects
        .insert(names::key_list(2), keys.sign(&key(ROOT), &key(ROOT)).unwrap());
    host.head.version.keys = 2;
    host.sign(PUBLISH);
    host.tick();
}

/// Signs a grant for the latest bundle, after `change`, and adds it to the release and to later ones.
fn approve(host: &mut FakeHost, signers: &[u8], change: impl FnOnce(&mut Grant)) {
    approve_as(host, (2, host.head.version.step), signers, change);
}

fn approve_as(host: &mut FakeHost, serial: Serial, signers: &[u8], change: impl FnOnce(&mut Grant)) {
    let recipient = if host.settings.pool_key.is_some() { OTHER } else { OWN };
    let (bundle, unread) = (host.row.bundle, Digest::of(b""));
    let content = Bundle::open(&host.bucket().objects[&names::object(bundle)], &key(recipient))
        .unwrap()
        .content;
    let mut grant = Grant {
        id: host.row.id,
        bundle,
        review: ApproverCopy {
            content,
            copy: unread,
            envelope: unread,
        },
        join: None,
        prunes: None,
        replaces_push: None,
    };
    change(&mut grant);
    let shards = vec![host.add_object(serde_json::to_vec(&Shard { rows: vec![grant] }).unwrap())];
    let mut proposal = Proposal {
        serial,
        release: host.head.version.release,
        grants: host.add_object(
            serde_json::to_vec(&Index {
                shards,
                contents: Vec::new(),
            })
            .unwrap(),
        ),
        approvals: Vec::new(),
    };
    proposal.approvals = signers
        .iter()
        .map(|seed| proposal.sign("shop", &key(*seed)).unwrap())
        .collect();
    host.course.approved = Some(proposal.clone());
    host.amend(|release| release.course.approved = Some(proposal));
}

#[track_caller]
fn assert_refused(host: &FakeHost, reason: &str) {
    assert!(host.tick().iter().all(|job| !matches!(job.task, Task::Release(_))));
    let problem = host.report().problem.unwrap_or_default();
    assert!(problem.contains(reason), "{problem}");
}

#[track_caller]
fn assert_applied(host: &FakeHost) {
    host.tick();
    let report = host.report();
    assert_eq!(
        (report.bundle, report.progress, report.problem),
        (Some(host.row.bundle), Progress::Applied, None)
    );
}

#[test]
fn release_needs_enough_different_approvers() {
    let mut host = guarded(&["db"]);
    host.publish("two");
    assert_refused(&host, "lacks approvals");
    for signers in [&[BEN][..], &[BEN, BEN], &[BEN, PUBLISH], &[ROOT, OWN]] {
        approve(&mut host, signers, |_| {});
        assert_refused(&host, "lacks approvals");
    }
    approve(&mut host, &[BEN, CLEO], |_| {});
    assert_applied(&host);
}

#[test]
fn approvals_cover_no_other_bundle_host_or_right() {
    let changes: [fn(&mut FakeHost); 4] = [
        |host| _ = host.publish("three"),
        |host| host.row.prunes = Some(Digest::of(b"[]")),
        |host| host.row.replaces_push = Some("push".to_owned()),
        |host| approve(host, &[BEN, CLEO], |grant| grant.id = key(BEN).public().row_id()),
    ];
    for change in changes {
        let mut host = guarded(&[]);
        host.publish("two");
        approve(&mut host, &[BEN, CLEO], |_| {});
        change(&mut host);
        host.publish_row();
        assert_refused(&host, "do not cover");
    }
}

#[test]
fn bundle_must_equal_the_copy_that_approvers_read() {
    let mut host = guarded(&[]);
    host.publish("harmful");
    approve(&mut host, &[BEN, CLEO], |grant| {
        grant.review.content = Digest::of(b"harmless");
    });
    assert_refused(&host, "differs from the approved one");
}

#[test]
fn earlier_approvals_cannot_be_replayed() {
    let mut host = guarded(&[]);
    host.publish("two");
    approve(&mut host, &[BEN, CLEO], |_| {});
    let earlier = (host.row.clone(), host.course.clone());
    host.publish("three");
    approve(&mut host, &[BEN, CLEO], |_| {});
    assert_applied(&host);
    (host.row, host.course) = earlier;
    host.publish_row();
    assert_refused(&host, "older than those");
    host.course.approved.as_mut().unwrap().serial.1 += 9;
    host.publish_row();
    assert_refused(&host, "lacks approvals");
}

#[test]
fn only_the_list_of_the_root_key_exempts_a_host() {
    let mut host = guarded(&["web"]);
    host.publish("two");
    assert_applied(&host);
    let list = host.client().state.trust.keys.approvals.unwrap().exempt.unwrap();
    host.bucket().objects.remove(&names::object(list));
    host.publish("three");
    assert_refused(&host, "lacks approvals");
}

#[test]
fn agent_that_ignores_approvals_never_takes_over() {
    let (mut host, _) = FakeHost::current();
    let agent = Some(host.use_agent("obeys approvals"));
    host.publish("two");
    assert_applied(&host);
    demand_approvals(&mut host, &[]);
    (0..MAX_CRASHES).for_each(|_| assert!(!host.client().rescue().unwrap()));
    host.use_agent("old");
    host.publish("three");
    approve(&mut host, &[BEN, CLEO], |_| {});
    assert!(host.tick().is_empty());
    assert!(matches!(host.report().progress, Progress::Failed(_)));
    assert_eq!(host.report().agent, agent);
}

#[test]
fn approvals_need_a_new_serial_under_the_current_rules() {
    let mut host = guarded(&[]);
    host.publish("two");
    approve_as(&mut host, (1, 1), &[BEN, CLEO], |_| {});
    assert_refused(&host, "lacks approvals");
    approve_as(&mut host, (2, 1), &[BEN, CLEO], |_| {});
    assert_applied(&host);
    host.publish("three");
    approve_as(&mut host, (2, 1), &[BEN, CLEO], |_| {});
    assert_refused(&host, "older than those");
}

#[test]
fn new_member_needs_approvals_since_its_script() {
    let mut host = FakeHost::enrolled();
    (host.settings.pool_key, host.settings.approved) = (Some(key(OTHER).expose()), Some((2, 2)));
    host.save_settings();
    demand_approvals(&mut host, &[]);
    (host.row.id, host.row.place) = (key(OTHER).public().row_id(), 0);
    host.publish_to(OTHER, &body("one", false));
    host.amend(|release| release.is_complete = true);
    assert_refused(&host, "lacks approvals");
    approve_as(&mut host, (2, 1), &[BEN, CLEO], |_| {});
    assert_refused(&host, "older than those");
    approve(&mut host, &[BEN, CLEO], |grant| {
        grant.review.content = Digest::of(b"other");
    });
    assert_refused(&host, "differs from the approved one");
    approve(&mut host, &[BEN, CLEO], |_| {});
    assert_applied(&host);
}

#[test]
fn approver_cannot_publish_nor_publisher_end_the_rules() {
    let mut host = guarded(&[]);
    host.publish("two");
    approve(&mut host, &[BEN, CLEO], |_| {});
    host.sign(BEN);
    assert_refused(&host, "signature");
    let keys = KeyList {
        number: 3,
        root: key(PUBLISH).public(),
        ..host.settings.keys.clone()
    };
    host.bucket()
        .objects
        .insert(names::key_list(3), keys.sign(&key(PUBLISH), &key(PUBLISH)).unwrap());
    host.head.version.keys = 3;
    host.publish("three");
    assert_refused(&host, "invalid key list");
}

#[test]
fn rules_outlast_an_old_agent_and_a_lost_state() {
    for is_lost in [false, true] {
        let mut host = guarded(&[]);
        let mut client = host.client();
        client.state.trust.keys.approvals = None;
        client.save().unwrap();
        if is_lost {
            host.directory.remove(STATE).unwrap();
        }
        host.bucket().objects.remove(&names::key_list(2));
        host.publish("two");
        assert_refused(&host, "lacks approvals");
    }
}

#[test]
fn script_from_before_the_rules_no_longer_runs() {
    let mut host = FakeHost::enrolled();
    host.settings.pool_key = Some(key(OTHER).expose());
    host.save_settings();
    demand_approvals(&mut host, &[]);
    let refusal = try_settings(&host, &host.directory, host.settings.clone())
        .err()
        .unwrap();
    assert!(refusal.to_string().contains("newer script"), "{refusal}");
}
