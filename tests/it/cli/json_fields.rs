//! Compares the names of JSON fields and metrics with snapshots, because scripts and dashboards read them.

use crate::fields::Fields;
use crate::restored::{PUBLISH, Restored};
use mesos_iac::testing::simulated_hosts::{SimulatedFleet, SimulatedNews};
use rustix::fs::{FlockOperation, flock};
use std::net::TcpListener;

impl Fields {
    /// Runs a command, asserts its exit code, and records the fields of its output.
    #[track_caller]
    fn record(&mut self, program: &Restored, status: i32, line: &str) {
        let stdout = program.expect(status, &format!("--format json {line}")).stdout;
        self.record_output(line.split(' ').next().unwrap(), &stdout);
    }
}

#[test]
fn fields_of_definitions_match_the_snapshot() {
    let (site, mut fields) = (Restored::new("site"), Fields::default());
    fields.record(&site, 1, "check --set site.has_extras=maybe");
    fields.record(&site, 1, "check --set site.is_careless=true");
    for line in [
        "lints",
        "lints world-writable",
        "render",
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

    let workloads = Restored::of_example("marathon_apps", "");
    fields.record(&workloads, 0, "list workloads");
    fields.record(&workloads, 0, "render");
    let shop = Restored::shop("pulled");
    fields.record(&shop, 0, "list hosts");
    fields.record(&shop, 0, "secrets list");
    fields.assert_snapshot("definitions");
}

#[test]
fn fields_of_runs_match_the_snapshot() {
    let (site, mut fields) = (Restored::new("site"), Fields::default());
    let mut run = |program, status, line: &str| fields.record(program, status, &format!("{line} --sandbox hosts"));
    run(&site, 0, "apply");
    site.write("hosts/web-2/etc/shop/release", "drifted\n");
    run(&site, 2, "status --detailed-exitcode");
    run(&site, 0, "plan --only file[/etc/shop/release]");
    run(&site, 0, "orphans --set site.has_extras=false");
    run(&site, 0, "forget file[/etc/shop/forgotten] --set site.has_extras=false");
    run(&site, 0, "apply --prune --set site.has_extras=false");
    std::fs::remove_file(site.lab.path("hosts/web-1/etc/shop/second")).unwrap();
    site.write("hosts/web-1/etc/shop/second/obstacle", "");
    run(&site, 4, "apply --set site.release=2");
    run(&site, 4, "pending --set site.release=2");
    run(&site, 0, "history --all");
    let lock = std::fs::File::open(site.lab.path("hosts/web-2/.mesos-iac/state/lock")).unwrap();
    flock(&lock, FlockOperation::LockExclusive).unwrap();
    run(&site, 6, "apply --limit web-2");

    let apps = Restored::new("rolling_apps");
    run(&apps, 0, "apply");
    run(&apps, 0, "plan --set demo.release=2 -o plan.json");
    run(&apps, 3, "apply --set demo.release=2 --pause-after 1");
    let workloads = Restored::of_example("marathon_apps", "");
    run(&workloads, 0, "deploy --plan");
    fields.record(&apps, 0, "show plan.json");

    let shop = Restored::shop("pulled").with("1ed8d685/sandbox");
    for line in ["history --all", "secrets held", "status --metrics drift.prom"] {
        fields.record(&shop, 0, &format!("{line} --sandbox sandbox --limit web-1"));
    }
    fields.record_metrics(&shop.lab.read("drift.prom"));
    let guarded = Restored::shop("windows").with("4bb67a21/sandbox");
    fields.record(&guarded, 4, "status --sandbox sandbox");
    guarded.write("old/web-1/etc/motd", "written by hand\n");
    fields.record(&guarded, 0, "plan --sandbox old -o plan.json");
    fields.record(&guarded, 0, "show plan.json");
    guarded.expect(0, "diff --save old.json");
    fields.record(&guarded, 0, "diff --against-file old.json --set shop.has_extra=false");

    // The host is a server of this test that closes each connection at once.
    let server = TcpListener::bind("127.0.0.1:0").unwrap();
    let port = server.local_addr().unwrap().port();
    std::thread::spawn(move || server.incoming().for_each(drop));
    site.write(
        "at.toml",
        &format!("[host.web-1]\naddress = '127.0.0.1'\nport = {port}\n"),
    );
    let options = "--limit web-1 --inputs at.toml --ssh-config none";
    fields.record(&site, 5, &format!("facts {options}"));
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
    fields.record(&site, 0, "mirror verify mirror/packages");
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
    fields.record(&shop, 0, "store policy s3://bucket/shop");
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
        (0, "promote --continue --undo halt"),
        (0, "promote *"),
        (0, "rollback"),
    ] {
        fleet.follow(|| fields.record(&shop, status, line)).unwrap();
    }

    fleet.failure = Some("no space".to_owned());
    let third = format!("{PUBLISH} --set pulled.release=3 --undo rollback");
    fleet.follow(|| fields.record(&shop, 4, &third)).unwrap();
    fleet.report(2, SimulatedNews::PushBy("anna")).unwrap();
    fields.record(&shop, 4, "status --from store --metrics pull.prom");
    fields.record_metrics(&shop.lab.read("pull.prom"));
    for line in ["store rotate read", "store clean", "approve --new-key"] {
        fields.record(&shop, 0, line);
    }
    fields.assert_snapshot("pull");
}

#[test]
fn fields_of_approvals_match_the_snapshot() {
    let shop = Restored::shop("windows")
        .with_site("4bb67a21")
        .with("4bb67a21/approvers");
    let (mut fields, approve) = (Fields::default(), "approve --approver-key file:approvers/cleo");
    let hosts = ["web-1", "web-2"].map(str::to_owned);
    SimulatedFleet::enroll(&shop.lab.path(".machines"), "shop", None, &hosts).unwrap();
    fields.record(&shop, 0, "status --from store");
    fields.record(&shop, 3, approve);

    let proposal = shop.events(&[3], approve, "proposal").remove(0);
    fields.record(&shop, 0, &format!("{approve} {}", proposal["code"].as_str().unwrap()));
    fields.record(&shop, 0, "history --from store --since 36500d");
    fields.record(&shop, 0, "store approvals --off");
    fields.assert_snapshot("approvals");
}
