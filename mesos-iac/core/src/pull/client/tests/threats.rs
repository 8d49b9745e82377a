//! The store cannot change, mix or roll back the release of a host.

use super::fixture::{FakeHost, OTHER, PUBLISH, ROOT, body, key};
use crate::pull::client::directory::STATE;
use crate::pull::client::enroll::join_if_new;
use crate::pull::client::job::{Job, Task};
use crate::pull::client::tick::Client;
use crate::pull::format::{KeyList, names};
use crate::words::HostName;

/// Publishes a second release and lets `spoil` change the store. The host must report `reason`, and go on repairing.
fn assert_refused(reason: &str, spoil: impl FnOnce(&mut FakeHost)) {
    let (mut host, bundle) = FakeHost::current();
    host.publish("two");
    spoil(&mut host);
    assert_eq!(
        host.check_drift(),
        [Job {
            bundle,
            task: Task::Repair
        }]
    );
    let report = host.report();
    assert_eq!(report.bundle, Some(bundle));
    assert!(
        report.problem.as_ref().is_some_and(|problem| problem.contains(reason)),
        "{report:?}"
    );
}

fn rotate_publish_key(host: &FakeHost, root: u8) {
    let next = KeyList {
        number: 2,
        root: key(root).public(),
        publish: key(OTHER).public(),
        ..host.settings.keys.clone()
    };
    host.bucket()
        .objects
        .insert(names::key_list(2), next.sign(&key(root), &key(root)).unwrap());
}

#[test]
fn changed_or_foreign_head_is_refused() {
    assert_refused("signature", |host| {
        host.bucket().objects.get_mut(names::HEAD).unwrap().push(b' ');
    });
    assert_refused("signature", |host| host.sign(OTHER));
    assert_refused("expected the cluster shop", |host| {
        host.head.cluster.push('2');
        host.sign(PUBLISH);
    });
}

#[test]
fn expired_head_is_refused() {
    assert_refused("expired", |host| host.time = host.head.expires);
}

#[test]
fn other_head_of_the_same_version_is_refused() {
    assert_refused("not newer", |host| {
        host.head.version.release -= 1;
        host.head.version.step -= 2;
        host.sign(PUBLISH);
    });
}

#[test]
fn old_head_is_refused_even_with_a_damaged_state() {
    let (mut host, _) = FakeHost::current();
    let old = host.bucket().objects.clone();
    host.publish("two");
    host.tick();
    host.bucket().objects = old;
    std::fs::write(host.directory.path.join(STATE), "{").unwrap();
    assert!(host.tick().is_empty());
    assert!(host.report().problem.unwrap().contains("not newer"));
    host.tick();
    assert_eq!(host.bucket().requests, ["GET head", "GET keys/2"]);
}

#[test]
fn head_below_the_floor_is_refused() {
    let mut host = FakeHost::enrolled();
    host.settings.floor.release = 2;
    host.save_settings();
    host.publish("one");
    assert!(host.tick().is_empty());
    assert!(host.report().problem.unwrap().contains("older than the enrollment"));
    host.publish("two");
    assert_eq!(host.tick().len(), 1);
}

#[test]
fn bundle_or_index_of_another_release_is_refused() {
    for part in 0..2 {
        assert_refused("does not match the digest", |host| {
            let name =
                |host: &FakeHost| names::object([host.row.bundle, host.head.release.as_ref().unwrap().index][part]);
            let earlier = name(host);
            let other = host.bucket().objects[&earlier].clone();
            host.publish("three");
            let replaced = name(host);
            host.bucket().objects.insert(replaced, other);
        });
    }
}

#[test]
fn foreign_bundle_is_refused() {
    assert_refused("sealed to another key", |host| {
        host.publish_to(OTHER, &body("three", false));
    });
    assert_refused("another host", |host| {
        host.header.host = HostName::new("db").unwrap();
        host.publish("three");
    });
}

#[test]
fn host_without_a_row_keeps_its_bundle() {
    assert_refused("does not contain web", |host| {
        host.row.id = key(OTHER).public().row_id();
        host.publish_row();
    });
}

#[test]
fn publish_key_cannot_sign_a_key_list() {
    assert_refused("invalid key list", |host| rotate_publish_key(host, PUBLISH));
}

#[test]
fn old_publish_key_does_not_outlast_a_new_list() {
    assert_refused("signature", |host| rotate_publish_key(host, ROOT));
    let (mut host, _) = FakeHost::current();
    rotate_publish_key(&host, ROOT);
    host.check_drift();
    host.bucket().objects.remove(&names::key_list(2));
    host.publish("two");
    assert!(host.tick().is_empty());
    host.head.version.keys = 2;
    host.sign(OTHER);
    assert_eq!(host.tick().len(), 1);
}

#[test]
fn clone_does_not_act_as_a_named_host() {
    let (mut host, _) = FakeHost::current();
    host.machine = "clone";
    assert!(!join_if_new(&host, &host.directory).unwrap());
    assert!(Client::open(&host, &host.directory).is_err());
}
