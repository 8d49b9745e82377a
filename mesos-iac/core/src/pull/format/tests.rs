//! Gives the readers damaged, forged and oversized objects.

use super::*;
use crate::state::history::RunOrigin;
use proptest::prelude::*;
use proptest::sample::Index as Position;
use proptest::test_runner::RngSeed;
use serde_json::{Value, json};

fn key(seed: u8) -> PrivateKey {
    PrivateKey::from_seed(Bytes([seed; 32]))
}

const PUBLISH: u8 = 10;
const READ: u8 = 11;
const HOST: u8 = 12;
const POOL: u8 = 13;

/// Returns a list whose root key has the seed `number`.
fn key_list(number: u8) -> KeyList {
    KeyList {
        format: FORMAT,
        cluster: "shop".into(),
        number: number.into(),
        root: key(number).public(),
        publish: key(PUBLISH).public(),
        read: key(READ).public(),
        approvals: None,
    }
}

fn head() -> Value {
    let origin = RunOrigin {
        time: 1,
        id: "a".into(),
        ..RunOrigin::new("publish", "ci".into())
    };
    json!({
        "format": FORMAT, "cluster": "shop", "written": 1, "expires": 2,
        "version": { "keys": 1, "release": 2, "step": 3 },
        "release": {
            "origin": origin, "index": Digest::of(b"i"), "manifest": Digest::of(b"m"),
            "open": 1, "waves": 1, "roll_call": 1, "is_complete": false, "confirm_within": "1m",
        },
        "pauses": { "0".repeat(32): { "author": "ci", "reason": "disk", "until": 9 } },
    })
}

fn sign_head(json: &[u8]) -> Vec<u8> {
    key(PUBLISH).sign(ObjectKind::HEAD, json).unwrap()
}

fn plain_bundle() -> Vec<u8> {
    let agent = StoredAgent {
        digest: Digest::of(b"a"),
        object: Digest::of(b"o"),
    };
    let header = json!({ "format": FORMAT, "cluster": "shop", "host": "web-1", "agents": { "x86_64": agent } });
    let body = json!({
        "hello": {
            "protocol": 1, "version": "1", "kinds_digest": "", "kinds": {},
            "declared": crate::model::DeclaredFacts::default(),
        },
        "extras": crate::model::run::exchange::RunExtras::default(),
        "secrets": [], "values": [], "controlled_roles": ["canary"], "texts": [], "packages": [], "catalog": "canary",
    });
    format!("{header}\n{body}").into_bytes()
}

fn seal_bundle(plain: &[u8]) -> Vec<u8> {
    key(HOST).public().seal(ObjectKind::BUNDLE, plain).unwrap()
}

fn open_bundle(sealed: &[u8]) -> Result<BundleBody, FormatError> {
    Bundle::open(sealed, &key(HOST))?.body()
}

fn sealed_report(pool: Option<u8>) -> Vec<u8> {
    let report = Report {
        problem: Some("canary".into()),
        ..Report::default()
    };
    HostKeys {
        own: key(HOST),
        pool: pool.map(key),
    }
    .seal(ObjectKind::REPORT, &report, &key_list(1))
    .unwrap()
}

fn member(pool: u8, own: u8) -> Sender {
    Sender::Member {
        pool: key(pool).public(),
        report_id: key(own).public().report_id(),
    }
}

#[derive(Debug, Clone)]
enum Damage {
    Flip(Position, u8),
    Cut(Position),
    Insert(Position, Vec<u8>),
    /// Replaces the text from a colon to the next comma, which often leaves valid JSON.
    Replace(Position, &'static str),
}

impl Damage {
    fn any() -> impl Strategy<Value = Self> {
        let values = &[
            "18446744073709551615",
            "-1",
            "1e999",
            "[[]]",
            "\"é\"",
            "\"99999999999999999d\"",
            " 0",
            " []",
            " null",
        ][..];
        prop_oneof![
            (any::<Position>(), 0..8_u8).prop_map(|(at, bit)| Self::Flip(at, bit)),
            any::<Position>().prop_map(Self::Cut),
            (any::<Position>(), prop::collection::vec(any::<u8>(), 1..9))
                .prop_map(|(at, bytes)| Self::Insert(at, bytes)),
            (any::<Position>(), prop::sample::select(values)).prop_map(|(at, value)| Self::Replace(at, value)),
        ]
    }

