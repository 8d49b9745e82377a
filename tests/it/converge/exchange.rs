//! Tests values that one host passes to another during a run. A host that `--limit` excludes can still provide values,
//! but is not changed.

use crate::cli::progress::parse_json_lines;
use crate::support::{Lab, ProgramOutput, assert_snapshot};
use mesos_iac::prelude::*;
use mesos_iac::state::Hold;
use mesos_iac::testing::FakeCluster;
use serde_json::json;

/// Returns a lab with sandboxes for two hosts. Each host needs the other's token.
fn lab_with_peers() -> Lab {
    let lab = Lab::of_cluster("ordinary");
    for number in [1, 2] {
        let directory = lab.path(&format!("hosts/peer-{number}/etc"));
        std::fs::create_dir_all(&directory).unwrap();
        std::fs::write(directory.join("own-token"), format!("\u{feff}xyzzy-{number}\r\n")).unwrap();
    }
    lab
}

fn run(lab: &Lab, words: &[&str]) -> ProgramOutput {
    lab.run(&[words, &["--sandbox=hosts", "--set=ordinary.case=tokens"]].concat())
}

#[test]
fn hosts_exchange_values_when_applying_a_plan() {
    let lab = lab_with_peers();
    run(&lab, &["plan", "peer-*", "-o", "saved"]).expect(0);
    assert!(!lab.read("saved").contains("xyzzy"));
    run(&lab, &["apply", "saved"]).expect(0);
    assert_eq!(lab.read("hosts/peer-1/etc/peer-token"), "xyzzy-2");
    assert_eq!(lab.read("hosts/peer-2/etc/peer-token"), "xyzzy-1");
    run(&lab, &["plan", "peer-*", "--detailed-exitcode"]).expect(0);
}

#[test]
fn wait_message_shows_the_value_and_its_host() {
    let text = run(&lab_with_peers(), &["apply", "--limit=peer-*"]).expect(0);
    let is_wait = |line: &str| line.starts_with("peer-1 ") && line.ends_with(" waiting  for token from peer-2");
    assert!(text.stdout.lines().any(is_wait), "{text}");
    let json = run(&lab_with_peers(), &["apply", "--limit=peer-*", "--format=json"]).expect(0);
    let wait = json!({ "Waiting": { "reason": { "Value": "token" }, "hosts": ["peer-2"] } });
    let expected = json!({ "type": "event", "host": "peer-1", "event": wait });
    assert!(parse_json_lines(&json).contains(&expected), "{json}");
}

#[test]
fn host_outside_limit_is_read_but_not_changed() {
    let lab = lab_with_peers();
    assert_snapshot(
        "apply_with_supporting_host",
        run(&lab, &["apply", "--limit=peer-1"]).expect(0),
    );
    assert_eq!(lab.read("hosts/peer-1/etc/peer-token"), "xyzzy-2");
    for directory in ["hosts/peer-2", "hosts/peer-2/etc"] {
        assert_eq!(std::fs::read_dir(lab.path(directory)).unwrap().count(), 1);
    }
}

#[test]
fn saved_plan_is_rejected_if_peer_value_changed() {
    let lab = lab_with_peers();
    run(&lab, &["apply", "--limit=peer-1"]).expect(0);
    std::fs::write(lab.path("hosts/peer-2/etc/own-token"), "xyzzy-3").unwrap();
    run(&lab, &["plan", "peer-1", "-o", "saved"]).expect(0);
    std::fs::write(lab.path("hosts/peer-2/etc/own-token"), "xyzzy-4").unwrap();
    run(&lab, &["apply", "saved"]).expect(4);
    assert_eq!(lab.read("hosts/peer-1/etc/peer-token"), "xyzzy-2");
}

#[test]
fn locked_host_affects_only_its_consumers() {
    let lab = lab_with_peers();
    run(&lab, &["apply", "--limit=peer-2"]).expect(0);
    let _hold = Hold::take(&lab.path("hosts/peer-2/.mesos-iac/state")).unwrap();
    let ran = run(&lab, &["apply", "--limit=peer-*"]).expect(4);
    let reason = ran.stdout.lines().find(|line| line.contains("no value from peer-2"));
    assert!(
        reason.is_some_and(|line| line.contains("another run is in progress")),
        "{ran}"
    );
    assert!(lab.exists("hosts/peer-1/etc/independent") && !lab.exists("hosts/peer-1/etc/peer-token"));
}

#[derive(Debug, Clone)]
struct Token(Observed);

impl Endpoint for Token {}

#[derive(Role, Clone)]
#[role(name = "token-issuer")]
struct TokenIssuer;

impl Declares for TokenIssuer {
    fn expose(&self, cx: &mut ExposeCx<'_>) -> Result<()> {
        let realm = cx.observe(output_of(["realm"]))?;
        let token = cx.observe(output_of(["token", &realm.to_string()]))?;
        cx.expose(Token(token));
        Ok(())
    }

    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        cx.add(file("/etc/issuer").content("on\n"));
        Ok(())
    }
}

#[derive(Role, Clone)]
#[role(name = "token-holder")]
struct TokenConsumer;

impl Declares for TokenConsumer {
    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        for (issuer, Token(token)) in cx.endpoints::<Token>() {
            cx.add(file(format!("/etc/{}", issuer.name())).content(token));
        }
        Ok(())
    }
}

fn fake_cluster(token: &str) -> FakeCluster {
    let cluster = Cluster::new("x")
        .hosts(host("holder").role(TokenConsumer))
        .hosts(hosts("issuer-[1-2]").role(TokenIssuer));
    let mut fake = FakeCluster::new(&cluster.build().unwrap()).unwrap();
    fake.prepare("issuer-*", |system| {
        system
            .with_output(["realm"], "lab\n")
            .with_output(["token", "lab"], token)
    });
    fake
}

#[test]
fn unreachable_host_affects_only_its_consumers() {
    let mut fake = fake_cluster("t");
    let run = fake.disconnect("issuer-1").apply();
    assert_eq!(
        run.changes(),
        ["issuer-2: file[/etc/issuer]", "holder: file[/etc/issuer-2]"]
    );
    assert_eq!(run.failures()[0], "issuer-1: the host is unreachable");
    assert_eq!(run.summary("holder").unwrap().skipped, 1);
    assert_eq!(
        fake.apply().changes(),
        ["issuer-1: file[/etc/issuer]", "holder: file[/etc/issuer-1]"]
    );
}

#[test]
fn host_outside_limit_resolves_chained_values() {
    let run = fake_cluster("t").limit("holder").apply();
    assert_eq!(
        run.changes(),
        ["holder: file[/etc/issuer-1]", "holder: file[/etc/issuer-2]"]
    );
}

#[test]
fn values_have_a_size_limit() {
    const MAX_VALUE_BYTES: usize = 1024 * 1024;
    let mut fake = fake_cluster(&"t".repeat(MAX_VALUE_BYTES));
    fake.prepare("issuer-2", |system| {
        system.with_output(["token", "lab"], "t".repeat(MAX_VALUE_BYTES + 1))
    });
    let failures = fake.apply().failures();
    assert!(failures[1].contains("exceeds the limit"), "{failures:?}");
    let system = fake.host("holder").system();
    assert_eq!(system.text("/etc/issuer-1").unwrap().len(), MAX_VALUE_BYTES);
    assert!(system.text("/etc/issuer-2").is_none());
}

#[test]
#[should_panic(expected = "`isuer-*` matches no host: choose from holder,issuer-[1-2]")]
fn fake_cluster_rejects_a_misspelled_host() {
    fake_cluster("t").limit("isuer-*");
}
