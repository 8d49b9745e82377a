//! Declares the kinds and options that this release adds. Each host has one group of them.

use mesos_iac::kinds::support::{read_text, set_line};
use mesos_iac::prelude::*;
use serde::{Deserialize, Serialize};
use std::collections::BTreeMap;
use std::time::Duration;

const MINUTE: Duration = Duration::from_secs(60);

fn secret() -> Secret {
    Secret::from_env("PASSWORD")
}

/// Ensures that `/etc/aliases` contains a name.
#[derive(Debug, Clone, Serialize, Deserialize, Resource, Builder)]
#[resource(kind = "frozen.alias", key = name)]
#[builder(mail_alias)]
struct MailAlias {
    #[param(argument)]
    name: String,
    #[param(argument)]
    target: String,
    /// Adds a comment.
    note: Option<String>,
}

impl MailAlias {
    fn line(&self) -> String {
        format!("{}: {} # {}", self.name, self.target, self.note.as_deref().unwrap_or("none"))
    }
}

impl Converge for MailAlias {
    fn check(&self, system: &dyn ReadSystem) -> Result<Check> {
        let text = read_text(system, "/etc/aliases")?.unwrap_or_default();
        Ok(Diff::of("line", text.lines().find(|line| line.starts_with(&self.name)), &self.line()).into())
    }

    fn apply(&self, system: &dyn System, _: &Diff) -> Result<()> {
        set_line(system, "/etc/aliases", &|line: &str| line.starts_with(&self.name), Some(&self.line()))
    }

    fn effects(&self) -> Effects {
        Effects::editing("/etc/aliases", &self.name)
    }
}

fn documents(cx: &mut Cx<'_>) -> Result<()> {
    let nested = || BTreeMap::from([("http", BTreeMap::from([("port", 8080), ("workers", 4)]))]);
    cx.add(json_setting("/etc/settings.json", "live-restore").value(true).create());
    cx.add(json_setting("/etc/settings.json", "log-opts.max-size").text("10m").create());
    cx.add(json_setting("/etc/settings.json", "old").absent());
    cx.add(json_setting("/etc/secret.json", "password").value(secret()).create());
    cx.add(json_settings("/etc/many.json", nested()).each(|setting| setting.create()));
    cx.add(yaml_setting("/etc/settings.yml", "global.interval").value("30s").create());
    cx.add(yaml_setting("/etc/settings.yml", "targets").value(["a", "yes", "1"]).create());
    cx.add(yaml_setting("/etc/settings.yml", "old").absent());
    cx.add(yaml_settings("/etc/many.yml", nested()).each(|setting| setting.create()));
    cx.add(ini_settings("/etc/many.ini", nested()).each(|setting| setting.create()));
    cx.add(mail_alias("postmaster", "root").note("required"));
    Ok(())
}

fn files(cx: &mut Cx<'_>) -> Result<()> {
    let motd = cx.add(file("/etc/motd").content(String::from("hello\n")).mode("u=rw,go=r"));
    cx.add(file("/etc/group-writes").content("x\n").mode("0620"));
    cx.add(symlink("/opt/current", "releases/4").owner("root").group("root"));
    cx.add(directory("/srv/app"));
    cx.add(recursive_permissions("/srv/app").change_mode("go-w"));
    cx.add(packages(["htop", "tmux"]));
    cx.add(package("shop").provides_unit("shop"));
    let leak = cx.add(trigger("memory leak").revision("2"));
    cx.add(service("shop").running().watch_for(Duration::from_secs(2)).restart_on((leak, motd)));
    cx.add(sysctl("kernel.unknown").value("1").if_supported());
    Ok(())
}

fn tools(cx: &mut Cx<'_>) -> Result<()> {
    cx.add(hard_link("/var/spool/hosts", "/etc/hosts").replace_existing());
    cx.add(packed_archive("/var/backups/pki.tar.gz").from("/etc/pki/shop").mode(0o640).owner("root").group("root"));
    cx.add(archive("/srv/site").from("/var/cache/site.zip").without_digest());
    cx.add(ssh_key_pair("/root/.ssh/id_ed25519").owner("root").group("root").comment("backup"));
    cx.add(ssh_key_pair("/root/.ssh/id_rsa").rsa(4096));
    cx.add(ssh_key_pair("/root/.ssh/id_ecdsa").ecdsa(384));
    cx.add(key_server_key("/usr/share/keyrings/shop.gpg", "0123456789ABCDEF0123456789ABCDEF01234567").server("https://keys.example.org"));
    cx.add(package("newer").from_repository("bookworm-backports"));
    cx.add(user("admin").password(secret()));
    cx.add(git_checkout("/srv/bare.git", "https://git.example.org/shop.git").bare());
    cx.add(git_checkout("/srv/review", "ssh://git@git.example.org/shop.git").reference("refs/pull/1/head")
        .accept_new_host_key().verify_signature().separate_git_directory("/srv/review.git"));
    cx.add(private_key("/etc/shop.key"));
    cx.add(certificate("/etc/shop.crt").key("/etc/shop.key").names(["shop.example.org"])
        .key_usage(["digitalSignature"]).extended_key_usage(["serverAuth"]));
    Ok(())
}

