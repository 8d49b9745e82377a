//! The command `store` with a directory. `tests/tools/stores.rs` has S3 and kills.

use super::simulation::Simulation;
use crate::support::Lab;
use serde_json::Value;
use std::fs;
use std::os::unix::fs::MetadataExt as _;
use std::process::Command;

const SITE_FILE: &str = ".machines/history.pull/site.json";

#[track_caller]
fn store(lab: &Lab, line: &str) -> Value {
    let words: Vec<_> = ["--format", "json", "store"]
        .into_iter()
        .chain(line.split(' '))
        .collect();
    serde_json::from_str(&lab.run(&words).expect(0).stdout).unwrap()
}

#[track_caller]
fn fails(lab: &Lab, line: &str, status: i32, message: &str) {
    let words: Vec<_> = ["store"].into_iter().chain(line.split(' ')).collect();
    let error = lab.run(&words).expect(status).stderr;
    assert!(
        error.contains(message) && error.contains("hint:") && !error.contains("canary"),
        "{error}"
    );
}

fn with_store() -> Lab {
    let lab = Lab::of_cluster("history");
    store(&lab, "init shared");
    lab
}

#[test]
fn init_is_repeatable_and_hides_keys_from_git() {
    let lab = Lab::of_cluster("history");
    fails(&lab, "clean", 1, "run `store init`");
    assert!(
        lab.run(&["store", "init"])
            .expect(0)
            .stdout
            .contains("back up the keys")
    );
    let site = lab.read(SITE_FILE);
    assert_eq!(store(&lab, "init")["created"], false);
    assert_eq!(lab.read(SITE_FILE), site);
    assert!(!site.contains("private-key"));
    let script = "git init -q && git ls-files --others --exclude-standard";
    let git = Command::new("sh")
        .args(["-c", script])
        .current_dir(lab.path(""))
        .output()
        .unwrap();
    assert_eq!(
        String::from_utf8_lossy(&git.stdout),
        format!(".machines/history.pull/.gitignore\n{SITE_FILE}\n")
    );
}

#[test]
fn init_takes_over_no_store_and_no_other_data() {
    let lab = with_store();
    let head = fs::read(lab.path("shared/head")).unwrap();
    fails(&lab, "init shared --machines other", 1, "not empty");
    fails(&lab, "init . --machines other", 1, "not empty");
    store(&lab, "init second --machines other");
    fails(&lab, "init shared --machines other", 1, "signature does not match");
    assert_eq!(fs::read(lab.path("shared/head")).unwrap(), head);
}

#[test]
fn init_follows_a_moved_store_and_keeps_other_settings() {
    let lab = with_store();
    store(&lab, "init --host-address /mnt/store");
    fs::rename(lab.path("shared"), lab.path("moved")).unwrap();
    fails(&lab, "init --store-patience 1s", 5, "not mounted");
    assert_eq!(store(&lab, "init moved")["host_address"], "/mnt/store");
    assert!(!lab.exists("shared"));
}

#[test]
fn bad_input_is_refused_before_anything_is_written() {
    let lab = Lab::of_cluster("history");
    fs::write(lab.path("text"), "canary").unwrap();
    for (line, message) in [
        ("init https://store.invalid", "expected a directory or"),
        ("init s3://", "invalid bucket"),
        ("init s3://b/../p", "invalid prefix"),
        (
            "init s3://b --endpoint http://a:canary@store.invalid",
            "without a login",
        ),
        ("init s3://b --endpoint http://store.invalid", "missing `--login`"),
        (
            "init s3://b --endpoint http://store.invalid --login file:text",
            "invalid login",
        ),
        ("init s3://b --endpoint http://store.invalid --ca text", "PEM"),
        ("init --login key:canary", "never the value itself"),
        ("init --root-key file:text", "invalid private key"),
        ("init --region north", "need a store in S3"),
        ("init --host-address mnt", "absolute path"),
        ("rotate read --keep-release", "only to the publish key"),
        ("policy", "missing address"),
    ] {
        fails(&lab, line, 1, message);
    }
    assert!(!lab.exists(".machines"));
}

