//! Tests site, reader and upkeep on a directory, with simulated releases and reports.

use super::*;
use crate::pull::format::*;
use crate::pull::now;
use crate::pull::reader::Reader;
use crate::pull::reader::reports::{ReadKeys, Received, Reporter};
use crate::pull::site::{Addresses, KeyRole, Site, SiteError, Sources};
use crate::pull::store::{Address, OperatorStore, Store as _, StoreError, StoreOptions};
use crate::state::history::RunOrigin;
use crate::words::HostName;
use serde_json::{Value, json};
use std::fs;
use std::time::{Duration, SystemTime};
use tempfile::TempDir;

fn new_store() -> (TempDir, Reader) {
    let (top, address) = (tempfile::tempdir().unwrap(), Address::Directory("store".into()));
    let request = InitRequest {
        addresses: Addresses {
            operators: address.clone(),
            hosts: address,
        },
        sources: Sources::default(),
        options: StoreOptions::default(),
        host_login: None,
        keys: Vec::new(),
    };
    let reader = init(&Site::new(top.path(), "shop"), &request).unwrap();
    (top, reader)
}

fn reopen(reader: &Reader) -> Reader {
    let (site, settings) = (reader.site.clone(), reader.site.settings().unwrap());
    let store = OperatorStore::connect(&site.store_address(&settings.addresses), StoreOptions::default());
    Reader::open(site, settings, store.unwrap()).unwrap()
}

/// Returns the root, publish and read keys.
fn private_keys(reader: &Reader) -> [PrivateKey; 3] {
    let keys = reader.keys();
    [
        (KeyRole::Root, keys.root),
        (KeyRole::Publish, keys.publish),
        (KeyRole::Read, keys.read),
    ]
    .map(|(role, key)| reader.site.find_key(role, key).unwrap().unwrap())
}

fn name(text: &str) -> HostName {
    HostName::new(text).unwrap()
}

fn host_key(seed: u8) -> PrivateKey {
    PrivateKey::from_seed(Bytes([seed; 32]))
}

/// Writes a release of seven objects, and returns their names with the index last.
fn fake_publish(reader: &Reader, label: &str) -> [String; 7] {
    let put = |json: Value| reader.store.put_object(json.to_string().as_bytes()).unwrap();
    let [bundle, proven, text, manifest] = [1, 2, 3, 4].map(|number| put(json!([label, number])));
    let row = json!({ "id": bundle.shorten(), "bundle": bundle, "proven": proven, "place": 0, "is_watched": false });
    let (shard, list) = (put(json!({ "rows": [row] })), put(json!([text])));
    let index = put(json!({ "shards": [shard], "contents": [list] }));
    let release = json!({
        "origin": RunOrigin::new("publish", label.into()), "index": index, "manifest": manifest,
        "open": 1, "waves": 1, "roll_call": 1, "is_complete": true, "confirm_within": "1m",
    });
    let change = |head: &mut Head| head.release = serde_json::from_value(release).unwrap();
    reader
        .write_head(&reader.head().unwrap(), &private_keys(reader)[1], change)
        .unwrap();
    [bundle, proven, text, manifest, shard, list, index].map(names::object)
}

fn set_age(reader: &Reader, prefix: &str, days: u64) {
    let time = SystemTime::now() - Duration::from_secs(days * DAY);
    let listed = reader.store.list(prefix, |entry| {
        fs::File::open(reader.site.directory.join("store").join(entry.name))
            .unwrap()
            .set_modified(time)
            .unwrap();
        std::ops::ControlFlow::Continue(())
    });
    listed.unwrap();
}

#[test]
fn next_head_wins_once_and_cannot_be_rolled_back() {
    let (_top, reader) = new_store();
    let ([_, publish, read], first) = (private_keys(&reader), reader.head().unwrap());
    let old = reader.store.get(names::HEAD, ObjectKind::HEAD).unwrap();
    assert!(reader.write_head(&first, &read, |_| {}).is_err());
    let pause = |id, until| {
        (
            Bytes([id; 16]),
            Pause {
                is_freeze: false,
                author: "ci".into(),
                reason: "disk".into(),
                until,
            },
        )
    };
    let second = reader.write_head(&first, &publish, |head| {
        head.pauses.extend([pause(1, 1), pause(2, now() + DAY)]);
    });
    let third = reader.write_head(&second.unwrap(), &publish, |_| {}).unwrap().head;
    assert_eq!(
        (third.version.step, third.pauses.len(), third.expires - third.written),
        (3, 1, HEAD_LIFETIME)
    );
    let late = reader.write_head(&first, &publish, |_| {});
    assert!(matches!(late, Err(SiteError::Store(StoreError::Conflict(_)))));
    reader.store.put(names::HEAD, &old).unwrap();
    assert!(reopen(&reader).head().unwrap_err().to_string().contains("has seen"));
}

