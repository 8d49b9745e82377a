//! Tests the content that travels in a bundle or beside it.

use super::site::{CANARY, PASSWORD, Site};
use super::{Test, tests};
use crate::deb;
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use sha2::{Digest as _, Sha256};
use std::fs;

pub(super) const TESTS: &[Test] = tests![
    large_text_is_stored_once,
    value_of_another_host_is_fixed_by_publish,
    orphan_stays_until_an_operator_prunes,
    package_of_a_mirror_comes_from_the_store,
    secret_is_in_no_object_journal_or_output,
];

/// Returns the files with a text in plain form or in base64, among the store, the state of a host, and its journal.
/// Includes the managed files, to show that the search works.
fn find_copies(site: &Site<'_>, host: &str, text: &str) -> String {
    // The encoding depends on the position of the text in a group of three bytes.
    let encoded = [0, 1, 2]
        .map(|skipped| BASE64.encode(&text[skipped..skipped + 15]))
        .join(" -e ");
    let places = "/etc/password /etc/text /mnt/store /var/lib/mesos-iac /run/mesos-iac* /var/log /tmp /var/tmp";
    site.bed.run_on(
        host,
        &format!("journalctl -o export >/tmp/journal && echo $(grep -rlsF -e {text} -e {encoded} {places})"),
    )
}

fn large_text_is_stored_once(site: &mut Site<'_>) {
    let objects = site.shared("store/objects");
    let count_large = || {
        fs::read_dir(&objects)
            .unwrap()
            .filter(|entry| entry.as_ref().unwrap().metadata().unwrap().len() > 60_000)
            .count()
    };
    let before = count_large();
    // These digests cannot be compressed below 64,000 bytes.
    let text: String = (0..2000_u32)
        .map(|line| BASE64.encode(Sha256::digest(line.to_be_bytes())) + "\n")
        .collect();
    site.set("TEXT", &text);
    site.publish("", 0);
    site.assert_file(site.nodes, "/etc/text", &text);
    site.roll_out("");
    assert_eq!(count_large(), before + 1);
    site.bed
        .run_on("node-01", &format!("grep -rF {} /mnt/store; test $? = 1", &text[..40]));
}

fn value_of_another_host_is_fixed_by_publish(site: &mut Site<'_>) {
    let [first, second] = ["f6Gp1sJu4Ne8", "b9Rw3yKa7Cm2"].map(|word| format!("{word}{CANARY}"));
    site.set("CASE", "value");
    site.bed.write_file("node-01", "/etc/token", "600", first.as_bytes());
    site.publish("", 0);
    site.assert_file(&["node-02"], "/etc/text", &first);
    site.bed.write_file("node-01", "/etc/token", "600", second.as_bytes());
    site.bed.run_on("node-02", "rm /etc/text && mesos-iac-agent pull");
    site.assert_file(&["node-02"], "/etc/text", &first);
    site.publish("", 0);
    site.assert_file(&["node-02"], "/etc/text", &second);
    assert_eq!(find_copies(site, "node-02", &second), "/etc/text\n");
}

fn orphan_stays_until_an_operator_prunes(site: &mut Site<'_>) {
    for case in ["extra", ""] {
        site.set("CASE", case);
        site.publish("", 0);
    }
    site.bed.run_on("node-01", "rm /etc/password && mesos-iac-agent pull");
    site.assert_file(site.nodes, "/etc/password", PASSWORD);
    site.assert_file(site.nodes, "/etc/extra", "extra");
    site.run("apply --prune", 0);
    site.bed.run_on("node-01", "test ! -e /etc/extra");
}

fn package_of_a_mirror_comes_from_the_store(site: &mut Site<'_>) {
    deb::build(&site.bed.path("packages"), "pulled", "1.5", "", "none");
    site.run("mirror lock packages", 0);
    site.set("CASE", "mirror");
    site.publish("", 0);
    for host in site.nodes {
        assert_eq!(
            site.bed.run_on(host, "dpkg-query -W -f '${Status} ${Version}' pulled"),
            "install ok installed 1.5"
        );
    }
    site.assert_file(site.nodes, "/opt/pulled", &"1.5".repeat(50_000));
}

/// Each command of the area is searched for secrets. This test adds a diff, a failure that prints one, and all logs.
fn secret_is_in_no_object_journal_or_output(site: &mut Site<'_>) {
    let show = |site: &Site<'_>, command: &str, text: &str| {
        for format in ["human", "json"] {
            site.start(&format!("{command} --from=store -vv --format={format}"))
                .wait()
                .assert_output_contains(text);
        }
    };
    site.set("MESOS_IAC_LOG", "trace");
    site.enroll(site.nodes, "--drift=report --drift-every=2s");
    site.bed.run_on("node-01", "echo drift >>/etc/password");
    site.await_state(&["node-01"], "drifted");
    show(site, "status", "/etc/password");
    site.enroll(site.nodes, "");
    site.await_success("node-01", "! grep -q drift /etc/password");

    site.set("CASE", "derived");
    site.publish("", 0);
    site.bed.run_on(
        "node-01",
        r#"[ "$(base64 -d /etc/derived)" = "app:$(cat /etc/password)" ]"#,
    );

    site.set("CASE", "leak");
    site.publish("-vv", 4);
    show(site, "status", "42-leaks");
    show(site, "history", "command[leak]");
    // The edit by hand has left a copy, which only root can read.
    let copy = "/var/lib/mesos-iac/originals/etc/password";
    site.bed.run_on(
        "node-01",
        &format!("grep drift {copy} && ! runuser -u nobody cat {copy} && rm {copy}"),
    );
    for host in site.nodes {
        site.bed.run_on(host, "mesos-iac-agent status >/tmp/status");
        assert_eq!(find_copies(site, host, PASSWORD), "/etc/password\n");
    }
    site.discard();
}
