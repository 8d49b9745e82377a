//! Compares the names of JSON fields and metrics with snapshots, because scripts and dashboards read them.

use crate::restored::{PUBLISH, Restored};
use crate::support::assert_snapshot;
use mesos_iac::testing::simulated_hosts::{SimulatedFleet, SimulatedNews};
use serde_json::Value;
use std::collections::{BTreeMap, BTreeSet};
use std::net::TcpListener;

/// The names of the fields in each object, by its command, its event and its path.
#[derive(Default)]
struct Fields(BTreeMap<String, BTreeSet<String>>);

impl Fields {
    /// Runs a command, asserts its exit code, and records the fields of its output.
    #[track_caller]
    fn record(&mut self, program: &Restored, status: i32, line: &str) {
        let stdout = program.expect(status, &format!("--format json {line}")).stdout;
        assert!(!stdout.is_empty(), "`{line}` printed nothing");
        let command = line.split(' ').next().unwrap();
        for value in serde_json::Deserializer::from_str(&stdout).into_iter::<Value>() {
            let value = value.unwrap();
            // Events that only a slow run has would make the snapshot unstable.
            match value["type"].as_str().or(value["event"].as_str()) {
                Some("waiting" | "host_alive") => {}
                Some(event) => self.add(event, &value),
                None => self.add(command, &value),
            }
        }
    }

    fn add(&mut self, path: &str, value: &Value) {
        for item in value.as_array().into_iter().flatten() {
            self.add(path, item);
        }
        for (name, field) in value.as_object().into_iter().flatten() {
            self.0.entry(path.to_owned()).or_default().insert(name.clone());
            // The tests of stored formats have the fields of plans and resources.
            if !["plan", "resource", "cpu"].contains(&name.as_str()) {
                self.add(&format!("{path}.{name}"), field);
            }
        }
    }

    fn record_metrics(&mut self, text: &str) {
        for line in text.lines().filter(|line| !line.starts_with('#')) {
            let (name, rest) = line.split_once(['{', ' ']).unwrap();
            let labels = rest
                .split("\",")
                .filter_map(|pair| Some(pair.split_once("=\"")?.0.to_owned()));
            self.0.entry(format!("metric {name}")).or_default().extend(labels);
        }
    }

    #[track_caller]
    fn assert_snapshot(self, name: &str) {
        let lines = self
            .0
            .into_iter()
            .map(|(path, names)| format!("{path}: {}", Vec::from_iter(names).join(" ")));
        assert_snapshot(&format!("json_fields__{name}"), lines.collect::<Vec<_>>().join("\n"));
    }
}

#[test]
fn fields_of_definitions_match_the_snapshot() {
    let (site, mut fields) = (Restored::new("site"), Fields::default());
    fields.record(&site, 1, "check --set site.has_extras=maybe");
    for line in [
        "check --set site.is_careless=true",
        "lints world-writable",
        "explain web-1",
        "explain web-1 site.release --set site.release=2",
        "explain web-1 /etc/shop/open",
        "explain web-1 service[shop]",
    ] {
        fields.record(&site, 0, line);
    }

    let apps = Restored::new("rolling_apps");
    for subject in ["hosts", "roles", "attributes", "resources", "kinds"] {
        fields.record(&apps, 0, &format!("list {subject}"));
    }
    apps.expect(0, "diff --save old.json");
    fields.record(&apps, 0, "diff --against-file old.json --set demo.release=2");
    fields.assert_snapshot("definitions");
}