#[test]
fn new_publish_key_drops_the_work_of_a_thief() {
    let (_top, reader) = new_store();
    let ([root, stolen, _], first_list) = (private_keys(&reader), reader.store.get("keys/1", ObjectKind::KEY_LIST));
    fake_publish(&reader, "thief");
    let exhaust = |head: &mut Head| (head.version.release, head.version.step) = (u64::MAX, u64::MAX);
    let forged = reader
        .write_head(&reader.head().unwrap(), &stolen, exhaust)
        .unwrap()
        .head;
    let signed = reader.store.get(names::HEAD, ObjectKind::HEAD).unwrap();
    reader.store.delete("keys/1").unwrap();
    reader.store.put("keys/2", b"junk").unwrap();

    let (_, head) = rotate_key(&mut reopen(&reader), &root, Rotation::Publish { keeps_release: false }).unwrap();
    assert!(head.version > forged.version && head.release.is_none());
    assert_eq!(reader.store.get("keys/1", ObjectKind::KEY_LIST), first_list);
    fake_publish(&reopen(&reader), "operator");
    reader.store.put(names::HEAD, &signed).unwrap();
    assert!(
        reopen(&reader)
            .head()
            .unwrap_err()
            .to_string()
            .contains("replaced key list 1")
    );
}

#[test]
fn other_rotations_keep_release_and_reports() {
    let (_top, mut reader) = new_store();
    fake_publish(&reader, "ci");
    let ([_, publish, old_read], release) = (private_keys(&reader), reader.head().unwrap().head.release);
    let key = host_key(1).public();
    let report = Report {
        generation: GENERATION,
        ..Report::default()
    };
    let sealed = HostKeys {
        own: host_key(1),
        pool: None,
    }
    .seal(ObjectKind::REPORT, &report, reader.keys());
    reader
        .store
        .put(&names::report(None, key.report_id()), &sealed.unwrap())
        .unwrap();
    for rotation in [
        Rotation::Root { publish: &publish },
        Rotation::Read { publish: &publish },
        Rotation::Publish { keeps_release: true },
    ] {
        let [root, ..] = private_keys(&reader);
        rotate_key(&mut reader, &root, rotation).unwrap();
        assert_eq!(reopen(&reader).head().unwrap().head.release, release);
    }
    assert_eq!(reader.earlier_read_keys(), [old_read.public()]);
    let hosts = [key, host_key(2).public()].map(|key| Reporter { key, pool: None });
    let read = |earlier| {
        reader
            .reports(
                &ReadKeys {
                    current: private_keys(&reader)[2].clone(),
                    earlier,
                },
                &hosts,
                |report| report,
            )
            .unwrap()
    };
    assert_eq!(read(vec![old_read]), [Received::Valid(key, report), Received::Missing]);
    assert!(matches!(read(Vec::new())[0], Received::Invalid(_)));
}

