//! The server roles on a Debian host and a Rocky host. The variable `STAGE` selects a later state of the definition.

use mesos_iac::prelude::*;
use mesos_iac::servers::{
    Account, App, Database, Firewall, PostgresSettings, SecurityUpdates, Site, SshHardening, SshSettings, TimeServer,
    TimeSettings, TimeSync, UpdateSettings,
};

/// An HTTP server that answers with its user, its directory and two variables.
const ECHO: &str = r#"use IO::Socket::INET;
my $server = IO::Socket::INET->new(LocalPort => $ENV{PORT}, Listen => 9, ReuseAddr => 1) or die;
$SIG{PIPE} = "IGNORE";
while (my $client = $server->accept) {
    while (<$client>) { last if /^\s*$/ }
    print $client "HTTP/1.0 200 OK\r\n\r\n", join " ", scalar getpwuid($<), readlink("/proc/self/cwd"), @ENV{TEXT, TOKEN};
}
"#;

#[derive(Role, Clone)]
#[role(name = "server-files")]
#[resource(directory("/srv/site \"a\""))]
#[resource(file("/srv/site \"a\"/index.html").content("site a\n"))]
#[resource(program = file("/opt/echo.pl").content(ECHO))]
#[resource(service("echo").restart_on(program))]
struct Files;

pub(crate) fn cluster() -> Result<Cluster> {
    let variable = |name| std::env::var(name).unwrap_or_default();
    let account = |name| Account::new(name).key(variable("PUBLIC_KEY"));
    let password = || Secret::from_env("PASSWORD");
    let echo = App::new("echo", ["/usr/bin/perl", "/opt/echo.pl"]).port(81);
    let cluster = Cluster::new("servers")
        .hosts(host("server-debian").os(Os::debian("12")).role(TimeServer))
        .hosts(host("server-rocky").os(Os::rocky("9")).role(TimeSync))
        .hosts_matching("*", |host| host.user("deploy"))
        .set(TimeSettings::SOURCES, Vec::new())
        .role(Firewall)
        .role(SecurityUpdates)
        .set(UpdateSettings::EXCLUDED, ["c++-excluded"])
        .role(Files)
        .role(
            echo.env("TEXT", r#"a "b" \n $c `d` %h #"#)
                .secret_env("TOKEN", password()),
        )
        .role(Site::new("a.test").alias("*.a.test").root("/srv/site \"a\""))
        .edit(
            line("/etc/nginx/nginx.conf")
                .content("add_header X-Edited yes;")
                .insert_after("^http "),
            "the test looks for this header",
        )
        .role(Database::new("one", password()).extension("pg_trgm"))
        .role(Database::new("all", password()))
        .set(PostgresSettings::BACKUPS_KEPT, 2)
        .set_entry(PostgresSettings::OPTIONS, "cluster_name", r"it's \ here");
    let hardened = |cluster: ClusterBuilder| {
        cluster
            .role(SshHardening)
            .set_entry(SshSettings::OPTIONS, "MaxSessions", "7")
    };
    let stage = variable("STAGE");
    let cluster = match stage.as_str() {
        "busy-port" => cluster.role(Site::new("busy.test").port(8081).root("/srv")),
        "bad-option" => cluster.set_entry(PostgresSettings::OPTIONS, "max_conections", "50"),
        "bad-access" => cluster.set(PostgresSettings::ACCESS, ["host all all samehost md6"]),
        _ => cluster,
    };
    match stage.as_str() {
        "wrong-port" => cluster.set(SshSettings::PORTS, [2222]),
        "changed" => hardened(cluster)
            .set(SshSettings::PORTS, [22, 2222])
            .role(account("anna.b"))
            .role(account("ben").disabled())
            .set(PostgresSettings::PORT, 5433)
            .set_entry(PostgresSettings::OPTIONS, "max_connections", "60"),
        _ => hardened(cluster)
            .role(account("anna.b").sudo())
            .role(account("ben").sudo_command("/usr/bin/id"))
            .role(
                Site::new("b.test")
                    .redirect_to("http://a.test/")
                    .directive("location /ping { return 200 pong; }"),
            )
            .role(
                Site::new("secure.test")
                    .tls(variable("CERTIFICATE"), Secret::from_env("TLS_KEY"))
                    .proxy_to("echo"),
            ),
    }
    .build()
}