fn steps(cx: &mut Cx<'_>) -> Result<()> {
    cx.add(script("set up", "cd /opt/shop\nmake\n").creates("/opt/shop/shop").time_out(MINUTE));
    cx.add(command(["migrate"]).on_every_apply().accept_statuses([0, 3]).fail_if_output("^error").fail_unless_output("done"));
    cx.add(command(["sync-users"]).changed_if_output("added"));
    cx.add(command(["sync-groups"]).changed_unless_output("nothing to do"));
    cx.add(wait_for().http("http://localhost:8080/health"));
    cx.add(postgres_statements("schema", "shop").from_file("/usr/share/shop/schema.sql").role("shop").port(5433).unless("SELECT to_regclass('orders')"));
    cx.add(postgres_statements("index", "shop").sql("CREATE INDEX CONCURRENTLY ON orders (day)").without_transaction().once().timeout(MINUTE));
    cx.add(mysql_statements("clean", "shop").sql("DELETE FROM drafts").only_if("SELECT COUNT(*) FROM drafts").option_file("/etc/my.cnf"));
    Ok(())
}

fn values(cx: &mut Cx<'_>) -> Result<()> {
    let source = cx.add(file("/etc/source.json").content("{\"size\": 4096, \"names\": \"a b c\"}\n"));
    let size = cx.observe(content_of("/etc/source.json").field("size").parse::<u64>().named("size").after(source))?;
    let quarter = content_of("/etc/source.json").capture(r"(\d+)").parse::<u64>().divided_by(4).plus(3).minus(1).times(2).at_least(128).at_most(9000);
    let quarter = cx.observe(quarter.named("quarter").after(source))?;
    let names = cx.observe(content_of("/etc/source.json").field("names").words().matching("[ab]").join(",").named("names").after(source))?;
    cx.add(ini_setting("/etc/values.ini", "cache", "size").value(size).create());
    cx.add(ini_setting("/etc/values.ini", "cache", "quarter").value(quarter).create());
    cx.add(ini_setting("/etc/values.ini", "cache", "names").value(names).create());
    Ok(())
}

fn requests(cx: &mut Cx<'_>) -> Result<()> {
    let login = http_request("http://localhost:8200/login").method("POST").read_only();
    let token = cx.observe(response_of(login).secret().field("auth.token"))?;
    cx.add(file("/etc/token").content(token));
    Ok(())
}

#[derive(Role, Clone)]
#[role(name = "newer-kinds")]
struct Kinds;

impl Declares for Kinds {
    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        match cx.host().name().to_string().as_str() {
            "documents" => documents(cx),
            "files" => files(cx),
            "tools" => tools(cx),
            "steps" => steps(cx),
            "values" => values(cx),
            "requests" => requests(cx),
            "ubuntu" => {
                cx.add(apt_repository("php").ppa("ondrej/php").suite("noble").signed_by(include_str!("../examples/templates/shop.asc")));
                Ok(())
            }
            _ => {
                cx.add(selinux_mode("enforcing"));
                cx.add(selinux_port(2222).setype("ssh_port_t"));
                cx.add(selinux_port(8100).through(8110).udp().absent());
                Ok(())
            }
        }
    }
}

pub fn cluster() -> Result<Cluster> {
    let mut cluster = Cluster::new("newer-kinds").role(Kinds);
    for name in ["documents", "files", "tools", "steps", "values", "requests"] {
        cluster = cluster.hosts(host(name).os(Os::debian("12")));
    }
    cluster.hosts(host("ubuntu").os(Os::ubuntu("24.04"))).hosts(host("rocky").os(Os::rocky("9"))).build()
}

fn main() -> std::process::ExitCode {
    mesos_iac::main(cluster)
}