    fn apply(&self, intact: impl AsRef<[u8]>) -> Vec<u8> {
        let mut bytes = intact.as_ref().to_vec();
        let (Self::Flip(at, _) | Self::Cut(at) | Self::Insert(at, _) | Self::Replace(at, _)) = self;
        let at = at.index(bytes.len());
        match self {
            Self::Flip(_, bit) => bytes[at] ^= 1 << bit,
            Self::Cut(_) => bytes.truncate(at),
            Self::Insert(_, new) => drop(bytes.splice(at..at, new.clone())),
            Self::Replace(_, value) => {
                let start = memchr::memrchr(b':', &bytes[..at]).map_or(0, |colon| colon + 1);
                let end = start + memchr::memchr2(b',', b'}', &bytes[start..]).unwrap_or(0);
                bytes.splice(start..end, value.bytes());
            }
        }
        bytes
    }
}

proptest! {
    #![proptest_config(ProptestConfig {
        rng_seed: RngSeed::Fixed(1),
        failure_persistence: None,
        ..ProptestConfig::default()
    })]

    #[test]
    fn damaged_head_is_refused_or_consistent(damage in Damage::any()) {
        let (json, keys) = (head().to_string(), key_list(1));
        prop_assert!(keys.verify_head(&damage.apply(sign_head(json.as_bytes()))).is_err());
        if let Ok(head) = keys.verify_head(&sign_head(&damage.apply(json))) {
            prop_assert_eq!((head.format, head.cluster.as_str(), head.version.keys), (FORMAT, "shop", 1));
        }
    }

    #[test]
    fn damaged_key_list_is_refused_or_consistent(damage in Damage::any()) {
        let (kind, first) = (ObjectKind::KEY_LIST, key_list(1));
        let sign = |seed, content: &[u8]| key(seed).sign(kind, content).unwrap();
        let json = kind.encode(&key_list(2)).unwrap();
        prop_assert!(first.verify_next(&damage.apply(sign(1, &sign(2, &json)))).is_err());
        prop_assert!(first.verify_next(&sign(1, &damage.apply(sign(2, &json)))).is_err());
        if let Ok(next) = first.verify_next(&sign(1, &sign(2, &damage.apply(json)))) {
            prop_assert_eq!((next.format, next.cluster.as_str(), next.number), (FORMAT, "shop", 2));
        }
    }

    #[test]
    fn damaged_index_is_refused_or_usable(damage in Damage::any(), id in any::<[u8; 16]>(), shards in 0..4_usize) {
        let index = json!({ "shards": vec![Digest::of(b"s"); shards], "contents": [] });
        if let Ok(index) = ObjectKind::INDEX.decode::<Index>(&damage.apply(index.to_string())) {
            prop_assert_eq!(index.shard_for(Bytes(id)).is_err(), index.shards.is_empty());
        }
        let kind = ObjectKind::SHARD;
        let row = json!({ "id": Bytes(id), "bundle": Digest::of(b"b"), "place": 1, "is_watched": true });
        let json = json!({ "rows": [row] }).to_string();
        prop_assert!(kind.decode::<Shard>(json.as_bytes()).is_ok());
        if let Ok(shard) = kind.decode::<Shard>(&damage.apply(json)) {
            prop_assert_eq!(kind.decode(&kind.encode(&shard).unwrap()), Ok(shard));
        }
    }

    #[test]
    fn damaged_bundle_is_refused_without_its_content(damage in Damage::any()) {
        prop_assert!(open_bundle(&damage.apply(seal_bundle(&plain_bundle()))).is_err());
        if let Err(error) = open_bundle(&seal_bundle(&damage.apply(plain_bundle()))) {
            prop_assert!(!error.to_string().contains("canary"));
        }
        let (text, object) = StoredText::encrypt(b"canary", Digest::of(b"k")).unwrap();
        prop_assert!(text.decrypt(&damage.apply(object)).is_err());
        let small = ObjectKind::new("bundle", plain_bundle().len());
        let unpacked = small.unpack(&damage.apply(small.pack(&plain_bundle()).unwrap()));
        prop_assert!(unpacked.unwrap_or_default().len() <= small.max_bytes);
    }

    #[test]
    fn damaged_report_is_refused_or_from_its_sender(damage in Damage::any()) {
        let (kind, sealed) = (ObjectKind::REPORT, sealed_report(Some(POOL)));
        let sign = |seed, content: &[u8]| key(seed).sign(kind, content).unwrap();
        let verify = |opened: &[u8]| member(POOL, HOST).verify::<Report>(kind, opened, "shop");
        let opened = key(READ).open(kind, &sealed).unwrap();
        prop_assert!(key(READ).open(kind, &damage.apply(sealed)).is_err());
        prop_assert!(verify(&damage.apply(&opened)).is_err());
        prop_assert!(verify(&sign(POOL, &damage.apply(&opened[64..]))).is_err());
        match verify(&sign(POOL, &sign(HOST, &damage.apply(&opened[128..])))) {
            Ok((sender, _)) => prop_assert_eq!(sender, key(HOST).public()),
            Err(error) => prop_assert!(!error.to_string().contains("canary")),
        }
    }
}