#[test]
fn keys_can_move_to_other_sources() {
    let lab = with_store();
    for (role, rotated) in ["publish", "root"].map(|role| (role, store(&lab, &format!("rotate {role}")))) {
        let file = lab.path(rotated["key_file"].as_str().unwrap());
        assert_eq!(file.metadata().unwrap().mode() & 0o777, 0o600);
        fs::rename(file, lab.path(role)).unwrap();
    }
    fails(&lab, "rotate read", 1, "missing root key");
    fails(&lab, "init --root-key file:publish", 1, "lacks the current root key");
    store(&lab, "init --root-key file:root");
    fails(&lab, "rotate read --publish-key file:root", 1, "contains another key");
    let rotated = lab.run_with(&["store", "rotate", "read"], |command| {
        command
            .env("MESOS_IAC_PUBLISH_KEY", "env:KEY")
            .env("KEY", lab.read("root") + &lab.read("publish"));
    });
    assert!(rotated.expect(0).stdout.starts_with("key list 4 "));
    fails(&lab, "rotate workers", 1, "unknown key or pool");
    fails(&lab, "rotate login", 1, "no login");
}

#[test]
fn new_publish_key_repairs_a_damaged_head() {
    let lab = with_store();
    for junk in [vec![], vec![0; 1 << 20]] {
        fs::write(lab.path("shared/head"), junk).unwrap();
        for line in ["clean", "rotate root", "rotate publish --keep-release"] {
            fails(&lab, line, 4, "store rotate publish");
        }
        store(&lab, "rotate publish");
        store(&lab, "clean");
    }
}

#[test]
fn clean_plans_and_deletes_without_keys() {
    let (lab, object) = (with_store(), format!("shared/objects/{:064}", 0));
    fs::remove_dir_all(lab.path(".machines/history.pull/private")).unwrap();
    fs::File::create(lab.path(&object))
        .unwrap()
        .set_modified(std::time::UNIX_EPOCH)
        .unwrap();
    let planned = lab.run(&["store", "clean", "--plan"]).expect(0).stdout;
    assert_eq!(
        planned,
        "would delete 1 object, 0 reports and 0 history records (0 bytes)\n"
    );
    assert_eq!(store(&lab, "clean")["deleted"]["objects"], 1);
    assert!(!lab.exists(&object));
}

#[test]
fn policy_lets_hosts_write_only_reports() {
    let policy = store(&Lab::of_cluster("history"), "policy s3://fleet/shop/");
    assert_eq!(
        policy["Statement"][1]["Resource"].to_string(),
        r#"["arn:aws:s3:::fleet/shop/reports/*"]"#
    );
}

/// All hosts share one login, so only the secret name of a report keeps other hosts from overwriting it.
#[test]
fn hosts_can_read_no_report_id_and_no_host_key() {
    let mut site = Simulation::published();
    site.fleet.join("workers", &["one"]).unwrap();
    site.publish("--set simulated.release=2 --waves 100%").expect(0);
    site.run("pause web-1,workers --for 1h --reason disk-swap").expect(0);
    let mut hidden = Vec::new();
    for host in &site.fleet.hosts {
        hidden.push(host.report_name().rsplit('/').next().unwrap().to_owned());
    }
    for line in site.lab.read(".machines/simulated.pull/hosts").lines().skip(1) {
        let (signing, sealing) = line.rsplit(' ').next().unwrap().split_at(64);
        hidden.extend([signing.to_owned(), sealing.to_owned()]);
    }
    assert_eq!(hidden.len(), 8 + 2 * 7);

    let mut objects = site.objects();
    objects.retain(|path, _| !path.starts_with(site.object("reports")));
    let bytes: Vec<u8> = objects.into_values().flatten().collect();
    let text = String::from_utf8_lossy(&bytes);
    // The search is valid only while head, index and shards are plain JSON.
    for field in [r#""pauses":"#, r#""shards":"#, r#""rows":"#] {
        assert!(text.contains(field), "missing {field}");
    }
    for digits in hidden {
        assert!(!text.contains(&digits), "hosts can read {digits}");
    }
}
