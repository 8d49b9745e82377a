//! Tests random pairs of declarations of every kind that merges.

use super::{Part, cluster, part};
use crate::repository::rules::rust_files;
use crate::support::repository;
use crate::support::short_or_long;
use mesos_iac::Compiled;
use mesos_iac::prelude::*;
use mesos_iac::testing::FakeHost;
use proptest::prelude::*;
use serde_json::Value;
use std::time::Duration;

const DIGEST: &str = "2d711642b726b04401627ca9fbac32f5c8530fb1903cc4db02258717921a4881";

/// Declares a resource. Each bit of the number selects one of its options.
type Generator = fn(&mut Cx<'_>, u32);

macro_rules! generators {
    ($($start:expr => [$($method:ident($($argument:expr),*)),*];)*) => {
        &[$(|cx, mut options| {
            let mut builder = $start;
            $(
                if options & 1 == 1 {
                    builder = builder.$method($($argument),*);
                }
                options >>= 1;
            )*
            let _ = options;
            cx.add(builder);
        }),*]
    };
}

fn secret(name: &str) -> Secret {
    Secret::from_env(name)
}

/// The kinds that a fake host can apply.
const SIMULATED: &[Generator] = generators! {
    file("/etc/a") => [content("x"), content("y"), content(secret("A")), mode(0o600), mode(0o644), owner("mail"),
        owner("root"), group("mail"), only_if_missing(), replace_existing(), absent()];
    directory("/srv/a") => [mode(0o700), mode(0o755), owner("mail"), owner("root"), group("mail"), exclusive(), absent()];
    package("aa") => [version("1"), version("2"), latest(), held(), unheld(), provides_user("aa"), absent(), purged()];
    service("aa") => [enabled(), disabled(), running(), stopped(), masked(), unmasked(), listens_on(80), listens_on(81),
        watch_for(Duration::from_secs(1)), restart_by_hand()];
    user("aa") => [uid(2000), uid(2001), group("mail"), groups(["adm"]), groups(["sudo"]), comment("A"), home("/srv/aa"),
        create_home(), shell("/bin/bash"), shell("/bin/sh"), system(), absent()];
    group("aa") => [gid(2000), gid(2001), system(), absent()];
    download("/opt/a").url("http://a.test/a").sha256(DIGEST) => [mode(0o600), mode(0o755), owner("mail"), group("mail")];
};

/// The kinds that need real programs. The test compares only their properties.
const OTHERS: &[Generator] = generators! {
    download("/opt/a").url("http://a.test/a").without_digest() => [mode(0o600), mode(0o755), owner("mail")];
    archive("/opt/a").from("/opt/a.tar").sha256(DIGEST) => [strip(1), owner("mail"), owner("root"), group("mail")];
    postgres_user("a") => [password(&secret("A")), password(&secret("B")), login(true), login(false), createdb(true),
        member_of(["b"]), not_member_of(["b"]), member_of(["c"]), connection_limit(1), absent()];
    postgres_database("a") => [owner("a"), owner("b"), encoding("UTF8"), locale("C"), connection_limit(1), absent()];
    postgres_schema("a", "b") => [owner("a"), owner("b"), absent()];
    postgres_extension("a", "b") => [schema("a"), schema("b"), version("1"), cascade(), absent()];
    mysql_database("a") => [encoding("utf8mb4"), encoding("latin1"), collation("latin1_bin"), absent()];
    mysql_user("a").password(&secret("A")) => [password(&secret("A")), password(&secret("B")), connection_limit(1), absent()];
    ufw() => [enabled(), disabled(), default_incoming("deny"), default_incoming("allow"), default_outgoing("deny"), logging("low")];
    firewalld_zone("a") => [target("DROP"), target("ACCEPT"), absent()];
    file_attributes("/etc/a").with("d") => [immutable(), without("i"), append_only()];
    debconf("aa").string("aa/first", "x") => [string("aa/b", "x"), string("aa/b", "y"), string("aa/c", "x")];
    pip_package("a") => [version("1"), version("2"), latest(), extra("b"), extra("c"), absent()];
    npm_package("a") => [version("1.0.0"), version("2.0.0"), latest(), ignore_scripts(), absent()];
    private_key("/etc/a.key") => [rsa(2048), ed25519(), group("mail")];
    mount("/srv/a").source("/dev/a") => [dump(1), pass(2), pass(0), fstab_only(), unmounted(), absent()];
    swap("/swap") => [size("1G"), size("2G"), priority(1), fstab_only(), absent()];
    filesystem("/dev/a").fstype("ext4") => [label("a"), label("b"), overwrite()];
    locale("de_DE.UTF-8") => [system_default(), absent()];
};

fn try_compile(roles: &[&Part]) -> Option<Compiled> {
    let hosts = roles
        .iter()
        .fold(host("one"), |hosts, role| hosts.role((*role).clone()));
    cluster(hosts).compile().ok()
}

/// Returns the declared resource, without the package lists that `.latest()` brings.
fn resource_of(compiled: &Compiled) -> &dyn Resource {
    let mut entries = compiled.hosts[0].catalog.entries.iter();
    &*entries
        .find(|entry| entry.id.kind.as_str() != "core.package-lists")
        .unwrap()
        .resource
}

fn properties(compiled: &Compiled) -> Value {
    serde_json::to_value(resource_of(compiled)).unwrap()
}

/// Returns whether `merged` has each property that `declared` sets.
fn keeps(merged: &Value, declared: &Value) -> bool {
    const ONLY_IF_TRUE: [&str; 6] = [
        "latest",
        "create_home",
        "cascade",
        "system_default",
        "system",
        "only_if_missing",
    ];
    match (merged, declared) {
        (_, Value::Null) => true,
        (_, Value::Object(fields)) => fields.iter().all(|(name, value)| {
            *value == false && ONLY_IF_TRUE.contains(&name.as_str()) || keeps(&merged[name], value)
        }),
        (Value::Array(all), Value::Array(items)) => items.iter().all(|item| all.contains(item)),
        _ => merged == declared,
    }
}

fn host_matches(fake: &FakeHost, compiled: &Compiled) -> bool {
    matches!(
        resource_of(compiled).behavior().check(fake.system()),
        Ok(Check::NoChange)
    )
}

/// Checks one pair of declarations. `earlier` selects a declaration that gives the host its initial state. Returns
/// whether the two declarations differ and merge.
fn check_pair(kind: usize, [one, two, earlier]: [u32; 3]) -> bool {
    let generator = [SIMULATED, OTHERS].concat()[kind];
    let role = |name, options| part(name, move |cx| generator(cx, options));
    let (one, two) = (role("one", one), role("two", two));
    let Some(alone) = try_compile(&[&one]).zip(try_compile(&[&two])).map(<[_; 2]>::from) else {
        return false;
    };
    let (merged, reversed) = (try_compile(&[&one, &two]), try_compile(&[&two, &one]));
    assert_eq!(merged.as_ref().map(properties), reversed.as_ref().map(properties));
    let Some(merged) = merged else { return false };
    for declared in &alone {
        assert!(
            keeps(&properties(&merged), &properties(declared)),
            "{} lacks {}",
            properties(&merged),
            properties(declared)
        );
    }
    if kind < SIMULATED.len() {
        let mut fake = FakeHost::new(&merged.hosts[0]);
        for state in try_compile(&[&role("earlier", earlier)]).iter().chain([&merged]) {
            fake.converge(&state.hosts[0]);
            if host_matches(&fake, &merged) {
                assert!(
                    alone.iter().all(|declared| host_matches(&fake, declared)),
                    "{}",
                    properties(&merged)
                );
            }
        }
    }
    properties(&alone[0]) != properties(&alone[1])
}

/// Selects each option with a probability of one in four. With more options, most declarations would be invalid.
fn options() -> impl Strategy<Value = u32> {
    any::<(u32, u32)>().prop_map(|(one, two)| one & two & 0xfff)
}

proptest! {
    #![proptest_config(ProptestConfig { cases: short_or_long(150, 1500), failure_persistence: None, ..ProptestConfig::default() })]

    #[test]
    fn merged_resource_satisfies_both_in_any_order(
        kind in prop_oneof![0..SIMULATED.len(), SIMULATED.len()..SIMULATED.len() + OTHERS.len()],
        options in [options(), options(), options()],
    ) {
        check_pair(kind, options);
    }
}

/// Shows that the property test covers every kind that merges, and that each of them really merges.
#[test]
fn every_merging_kind_has_a_generator() {
    let kinds = SIMULATED.len() + OTHERS.len();
    for kind in 0..kinds {
        assert!(
            (0..12).any(|option| check_pair(kind, [0, 1 << option, 0])),
            "kind {kind} never merges"
        );
    }
    let sources = rust_files(&repository().join("mesos-iac/core/src/kinds")).into_iter();
    let texts = sources
        .filter(|path| !path.ends_with("builder.rs"))
        .map(|path| std::fs::read_to_string(path).unwrap());
    assert_eq!(
        texts
            .filter(|text| text.contains("merge_method!") || text.contains("fn merged_with"))
            .count(),
        kinds
    );
}