#[test]
fn head_may_gain_fields_but_must_match_its_key_list() {
    let accepts = |field: &str, value| {
        let mut head = head();
        head[field] = value;
        key_list(1).verify_head(&sign_head(head.to_string().as_bytes())).is_ok()
    };
    assert!(accepts("future", json!([1])));
    assert!(!accepts("cluster", json!("other")) && !accepts("format", json!(FORMAT + 1)));
    let json = head().to_string().into_bytes();
    assert!(key_list(2).verify_head(&sign_head(&json)).is_err());
    for (seed, kind) in [
        (READ, ObjectKind::HEAD),
        (1, ObjectKind::HEAD),
        (PUBLISH, ObjectKind::REPORT),
    ] {
        assert!(key_list(1).verify_head(&key(seed).sign(kind, &json).unwrap()).is_err());
    }
}

#[test]
fn next_key_list_needs_both_root_keys_and_the_next_number() {
    let next = |number, own, previous| key_list(1).verify_next(&key_list(number).sign(&key(own), &key(previous))?);
    assert_eq!(next(2, 2, 1), Ok(key_list(2)));
    for (number, own, previous) in [(2, 1, 1), (2, 2, 2), (2, 2, PUBLISH), (3, 3, 1), (1, 1, 1)] {
        assert!(next(number, own, previous).is_err());
    }
}

#[test]
fn only_the_recipient_opens_a_bundle() {
    let sealed = seal_bundle(&plain_bundle());
    assert_eq!(open_bundle(&sealed).unwrap().catalog, "canary");
    assert!(
        [1, PUBLISH, READ, POOL]
            .iter()
            .all(|seed| Bundle::open(&sealed, &key(*seed)).is_err())
    );
    assert!(key(HOST).open(ObjectKind::REPORT, &sealed).is_err());
}

#[test]
fn report_counts_only_for_its_host_pool_and_cluster() {
    let accepts = |pool, sender: Sender, cluster| {
        let opened = key(READ).open(ObjectKind::REPORT, &sealed_report(pool)).unwrap();
        sender.verify::<Report>(ObjectKind::REPORT, &opened, cluster).is_ok()
    };
    let host = |seed| Sender::Host(key(seed).public());
    assert!(accepts(None, host(HOST), "shop") && accepts(Some(POOL), member(POOL, HOST), "shop"));
    assert!(!accepts(None, host(99), "shop") && !accepts(None, host(HOST), "other"));
    assert!(!accepts(None, member(POOL, HOST), "shop") && !accepts(Some(99), member(POOL, HOST), "shop"));
    assert!(!accepts(Some(POOL), member(POOL, 99), "shop"));
}

#[test]
fn size_limits_hold_beneath_signatures_and_seals() {
    for kind in [
        ObjectKind::HEAD,
        ObjectKind::KEY_LIST,
        ObjectKind::INDEX,
        ObjectKind::SHARD,
        ObjectKind::BUNDLE,
        ObjectKind::REPORT,
        ObjectKind::RUN,
    ] {
        let (own, unlimited) = (key(HOST), ObjectKind::new(kind.name, usize::MAX));
        let large = vec![b' '; kind.max_bytes + 1];
        let bomb = own.public().seal(unlimited, &large).unwrap();
        assert!(bomb.len() < kind.max_bytes / 50);
        for error in [
            own.open(kind, &bomb).err(),
            own.open(kind, &large).err(),
            own.sign(kind, &large).err(),
            own.public().seal(kind, &large).err(),
            own.public().verify(kind, &large).err(),
            kind.decode::<Value>(&large).err(),
        ] {
            assert!(error.unwrap().to_string().contains("exceed"), "{}", kind.name);
        }
    }
    let (kind, full) = (ObjectKind::REPORT, vec![0; ObjectKind::REPORT.max_bytes]);
    assert!(kind.unpack(&kind.pack(&full).unwrap()).is_ok_and(|plain| plain == full));
    assert!(kind.decode::<Value>(&vec![b'['; 100_000]).is_err());
}