#[test]
fn members_leave_and_survive_a_flood() {
    let ((_top, reader), pool) = (new_store(), name("workers"));
    let pool_key = reader
        .site
        .find_key(KeyRole::Pool, reader.site.ensure_pool(&pool).unwrap().key)
        .unwrap();
    for (seed, age, is_farewell, progress) in [
        (1, 0, false, Progress::Applied),
        (2, 0, true, Progress::Running),
        (3, 0, true, Progress::Applied),
        (4, SILENCE, false, Progress::Applied),
    ] {
        let report = Report {
            number: seed.into(),
            time: now() - age,
            is_farewell,
            progress,
            generation: GENERATION,
            ..Report::default()
        };
        let sealed = HostKeys {
            own: host_key(seed),
            pool: pool_key.clone(),
        }
        .seal(ObjectKind::REPORT, &report, reader.keys());
        reader
            .store
            .put(
                &names::report(Some(&pool), host_key(seed).public().report_id()),
                &sealed.unwrap(),
            )
            .unwrap();
    }
    let keys = ReadKeys {
        current: private_keys(&reader)[2].clone(),
        earlier: Vec::new(),
    };
    let members = |at_most| {
        let found = reopen(&reader)
            .members(&keys, &pool, at_most, &[host_key(2).public()], |report| report.number)
            .unwrap();
        (
            found.present.iter().map(|(_, number)| *number).collect::<Vec<_>>(),
            found.invalid.len(),
            found.is_overfull,
        )
    };
    assert_eq!((members(2), members(1)), ((vec![2, 1], 0, false), (vec![2], 0, true)));
    for id in 0..1100 {
        fs::write(
            reader
                .site
                .directory
                .join(format!("store/reports/pools/workers/{id:032}")),
            "",
        )
        .unwrap();
    }
    assert_eq!(members(2), (vec![2], 1004, true));
    rotate_pool(&reader.site, &pool).unwrap();
    assert_eq!(members(100), (vec![], 1104, false));
}

#[test]
fn clean_keeps_all_that_recent_heads_and_scripts_reach() {
    let (_top, reader) = new_store();
    let (outdated, previous) = (fake_publish(&reader, "1"), fake_publish(&reader, "2"));
    set_age(&reader, names::LOG, 100);
    let (current, agent) = (fake_publish(&reader, "3"), reader.store.put_object(b"agent").unwrap());
    reader.site.ensure_pool(&name("workers")).unwrap();
    reader
        .site
        .update_settings(|settings| {
            settings
                .pools
                .values_mut()
                .for_each(|pool| pool.join_objects = [agent].into());
        })
        .unwrap();
    let host = Enrolled {
        key: host_key(1).public(),
        arch: "x86_64".into(),
    };
    let report = names::report(None, host.key.report_id());
    reader
        .site
        .update_hosts(|hosts| hosts.extend([(name("web-1"), host)]))
        .unwrap();
    for name in [
        &report,
        "reports/now/gone",
        "reports/pools/workers/gone",
        "reports/runs/1/a",
        "reports/runs/2/a",
    ] {
        reader.store.put(name, b"").unwrap();
    }
    for (prefix, days) in [
        (names::OBJECTS, 8),
        ("keys/", 100),
        ("reports/", 89),
        ("reports/runs/1/", 91),
    ] {
        set_age(&reader, prefix, days);
    }
    let unpublished = reader.store.put_object(b"new").unwrap();

    let reader = reopen(&reader);
    let planned = clean(&reader, true).unwrap();
    assert_eq!((planned.objects, planned.reports, planned.history), (7, 2, 3));
    assert_eq!(clean(&reader, false).unwrap(), planned);
    let exists = |name: &String| reader.store.stat(name).unwrap().is_some();
    let others = [
        names::object(agent),
        names::object(unpublished),
        report,
        "reports/runs/2/a".into(),
    ];
    assert!(!outdated.iter().any(exists) && previous.iter().chain(&current).chain(&others).all(exists));
    reader.store.delete(&current[6]).unwrap();
    assert!(clean(&reader, false).is_err() && exists(&current[0]));
}

#[test]
fn file_of_hosts_survives_editors_and_refuses_conflicts() {
    let (_top, Reader { site, .. }) = new_store();
    let line = |host: &str, seed| format!("{host} x86_64 {}\r\n", host_key(seed).public().0);
    let read = |rest: &str| {
        fs::write(
            site.directory.join("hosts"),
            format!("\u{feff}{}\r\n{rest}", line("b", 1)),
        )
        .unwrap();
        site.hosts().map(|hosts| hosts.len()).map_err(|error| error.to_string())
    };
    for bad in [&line("b", 2), &line("a", 1), "<<<<<<< HEAD", "a x86_64 00"] {
        assert!(read(bad).unwrap_err().contains("line 3"), "{bad}");
    }
    assert_eq!(read(&(line("a", 2) + &line("b", 1))), Ok(2));
    assert!(
        site.update_hosts(|hosts| hosts.values_mut().for_each(|host| host.arch.push('\n')))
            .is_err()
    );
    assert_eq!(site.hosts().unwrap().len(), 2);
}
