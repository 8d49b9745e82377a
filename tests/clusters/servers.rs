//! The server roles in any combination. `ROLES` lists the names in `add_role`, `ENTRIES` has a line `MAP NAME=VALUE` for
//! each option, and `--set` provides the other attributes.

use mesos_iac::prelude::*;
use mesos_iac::servers::{
    Account, Alertmanager, App, BackupSettings, Backups, Database, DockerHost, Fail2ban, Firewall, MariaDatabase,
    MariaDbSettings, NginxSettings, NodeExporter, PhpPool, Port, PostgresSettings, Prometheus, Redis, RedisSettings,
    SecurityUpdates, Site, SshHardening, SshSettings, StrictHardening, TimeSync,
};

#[path = "company.rs"]
mod company;

/// An HTTP server that answers with the headers of the request, and with the variable `TOKEN`.
const ECHO: &str = r#"use IO::Socket::INET;
exit 1 if $ENV{TOKEN} eq "fatal";
my $server = IO::Socket::INET->new(LocalPort => $ENV{PORT}, Listen => 9, ReuseAddr => 1) or die;
$SIG{PIPE} = "IGNORE";
while (my $client = $server->accept) {
    my $head; while (<$client>) { last if /^\s*$/; $head .= $_ }
    print $client "HTTP/1.0 200 OK\r\n\r\n$head$ENV{TOKEN}";
}
"#;

#[derive(Role, Clone)]
#[role(name = "old-rules")]
#[resource(service("nftables").disabled().stopped())]
struct RetiredRules;

#[derive(Role, Clone)]
#[role(name = "published")]
#[expose(Port::tcp("published", 8080).public())]
struct Published;

#[derive(Role, Clone)]
#[role(name = "legacy")]
#[resource(service("legacy").running())]
struct Legacy;

#[derive(Role, Clone)]
#[role(name = "ssh-service")]
#[resource(service("ssh").enabled().running())]
#[resource(service("ssh.socket").disabled().stopped())]
struct SshService;

#[derive(Role, Clone)]
#[role(name = "helpful")]
#[resource(group_member("sudo", "ben"))]
#[resource(authorized_key("ben", variable("PUBLIC_KEY")).path("/home/ben/.ssh/authorized_keys2"))]
struct Helpful;

/// A part of the configuration of nginx, with the name of its directory and its text.
#[derive(Role, Clone)]
#[role(name = "fragment")]
#[resource(directory(format!("/etc/nginx/conf.d/{}", self.0)))]
#[resource(config = file(format!("/etc/nginx/conf.d/{}/site", self.0)).content(self.1))]
#[resource(service("nginx").running().restart_on(config))]
struct Fragment(&'static str, &'static str);

/// A tree that nginx watches, and a watched file with an owner of its own.
#[derive(Role, Clone)]
#[role(name = "fragment-data")]
#[resource(user("mapper"))]
#[resource(map = file("/srv/map").content("a").owner("mapper").mode("4755"))]
#[resource(tree = copy("/srv/snippets").from("/etc/nginx/snippets"))]
#[resource(service("nginx").restart_on((map, tree)))]
struct FragmentData;

fn variable(name: &str) -> String {
    std::env::var(name).unwrap_or_default()
}

