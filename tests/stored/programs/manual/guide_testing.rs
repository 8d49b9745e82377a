//! docs/guide/testing.md

mod line_14 {
use mesos_iac::prelude::*;
use mesos_iac::testing::test_hosts;

#[derive(Role, Clone)]
#[role(name = "web")]
#[resource(package("nginx"))]
#[resource(site = file("/etc/nginx/conf.d/site.conf").content("server { listen 80; }\n"))]
#[resource(service("nginx").enabled().running().restart_on(site))]
struct Web;

fn cluster() -> Result<Cluster> {
    Cluster::new("lab").hosts(hosts("web-[1-2]").role(Web)).build()
}

fn lab_matches_snapshot() {
    mesos_iac::assert_grouped_snapshot!("lab", cluster());
}

fn second_run_changes_nothing() {
    mesos_iac::assert_idempotent!(cluster());
}

fn web_hosts_run_nginx() {
    for host in test_hosts(cluster()).hosts() {
        host.assert(service("nginx").enabled().running());
    }
}
}

mod line_97 {
fn main() {
use mesos_iac::prelude::*;

#[derive(Role, Clone)]
#[role(name = "keys")]
#[resource(command(["ssh-keygen", "-A"]).creates("/etc/ssh/ssh_host_ed25519_key"))]
struct Keys;

let cluster = Cluster::new("lab").hosts(host("one").role(Keys)).build();
mesos_iac::assert_idempotent!(cluster, |system| {
    let key = AbsPath::new("/etc/ssh/ssh_host_ed25519_key").unwrap();
    system.with_command_that_makes(["ssh-keygen", "-A"], &key)
});
}
}

mod line_137 {
use mesos_iac::prelude::*;
use mesos_iac::servers::{TimeSettings, TimeSync};

fn time_sync() {
    let test = mesos_iac::test_role!(TimeSync)
        .on([Os::debian("12"), Os::rocky("9")])
        .case("local", |host| host.set(TimeSettings::SOURCES, ["ntp.example.org"]))
        .rejects("invalid source of time", |host| host.set(TimeSettings::SOURCES, ["a b"]))
        .run();

    test.host("rocky-9").assert(service("chronyd").running());
    assert!(test.host("debian-12-local").text("/etc/chrony/chrony.conf").contains("ntp.example.org"));
}
}

mod line_217 {
fn main() {
use mesos_iac::prelude::*;
use mesos_iac::testing::FakeCluster;

#[derive(Debug, Clone)]
struct PublicKey(Observed);
impl Endpoint for PublicKey {}

#[derive(Role, Clone)]
#[role(name = "mesh")]
struct Mesh;

impl Declares for Mesh {
    fn expose(&self, cx: &mut ExposeCx<'_>) -> Result<()> {
        let key = cx.observe(output_of(["show-key"]).early())?;
        cx.expose(PublicKey(key));
        Ok(())
    }

    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        for (peer, PublicKey(key)) in cx.endpoints::<PublicKey>() {
            cx.add(file(format!("/etc/{}.pub", peer.name())).content(key));
        }
        Ok(())
    }
}

let cluster = Cluster::new("lab").hosts(hosts("node-[1-2]").role(Mesh)).build().unwrap();
let mut fake = FakeCluster::new(&cluster).unwrap();
fake.prepare("node-1", |system| system.with_output(["show-key"], "one\n"));
fake.prepare("node-2", |system| system.with_output(["show-key"], "two\n"));

assert_eq!(fake.disconnect("node-2").apply().changes(), ["node-1: file[/etc/node-1.pub]"]);
assert!(fake.apply().failures().is_empty());
assert_eq!(fake.host("node-1").system().text("/etc/node-2.pub").unwrap(), "two");
}
}

mod line_271 {
fn main() {
use mesos_iac::prelude::*;
use mesos_iac::{InputValue, Inputs, RawValue};

#[derive(Attributes)]
struct Site {
    domain: String,
}

#[derive(Role, Clone)]
#[role(name = "domain", attributes = Site)]
#[resource(file("/etc/domain").content(template!(source = "{{ domain }}\n", Site)))]
struct Domain;

fn cluster() -> Result<Cluster> {
    Cluster::new("lab").role(Domain).hosts(host("web")).build()
}

fn test_cluster() -> Result<Cluster> {
    let domain = InputValue {
        key: "domain".into(),
        value: RawValue::Text("example.com".into()),
        origin: "test".into(),
    };
    let inputs = Inputs { attributes: vec![domain], hosts: vec![] };
    Ok(cluster()?.with_inputs(&inputs)?)
}

assert!(cluster().unwrap().compile().is_err());
mesos_iac::assert_idempotent!(test_cluster());
}
}

mod line_308 {
fn templates_render() {
    mesos_iac::testing::render_every_template().unwrap();
}
}