#[test]
fn fields_of_runs_match_the_snapshot() {
    let (site, mut fields) = (Restored::new("site"), Fields::default());
    let mut run = |program, status, line: &str| fields.record(program, status, &format!("{line} --sandbox hosts"));
    run(&site, 0, "apply");
    site.write("hosts/web-2/etc/shop/release", "drifted\n");
    run(&site, 2, "status --detailed-exitcode");
    run(&site, 0, "forget file[/etc/shop/forgotten] --set site.has_extras=false");
    run(&site, 0, "apply --prune --set site.has_extras=false");
    std::fs::remove_file(site.lab.path("hosts/web-1/etc/shop/second")).unwrap();
    site.write("hosts/web-1/etc/shop/second/obstacle", "");
    run(&site, 4, "apply --set site.release=2");
    run(&site, 0, "history --all");

    let apps = Restored::new("rolling_apps");
    run(&apps, 0, "apply");
    run(&apps, 0, "plan --set demo.release=2");
    run(&apps, 3, "apply --set demo.release=2 --pause-after 1");
    let workloads = Restored::of_example("marathon_apps", "");
    run(&workloads, 0, "deploy --plan");

    // The host is a server of this test that closes each connection at once.
    let server = TcpListener::bind("127.0.0.1:0").unwrap();
    let port = server.local_addr().unwrap().port();
    std::thread::spawn(move || server.incoming().for_each(drop));
    site.write(
        "at.toml",
        &format!("[host.web-1]\naddress = '127.0.0.1'\nport = {port}\n"),
    );
    let options = "--limit web-1 --inputs at.toml --ssh-config none";
    fields.record(&site, 5, &format!("run {options} -- true"));
    fields.record(&site, 5, &format!("fetch /etc/motd --output copies {options}"));
    fields.assert_snapshot("runs");
}

#[test]
fn fields_of_tools_match_the_snapshot() {
    let mut fields = Fields::default();
    let providers = Restored::new("providers").with("cf2cff53/machines");
    fields.record(&providers, 0, "launch --write-only --machines machines");
    let launched = Restored::new("launched").with("cf2cff53/machines");
    fields.record(&launched, 0, "launch --plan --machines machines --set machine.cpus=4");
    fields.record(&launched, 0, "terminate --yes --machines machines");

    let site = Restored::new("site").with("cf2cff53/mirror");
    fields.record(&site, 0, "mirror lock mirror/packages --lock new.lock");
    fields.record(&site, 0, "mirror build mirror/packages -o built");
    site.write("node.xml", "<kickstart><package>vim</package><other/></kickstart>");
    fields.record(&site, 3, "import stacki node.xml");
    site.write("ansible/hosts", "[web]\nweb-1\n");
    site.write(
        "ansible/site.yml",
        "- hosts: web\n  serial: 1\n  tasks:\n    - apt: name=nginx\n",
    );
    fields.record(
        &site,
        3,
        "import ansible ansible --into new --git https://example.org/mesos-iac",
    );
    fields.assert_snapshot("tools");
}

#[test]
fn fields_and_metrics_of_pulling_match_the_snapshot() {
    let (shop, mut fields) = (Restored::shop("pulled"), Fields::default());
    fields.record(&shop, 0, "store init");
    let hosts = ["web-1", "web-2", "web-3"].map(str::to_owned);
    let mut fleet = SimulatedFleet::enroll(&shop.lab.path(".machines"), "shop", None, &hosts).unwrap();
    fields.record(
        &shop,
        0,
        &format!("enroll --pool workers -o join.sh {}", shop.write_fake_agent()),
    );
    fleet.join("workers", &["one"]).unwrap();

    let second = format!("{PUBLISH} --set pulled.release=2");
    for (status, line) in [
        (0, &*format!("{PUBLISH} --plan")),
        (0, PUBLISH),
        (0, "pause web-2 --for 1h --reason repair"),
        (0, "resume web-2"),
        (0, "publish --renew"),
        (0, &format!("{second} --to web-1")),
        (0, "halt"),
        (0, "freeze --reason sale"),
        (0, "unfreeze"),
        (0, "promote --continue"),
        (0, "promote *"),
        (0, "rollback"),
    ] {
        fleet.follow(|| fields.record(&shop, status, line)).unwrap();
    }

    fleet.failure = Some("no space".to_owned());
    let third = format!("{PUBLISH} --set pulled.release=3");
    fleet.follow(|| fields.record(&shop, 4, &third)).unwrap();
    fleet.report(2, SimulatedNews::PushBy("anna")).unwrap();
    fields.record(&shop, 4, "status --from store --metrics pull.prom");
    fields.record_metrics(&shop.lab.read("pull.prom"));
    for line in ["store rotate read", "store clean", "approve --new-key"] {
        fields.record(&shop, 0, line);
    }
    fields.assert_snapshot("pull");
}