fn add_role(cluster: ClusterBuilder, name: &str) -> Result<ClusterBuilder> {
    let (password, other) = (Secret::from_env("PASSWORD"), Secret::from_env("OTHER_PASSWORD"));
    let account = |name| Account::new(name).key(variable("PUBLIC_KEY"));
    let echo = App::new("echo", ["/usr/bin/perl", "-e", ECHO]).port(8081);
    let site = || Site::new("a.test").root("/srv/a");
    let login = ["/bin/sh", "-c", "psql -c '' && exec sleep infinity"];
    Ok(match name {
        "acme" => cluster.role(site().acme().hsts()),
        "acme-alias" => cluster.role(site().acme().hsts().alias("unknown.test")),
        "alertmanager" => cluster.role(Alertmanager),
        "amended" => cluster.amend(
            user("ben"),
            move |it| it.shell("/bin/sh").groups(["sudo"]).password(password.clone()),
            "test",
        ),
        "analyst" => {
            let app = App::new(
                "analyst",
                ["/bin/sh", "-c", "psql -c 'TABLE orders' && exec sleep infinity"],
            );
            cluster.role(app.database_as("shop", "reports"))
        }
        "backups" => cluster.role(Backups).set(BackupSettings::PASSWORD, other),
        "before-clients" => {
            let app = |name| App::new(name, ["/bin/sleep", "infinity"]);
            cluster
                .hosts_matching("server", |host| {
                    host.role(Database::new("shop", password.clone()))
                        .role(MariaDatabase::new("shop", password.clone()))
                        .role(Redis::new(password.clone()))
                })
                .role(app("orders").database("shop"))
                .role(app("blog").maria_database("shop"))
                .role(app("sessions").redis())
        }
        "ben" => cluster.role(account("ben").sudo()),
        "ben-left" => cluster.role(account("ben").sudo().disabled()),
        "carl" => cluster.role(account("carl").uid(4711).sudo_with_password(password).sudo_on("*")),
        "checked" => {
            let command = ["/usr/bin/perl", "-e", &ECHO.replace("200", &variable("STATUS"))];
            cluster.role(App::new("checked", command).port(8082).health_check("/"))
        }
        "client" => cluster.role(App::new("client", login).database("shop").env("PGSSLMODE", "require")),
        "database" => cluster.role(Database::new("shop", password)),
        "database-blog" => cluster.role(Database::new("blog", password).extension("pg_trgm")),
        "blog-remote" => cluster.role(Database::new("blog", password).open_to(["192.0.2.0/24"])),
        "blog-elsewhere" => cluster.hosts(host("other").os(Os::debian("13")).role(Database::new("blog", password))),
        "database-users" => cluster.role(
            Database::new("shop", password)
                .user("admin", other.clone())
                .reader("reports", other),
        ),
        "docker" => cluster.role(DockerHost),
        "echo" => cluster.role(echo.secret_env("TOKEN", password)),
        "echo-redis" => cluster.role(echo.secret_env("TOKEN", password).redis()),
        "exporter" => cluster.role(NodeExporter),
        "fail2ban" => cluster.role(Fail2ban),
        "firewall" => cluster.role(Firewall),
        "fragment" => cluster.role(Fragment("old", "server { server_name a.test; return 200 old; }")),
        "fragment-data" => cluster.role(FragmentData),
        "fragment-moved" => cluster.role(Fragment("new", "server { server_name a.test; return 200 new; }")),
        "fragment-typo" => cluster.role(Fragment("new", "sever {}")),
        "helpful" => cluster.role(Helpful),
        "legacy" => cluster.role(Legacy),
        "maria" => cluster.role(MariaDatabase::new("shop", password).reader("reports", other)),
        "maria-analyst" => {
            let query = r"MYSQL_PWD=$DB_PASSWORD mariadb -h $DB_HOST -P $DB_PORT -u $DB_USER $DB_NAME -NBe 'SELECT USER()' >user
                exec sleep infinity";
            cluster.role(App::new("analyst", ["/bin/sh", "-c", query]).maria_database_as("shop", "reports"))
        }
        "maria-remote" => cluster.role(MariaDatabase::new("shop", password).open_to(["192.0.2.0/24"])),
        "maria-elsewhere" => cluster.hosts(
            host("other")
                .os(Os::debian("13"))
                .role(MariaDatabase::new("shop", password)),
        ),
        "ops" => cluster
            .role(account("ops").sudo())
            .hosts_matching("*", |host| host.user("ops")),
        "login-ops" => cluster.hosts_matching("*", |host| host.user("ops")),
        "ops-left" => add_role(cluster, "login-ops")?.role(account("twin").disabled()),
        "ops-in-missing-group" => add_role(cluster, "ops")?.amend(user("ops"), |it| it.group("missing"), "test"),
        "php" => {
            let pool = PhpPool::new("shop").setting("memory_limit", variable("MEMORY_LIMIT"));
            let pool = pool.setting("opcache.memory_consumption", "200");
            cluster
                .role(pool.secret_env("TOKEN", password))
                .role(site().php("shop").directive(variable("DIRECTIVES")))
        }
        "php-uploads" => {
            let pool = PhpPool::new("shop").setting("upload_max_filesize", "40M");
            cluster
                .role(pool.setting("session.gc_maxlifetime", "86400"))
                .role(site().php("shop"))
        }
        "php-typo" => cluster.role(PhpPool::new("shop").setting("memory_limt", "1G")),
        "prometheus" => cluster.role(Prometheus),
        "proxy" => cluster.role(site().proxy_to("echo").directive(variable("DIRECTIVES"))),
        "published" => cluster.role(Published),
        "redis" => cluster.role(Redis::new(password)),
        "retired-rules" => cluster.role(RetiredRules),
        "site" => cluster.role(site()),
        "site-options" => cluster
            .role(
                Site::new("a.test")
                    .named("a-8080")
                    .port(8080)
                    .proxy_to("echo")
                    .websockets(),
            )
            .role(Site::new("*.b.test").root("/srv/a").gzip()),
        "sites" => add_sites(cluster.role(PhpPool::new("shop"))),
        "ssh" => cluster.role(SshHardening),
        "ssh-service" => cluster.role(SshService),
        "strict" => cluster.role(StrictHardening),
        "time" => cluster.role(TimeSync),
        "tls" => cluster.role(site().tls(variable("CERTIFICATE"), Secret::from_env("TLS_KEY"))),
        "tls-files" => cluster.role(site().tls_files("/srv/crt", "/srv/key")),
        "updates" => cluster.role(SecurityUpdates),
        _ => match name.strip_prefix("without-") {
            Some(name) => cluster.without(safeguard(name), "test"),
            None => {
                return Err(Error::message(format!(
                    "unknown role {name:?}: see tests/clusters/servers.rs"
                )));
            }
        },
    })
}

