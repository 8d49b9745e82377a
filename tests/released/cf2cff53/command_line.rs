//! Pins the command line: exit codes, JSON fields, and the names of kinds, lints and attributes.

use crate::frozen::Frozen;
use crate::pins::assert_kept;
use mesos_iac::cli::exit_code;
use rustix::fs::{FlockOperation, flock};
use serde_json::Value;
use std::collections::BTreeSet;
use std::fs;
use std::net::TcpListener;

#[test]
fn kinds_lints_and_attributes_keep_names() {
    let program = Frozen::new("cf2cff53/providers");
    let parse = |line: &str| serde_json::from_str::<Value>(&program.expect(0, line).stdout).unwrap();
    let mut lines = BTreeSet::new();
    // A saved plan is rejected if the version of one of its kinds has changed.
    for (name, version) in parse("kinds").as_object().unwrap() {
        lines.insert(format!("kind {name}, version {version}"));
    }
    for lint in parse("lints --format json").as_array().unwrap() {
        lines.insert(format!("lint {}", lint["name"].as_str().unwrap()));
    }
    for attribute in parse("list attributes --all --format json").as_array().unwrap() {
        let name = attribute["attribute"].as_str().unwrap();
        if name.starts_with("machine.") || name.starts_with("zookeeper.") {
            let (kind, default) = (&attribute["type"], &attribute["default"]);
            lines.insert(format!("attribute {name}, type {kind}, default {default}"));
        }
    }
    assert_kept("cf2cff53/pins/names.txt", &lines);
}

#[test]
fn exit_codes_keep_their_values() {
    use exit_code::{CHANGED, FAILED, INCOMPLETE, LOCKED, STOPPED, SUCCESS, UNREACHABLE, USAGE};
    assert_eq!([SUCCESS, USAGE, CHANGED, INCOMPLETE], [0, 1, 2, 3]);
    assert_eq!([FAILED, UNREACHABLE, LOCKED, STOPPED], [4, 5, 6, 130]);
    let site = Frozen::new("cf2cff53/site");
    site.expect(1, "apply --unknown");
    site.expect(1, "check --set site.unknown=1");
    site.expect(1, "check --set site.is_careless=true --deny-warnings");
}

/// Fields of JSON outputs, as lines of the form `COMMAND TAG PATH: TYPE`.
#[derive(Default)]
pub(crate) struct Fields(pub(crate) BTreeSet<String>);

impl Fields {
    /// Fields whose values are fixed words that programs compare.
    const KEYWORDS: [&str; 5] = ["result", "outcome", "ownership", "action", "removal"];

    /// Runs a command with `--format json`, asserts its exit code, and records the fields of its output.
    #[track_caller]
    pub(crate) fn record(&mut self, program: &Frozen, status: i32, line: &str) {
        let stdout = program.expect(status, &format!("--format json {line}")).stdout;
        assert!(!stdout.is_empty(), "`{line}` printed nothing");
        let is_name = |word: &&str| word.chars().all(|c| c.is_ascii_lowercase());
        let command = line
            .split(' ')
            .take_while(is_name)
            .take(2)
            .collect::<Vec<_>>()
            .join(" ");
        for value in serde_json::Deserializer::from_str(&stdout).into_iter::<Value>() {
            let value = value.unwrap();
            let tag = value["type"].as_str().or(value["event"].as_str()).unwrap_or_default();
            self.add(&format!("{command} ({tag}) "), &value);
        }
    }

    fn add(&mut self, path: &str, value: &Value) {
        let is_keyword = path
            .rsplit('.')
            .next()
            .is_some_and(|name| Self::KEYWORDS.contains(&name));
        let kind = match value {
            Value::Null => "null",
            Value::Bool(_) => "boolean",
            Value::Number(_) => "number",
            Value::String(word) if is_keyword => &format!("\"{word}\""),
            Value::String(_) => "string",
            Value::Array(items) => {
                items.iter().for_each(|item| self.add(&format!("{path}[]"), item));
                "array"
            }
            Value::Object(fields) => {
                for (name, field) in fields {
                    self.add(&format!("{path}.{name}"), field);
                }
                "object"
            }
        };
        self.0.insert(format!("{path}: {kind}"));
    }
}

#[test]
fn definitions_keep_json_fields() {
    let mut fields = Fields::default();
    let site = Frozen::new("cf2cff53/site");
    fields.record(&site, 0, "check --set site.is_careless=true");
    fields.record(&site, 1, "check --set site.has_extras=maybe");
    fields.record(&site, 0, "lints");
    fields.record(&site, 0, "lints world-writable");
    fields.record(&site, 0, "explain web-1");
    fields.record(&site, 0, "explain web-1 site.release --set site.release=2");
    fields.record(&site, 0, "explain web-1 /etc/shop/second");
    fields.record(&site, 0, "explain web-1 /etc/shop/open");
    fields.record(&site, 0, "explain web-1 service[shop]");
    for program in ["cf2cff53/rolling_apps", "cf2cff53/workloads", "137d23b/stacki_mesos"] {
        let program = Frozen::new(program);
        for subject in ["hosts", "roles", "attributes", "resources", "workloads"] {
            fields.record(&program, 0, &format!("list {subject}"));
        }
        fields.record(&program, 0, "check");
        fields.record(&program, 0, "render");
    }
    assert_kept("cf2cff53/pins/json/definitions.txt", &fields.0);
}

