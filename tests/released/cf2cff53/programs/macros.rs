//! Uses each macro and derive with each of its arguments.

use mesos_iac::cli::{CommandCx, CommandError, CommandOutput, clap};
use mesos_iac::prelude::*;
use serde::{Deserialize, Serialize};

#[derive(Attributes)]
#[attributes(prefix = "pinned")]
pub struct Settings {
    /// Port of the server.
    #[attr(default = 80)]
    port: u16,
    #[attr(name = "is-main", default = false)]
    is_main: bool,
    #[attr(default = "192.0.2.1")]
    gateway: std::net::IpAddr,
    #[attr(default = ["a", "b"])]
    names: Vec<String>,
    rack: String,
}

#[derive(Debug, Clone, Serialize, Deserialize, Resource)]
#[resource(kind = "pinned.note", key = name, version = 2)]
pub struct Note {
    name: String,
}

impl Converge for Note {
    fn check(&self, _: &dyn ReadSystem) -> Result<Check> {
        Ok(Diff::new().into())
    }

    fn apply(&self, _: &dyn System, _: &Diff) -> Result<()> {
        Ok(())
    }
}

#[derive(Template)]
#[template("outer.j2")]
struct FromFile {
    port: u16,
}

#[derive(Template)]
#[template(source = "{{ names | join(',') }}\n")]
struct FromSource<'a> {
    names: &'a [&'a str],
}

#[derive(Debug, Clone, PartialEq)]
struct Api;

impl Endpoint for Api {}

#[derive(Role, Clone)]
#[role(name = "pinned-base")]
#[resource(file("/etc/base").content("base\n"))]
struct Base;

#[derive(Role, Clone)]
#[role(name = "pinned-extra")]
#[expose(Api)]
#[resource(file("/etc/extra").content("extra\n"))]
struct Extra;

#[derive(Role, Clone)]
#[role(name = "pinned-server", attributes = Settings)]
#[include(Base)]
#[include(Extra, when = is_main)]
#[expose(Api, when = !is_main)]
#[after(role::<Base>())]
#[after(role::<Extra>(), when = is_main)]
#[resource(Note { name: self.note.to_owned() })]
#[resource(first = file("/etc/a").content(FromFile { port: cx.get(Settings::PORT)? }))]
#[resource(second = file("/etc/b").content(FromSource { names: &["a", "b"] }), when = rack == "r1" && port != 80)]
#[resource(file("/etc/c").content(template!("outer.j2", Settings)), when = (is_main || rack == "r2") && { Condition::os("debian") })]
#[resource(file("/etc/d").content(template!(
    source = "{{ gateway }} {{ names }} {{ cluster.name }} {{ host.name }} {{ host.address }} {{ host.appliance }} {{ host.os }} {{ host.os_version }} {{ host.family }} {{ host.arch }}\n",
    Settings
)), when = { Settings::IS_MAIN })]
#[resource(service("server").running().restart_on((first, second)))]
struct Server {
    note: &'static str,
}

#[derive(Hosts)]
enum Machines {
    #[host("db", addr("192.0.2.9"), appliance("database"), arch(Arch::x86_64()), set(Settings::IS_MAIN, true), set(Settings::PORT, 81))]
    Db,
    #[host("web-[1-2]")]
    Web,
}

pub fn cluster() -> Result<Cluster> {
    let _ = (Machines::Web.hosts(), Machines::Web.pattern());
    Cluster::new("macros")
        .set(Settings::RACK, "r1")
        .role(Server { note: "hello" })
        .appliance(appliance("database"))
        .hosts(Machines::all().os(Os::debian("12")))
        .hosts_matching(Machines::Web, |host| host.set(Settings::RACK, "r2"))
        .build()
}

fn count(cx: CommandCx<'_>) -> Result<CommandOutput, CommandError> {
    Ok(CommandOutput::new(format!("{}\n", cx.cluster()?.hosts().len())))
}

fn do_nothing(_: &[std::ffi::OsString]) -> std::process::ExitCode {
    std::process::ExitCode::SUCCESS
}

mesos_iac::program_command!(|| clap::Command::new("count"), count);
mesos_iac::agent_command!("do-nothing" => do_nothing);

pub fn assert_idempotent() {
    mesos_iac::assert_idempotent!(cluster());
    mesos_iac::testing::assert_idempotent!(cluster(), |system| system.with_command(["true"], 0));
}

pub fn assert_snapshots() {
    mesos_iac::assert_cluster_snapshot!("macros", cluster());
}