/// Adds a site for each line of `SITES`, which has its source and then its directives.
fn add_sites(cluster: ClusterBuilder) -> ClusterBuilder {
    (variable("SITES").lines().enumerate()).fold(cluster, |cluster, (index, line)| {
        let (source, directives) = line.split_once(' ').unwrap_or((line, ""));
        let site = Site::new(format!("s{index}.test")).root("/srv/a").directive(directives);
        cluster.role(match source {
            "php" => site.php("shop"),
            "proxy" => site.proxy_to("echo"),
            _ => site,
        })
    })
}

fn add_entry(cluster: ClusterBuilder, line: &str) -> Result<ClusterBuilder> {
    let invalid = || Error::message(format!("invalid entry {line:?}: expected `MAP NAME=VALUE`"));
    let (map, entry) = line.split_once(' ').ok_or_else(invalid)?;
    let (name, value) = entry.split_once('=').ok_or_else(invalid)?;
    let key = match map {
        "mariadb" => MariaDbSettings::OPTIONS,
        "nginx" => NginxSettings::OPTIONS,
        "postgres" => PostgresSettings::OPTIONS,
        "redis" => RedisSettings::OPTIONS,
        "ssh" => SshSettings::OPTIONS,
        _ => return Err(invalid()),
    };
    Ok(cluster.set_entry(key, name, value))
}

/// Returns the cluster of the hosts of the group, or the example `php_company` for the role `company`.
pub(crate) fn cluster() -> Result<Cluster> {
    let (hosts, roles) = (variable("TESTBED_HOSTS"), variable("ROLES"));
    let release = &variable("DEBIAN");
    if roles == "company" {
        return company::cluster(release, &variable("LAYOUT"));
    }
    let names = hosts.split(' ').filter_map(|host| host.split(':').next());
    let cluster = names.fold(Cluster::new("servers"), |cluster, name| {
        cluster.hosts(host(name).os(Os::debian(release)))
    });
    let cluster = roles.split_whitespace().try_fold(cluster, add_role)?;
    variable("ENTRIES").lines().try_fold(cluster, add_entry)?.build()
}
