//! Uses each new server role with its defaults and with all options, and the new options of the other roles.

use mesos_iac::prelude::*;
use mesos_iac::servers::*;

const KEY: &str = include_str!("../../../examples/templates/anna.pub");

#[derive(Role, Clone)]
#[role(name = "frozen-mail")]
#[expose(Alert::service_down("postfix"))]
#[expose(Alert::job_failed("MailJobFailed", "mail-job"))]
#[expose(Alert::new("MailStuck", "mail_queue{$hosts} > 100").lasting("1h").summary("{{ $value }} mails wait"))]
#[expose(Metrics::printed_by(["sh", "-c", "echo mail_queue $(ls /var/spool/mail | wc -l)"]))]
#[expose(Exporter::new("mail", 9154).address([192, 0, 2, 20].into()))]
#[expose(Saved::directory("/var/spool/it's mail").stopping("postfix"))]
struct Mail;

#[derive(Role, Clone)]
#[role(name = "frozen-wiki")]
#[expose(Saved::directory("/var/lib/wiki"))]
#[expose(Saved::dump("table", ["sh", "-c", "case $0 in dump) cat /var/lib/table ;; restore) cat >/var/lib/table ;; trial) grep -q row ;; esac"]))]
struct Wiki;

fn password() -> Secret {
    Secret::from_env("PASSWORD")
}

fn some(text: &str) -> Option<String> {
    Some(text.to_owned())
}

fn base(host: Hosts) -> Hosts {
    host.role(Firewall).role(StrictHardening).role(Backups).role(DockerHost).role(Redis::new(password()))
        .role(NodeExporter).role(Prometheus).role(Alertmanager)
}

fn with_defaults(host: Hosts) -> Hosts {
    base(host).role(PhpPool::new("blog").maria_database("blog")).role(MariaDatabase::new("blog", password()))
        .role(Site::new("blog.example").root("/srv/blog").php("blog").acme())
        .set(AlertSettings::WEBHOOKS, vec![password()])
}

