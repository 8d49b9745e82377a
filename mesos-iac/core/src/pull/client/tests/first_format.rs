//! Reads the objects of a store in format 1. Enrolled hosts depend on their names, signatures, seals and fields, so
//! never edit `first_format.json`. Its host is simulated, and its keys protect nothing.

use crate::pull::format::{
    Bundle, Digest, Index, KeyList, ObjectKind, PrivateKey, Progress, Report, Sender, Shard, names,
};
use base64::{Engine as _, engine::general_purpose::STANDARD as BASE64};
use ed25519_dalek::SIGNATURE_LENGTH;
use serde::Serialize;
use serde_json::Value;

const READ_SEED: &str = "371073227b2a56f44305808acd39680529e03fc8598e406d67e7914af22d0166";

fn read_object(name: &str) -> Vec<u8> {
    let objects: Value = serde_json::from_str(include_str!("first_format.json")).unwrap();
    BASE64.decode(objects[name].as_str().expect(name)).unwrap()
}

fn host_key() -> PrivateKey {
    PrivateKey::from_seed(Digest::of(b"simulated web None"))
}

fn includes(new: &Value, old: &Value) -> bool {
    match old {
        Value::Object(fields) => fields
            .iter()
            .all(|(name, old)| new.get(name).is_some_and(|new| includes(new, old))),
        Value::Array(items) => items.iter().enumerate().all(|(index, old)| includes(&new[index], old)),
        _ => new == old,
    }
}

/// Asserts that `value` is written with all fields in the first line of `stored`, which older agents expect.
#[track_caller]
pub(super) fn assert_keeps_fields(value: &impl Serialize, stored: &[u8]) {
    let old: Value = serde_json::from_slice(stored.split(|byte| *byte == b'\n').next().unwrap()).unwrap();
    let new = serde_json::to_value(value).unwrap();
    assert!(includes(&new, &old), "{new} lacks a part of {old}");
}

#[test]
fn path_from_key_list_to_agent_only_gains_fields() {
    let [first, second] = [1, 2].map(|number| read_object(&names::key_list(number)));
    let first: KeyList = ObjectKind::KEY_LIST.decode(&first[2 * SIGNATURE_LENGTH..]).unwrap();
    let keys = first.verify_next(&second).unwrap();
    assert_keeps_fields(&keys, &second[2 * SIGNATURE_LENGTH..]);

    let stored = read_object(names::HEAD);
    let head = keys.verify_head(&stored).unwrap();
    assert_keeps_fields(&head, &stored[SIGNATURE_LENGTH..]);

    let stored = read_object(&names::object(head.release.unwrap().index));
    let index: Index = ObjectKind::INDEX.decode(&stored).unwrap();
    assert_keeps_fields(&index, &stored);

    let id = host_key().public().row_id();
    let stored = read_object(&names::object(index.shard_for(id).unwrap()));
    let shard: Shard = ObjectKind::SHARD.decode(&stored).unwrap();
    assert_keeps_fields(&shard, &stored);
    assert_eq!(shard.rows[0].id, id);

    let stored = read_object(&names::object(shard.rows[0].bundle));
    let header = Bundle::open(&stored, &host_key()).unwrap().header;
    assert_keeps_fields(&header, &host_key().open(ObjectKind::BUNDLE, &stored).unwrap());
}

#[test]
fn report_in_the_first_format_stays_readable() {
    let (host, read) = (host_key().public(), PrivateKey::from_seed(READ_SEED.parse().unwrap()));
    let opened = read
        .open(ObjectKind::REPORT, &read_object(&names::report(None, host.report_id())))
        .unwrap();
    let (_, report) = Sender::Host(host)
        .verify::<Report>(ObjectKind::REPORT, &opened, "shop")
        .unwrap();
    assert_eq!(report.progress, Progress::Applied);
    assert_eq!(report.pause.unwrap().reason, "disk-swap");
}