#[test]
fn runs_keep_json_fields_and_exit_codes() {
    let mut fields = Fields::default();
    let site = Frozen::new("cf2cff53/site");
    let mut run = |status, line: &str| fields.record(&site, status, &format!("{line} --sandbox hosts"));
    run(2, "plan --detailed-exitcode --confirm");
    run(2, "apply --detailed-exitcode");
    run(0, "apply --detailed-exitcode");
    site.write("hosts/web-2/etc/shop/release", "drifted\n");
    run(2, "status --detailed-exitcode");
    run(0, "plan --only file[/etc/shop/release]");
    run(0, "orphans --set site.has_extras=false");
    run(0, "forget file[/etc/shop/forgotten] --set site.has_extras=false");
    run(0, "apply --prune --set site.has_extras=false");
    fs::remove_file(site.path("hosts/web-1/etc/shop/second")).unwrap();
    site.write("hosts/web-1/etc/shop/second/obstacle", "");
    run(4, "apply --set site.release=2");
    run(4, "pending --set site.release=2");
    let lock = fs::File::open(site.path("hosts/web-2/.mesos-iac/state/lock")).unwrap();
    flock(&lock, FlockOperation::LockExclusive).unwrap();
    run(6, "apply --limit web-2");

    let apps = Frozen::new("cf2cff53/rolling_apps");
    let mut run = |status, line: &str| fields.record(&apps, status, &format!("{line} --sandbox hosts"));
    run(0, "apply");
    run(0, "plan --set demo.release=2 -o plan.json");
    run(3, "apply --set demo.release=2 --pause-after 1");
    run(0, "apply --set demo.release=2");
    fields.record(&apps, 0, "show plan.json");

    let k3s = Frozen::new("cf2cff53/k3s_join_token");
    fields.record(&k3s, 0, "plan --sandbox hosts");
    fields.record(&k3s, 0, "apply --sandbox hosts");
    k3s.write("hosts/server/var/lib/rancher/k3s/server/node-token", "test-token\n");
    fields.record(&k3s, 0, "apply --sandbox hosts");

    let workloads = Frozen::new("cf2cff53/workloads");
    fields.record(&workloads, 0, "deploy --plan --sandbox hosts");
    fields.record(&workloads, 0, "deploy --sandbox hosts");
    assert_kept("cf2cff53/pins/json/runs.txt", &fields.0);
}

#[test]
fn unreachable_hosts_keep_json_and_exit_code() {
    // The host is a server of this test that closes each connection at once.
    let server = TcpListener::bind("127.0.0.1:0").unwrap();
    let port = server.local_addr().unwrap().port();
    std::thread::spawn(move || server.incoming().for_each(drop));
    let site = Frozen::new("cf2cff53/site");
    site.write(
        "at.toml",
        &format!("[host.web-1]\naddress = \"127.0.0.1\"\nport = {port}\n"),
    );
    let options = "--limit web-1 --inputs at.toml --ssh-config none";
    let mut fields = Fields::default();
    fields.record(&site, 5, &format!("facts {options}"));
    fields.record(&site, 5, &format!("run {options} -- true"));
    fields.record(&site, 5, &format!("fetch /etc/motd --output copies {options}"));
    assert_kept("cf2cff53/pins/json/unreachable.txt", &fields.0);
}

#[test]
fn tools_keep_json_fields_and_exit_codes() {
    let mut fields = Fields::default();
    let mut program = Frozen::new("cf2cff53/providers").with("cf2cff53/stored/machines");
    fields.record(&program, 0, "launch --write-only --machines machines");
    program.program = "cf2cff53/launched";
    fields.record(&program, 0, "launch --plan --machines machines");
    fields.record(&program, 0, "launch --plan --machines machines --set machine.cpus=4");
    fields.record(&program, 0, "terminate --yes --machines machines");

    let mut program = Frozen::new("cf2cff53/site").with("cf2cff53/stored/mirror");
    fields.record(&program, 0, "mirror lock mirror/packages --lock new.lock");
    fields.record(&program, 0, "mirror verify mirror/packages");
    fields.record(&program, 0, "mirror build mirror/packages -o built");

    program.program = "mesos-iac";
    program.write("hosts.ini", "[web]\nweb-1 ansible_host=192.0.2.1\n");
    program.write("app.json", r#"{"id": "/web", "cmd": "serve"}"#);
    program.write(
        "spec.json",
        r#"{"nodeGroups": [{"name": "a", "instanceNum": 1, "haFlag": "on"}]}"#,
    );
    program.write("node.xml", "<kickstart><package>vim</package><other/></kickstart>");
    fields.record(&program, 0, "import ansible hosts.ini");
    fields.record(&program, 0, "import marathon app.json");
    fields.record(&program, 3, "import bde spec.json");
    fields.record(&program, 3, "import stacki node.xml");
    program.expect(1, "import ansible missing.ini");
    assert_kept("cf2cff53/pins/json/tools.txt", &fields.0);
}