fn with_options(host: Hosts) -> Hosts {
    let pool = PhpPool::new("shop").extension("intl").option("pm.max_children", "9").setting("memory_limit", "256M")
        .setting("error_reporting", "E_ALL").database_as("orders", "clerk").redis().uses("api", "APIS")
        .env("TEXT", "a \"b\" \\ $c").secret_env("TOKEN", password());
    base(host).role(pool).role(Mail).role(TimeSync)
        .role(Account::new("anna").keys([KEY]).groups(["adm"]).uid(1500).sudo_with_password(password()))
        .role(Account::new("ben").key(KEY).sudo_on("opt*"))
        .role(App::new("api", ["/usr/bin/api"]).port(8080).maria_database_as("shop", "clerk").redis())
        .role(Site::new("shop.example").alias("www.shop.example").root("/srv/shop").php("shop").acme().hsts().http2().gzip())
        .role(Site::new("shop.example").named("api").port(8443).tls_files("/etc/api.crt", "/etc/api.key").proxy_to("api").websockets())
        .role(MariaDatabase::new("shop", password()).user("clerk", password()).reader("audit", password()).open_to(["198.51.100.0/24"]))
        .role(Database::new("orders", password()).user("clerk", password()).reader("audit", password()))
        .set(AcmeSettings::SERVER, "https://acme.example/directory").set(AcmeSettings::EMAIL, "ops@example.org")
        .set(AcmeSettings::RENEWAL_TIMES, "05:00")
        .set(AlertSettings::MAIL_TO, ["ops@example.org", "anna@example.org"]).set(AlertSettings::MAIL_FROM, some("alerts@example.org"))
        .set(AlertSettings::SMTP_SERVER, some("mail.example.org:587")).set(AlertSettings::SMTP_USER, some("alerts"))
        .set(AlertSettings::SMTP_PASSWORD, Some(password())).set(AlertSettings::SMTP_REQUIRES_TLS, false)
        .set(AlertSettings::DELAY, "3m").set(AlertSettings::LONG_DELAY, "1h").set(AlertSettings::GROUP_WAIT, "10s")
        .set(AlertSettings::REPEAT_INTERVAL, "1d").set(AlertSettings::MIN_FREE_PERCENT, 20).set(AlertSettings::MUTED, ["DiskFills"])
        .set(AlertSettings::PORT, 9095).set(AlertSettings::FLAGS, ["--log.level=warn"])
        .set(BackupSettings::REPOSITORY, "s3:https://s3.example.org/backups").set(BackupSettings::ACCESS_KEY, some("backups"))
        .set(BackupSettings::SECRET_KEY, Some(password())).set_entry(BackupSettings::VARIABLES, "AWS_DEFAULT_REGION", "north")
        .set(BackupSettings::DIRECTORIES, vec![AbsPath::new("/home").unwrap()]).set(BackupSettings::TIMES, "01:00")
        .set(BackupSettings::TRIAL_TIMES, "Sat 02:00").set(BackupSettings::DAYS_KEPT, 3).set(BackupSettings::WEEKS_KEPT, 2)
        .set(BackupSettings::MONTHS_KEPT, 1).set(BackupSettings::MAX_AGE_HOURS, 50)
        .set(Fail2banSettings::ATTEMPTS, Some(3)).set(Fail2banSettings::BAN_SECONDS, Some(3600))
        .set(Fail2banSettings::IGNORED, ["198.51.100.0/24"]).set(Fail2banSettings::JAILS, ["nginx-http-auth"])
        .set(FirewallSettings::BLOCKS_PINGS, true)
        .set(StrictSettings::BANNER, "Staff only.").set_entry(StrictSettings::KERNEL, "kernel.sysrq", "16")
        .set(StrictSettings::BLOCKED_MODULES, ["dccp"])
        .set(MariaDbSettings::PORT, 3307).set_entry(MariaDbSettings::OPTIONS, "max_connections", "50")
        .set_entry(MariaDbSettings::OPTIONS, "skip-log-bin", "")
        .set(RedisSettings::PORT, 6380).set(RedisSettings::NETWORKS, ["198.51.100.0/24"]).set_entry(RedisSettings::OPTIONS, "appendonly", "yes")
        .set(NodeExporterSettings::ADDRESS, Some([192, 0, 2, 2].into())).set(NodeExporterSettings::FLAGS, ["--collector.processes"])
        .set(PrometheusSettings::ADDRESS, Some([192, 0, 2, 2].into())).set(PrometheusSettings::FLAGS, ["--log.level=warn"])
        .set(PrometheusSettings::DIRECTORY, AbsPath::new("/srv/metrics").unwrap())
        .set(PrometheusSettings::CONFIG, "remote_write:\n  - url: https://metrics.example/write\n")
        .set(UpdateSettings::REBOOTS, true).set(UpdateSettings::REBOOT_TIME, some("04:30")).set(UpdateSettings::ORIGINS, ["origin=Shop"])
}

/// A host without a firewall, which saves over SFTP.
fn plain(host: Hosts) -> Hosts {
    host.role(MariaDb).role(Fail2ban).role(DockerHost).role(Backups).role(Wiki)
        .set(DockerHostSettings::PACKAGES, ["docker-ce"])
        .set(BackupSettings::REPOSITORY, "sftp://shop@storage.example:2222//backups")
        .set(BackupSettings::SSH_KEY, Some(password())).set(BackupSettings::SSH_HOST_KEY, some(KEY))
}

fn with_backups(name: &str) -> mesos_iac::ClusterBuilder {
    Cluster::new(name).set(BackupSettings::REPOSITORY, "/var/lib/backups").set(BackupSettings::PASSWORD, password())
}

pub fn cluster() -> Result<Cluster> {
    let debian = |name: &str, address: &str, release: &str| host(name).addr(address).os(Os::debian(release)).environment(name);
    with_backups("servers").separate_environments()
        .environment(attributes_of("defaults")).environment(attributes_of("options")).environment(attributes_of("plain"))
        .hosts(with_defaults(debian("defaults", "192.0.2.1", "12")))
        .hosts(with_options(debian("options", "192.0.2.2", "13")))
        .hosts(plain(debian("plain", "192.0.2.3", "12")))
        .build()
}

/// The host of the stored backup.
pub fn backups() -> Result<Cluster> {
    with_backups("backups").hosts(host("wiki").os(Os::debian("12")).role(Backups).role(Wiki)).build()
}
