//! Definitions that a release accepted. They get warnings, unless their `apply` would fail or do harm.

use super::mesos::{
    DOMAIN, agent, chronos_with_master, cluster, marathon, master, mesos, sleeper, web_app, with_app,
    with_credentials_file, with_framework, zoo_cfg,
};
use super::{Case, by_hand, cluster_with_files, cluster_with_hosts, findings};
use mesos_iac::lint::{self, Lint};
use mesos_iac::prelude::*;
use mesos_iac::roles::chronos::Chronos;
use mesos_iac::roles::marathon::{Marathon, MarathonLayout};
use mesos_iac::roles::mesos::Credential;
use mesos_iac::roles::{Version, lints};
use mesos_iac::workloads::chronos::job;
use mesos_iac::workloads::marathon::{App, Constraint, app};
use std::sync::Arc;
use std::time::Duration;

type Declarations = dyn Fn(&mut Cx<'_>) + Send + Sync;

#[derive(Clone)]
struct Closure(Arc<Declarations>);

impl PartialEq for Closure {
    fn eq(&self, other: &Self) -> bool {
        Arc::ptr_eq(&self.0, &other.0)
    }
}

#[derive(Role, Clone)]
#[role(name = "levels")]
struct Inline {
    declare: Closure,
}

impl Declares for Inline {
    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        (self.declare.0)(cx);
        Ok(())
    }
}

/// Returns a cluster whose only host has one resource.
fn on<D: Declare + Clone + Send + Sync + 'static>(os: Os, declaration: D) -> ClusterBuilder {
    let declare = Closure(Arc::new(move |cx: &mut Cx<'_>| {
        cx.add(declaration.clone());
    }));
    Cluster::new("lab").hosts(host("a").os(os).role(Inline { declare }))
}

fn on_debian<D: Declare + Clone + Send + Sync + 'static>(declaration: D) -> ClusterBuilder {
    on(Os::debian("12"), declaration)
}

fn daily(command: &str) -> mesos_iac::kinds::CronJobBuilder {
    cron_job("job").schedule("@daily").user("root").command(command)
}

fn on_marathon(version: Version, app: App) -> ClusterBuilder {
    let marathon = Marathon::new(version, MarathonLayout::mesosphere(), &mesos());
    with_framework(cluster(master(&[]), agent(&[])), marathon).workload(app)
}

fn with_app_id(version: Version, id: &str) -> ClusterBuilder {
    on_marathon(version, app(id).cmd("x"))
}

fn on_one_host() -> App {
    sleeper().constraint(Constraint::together("hostname"))
}

/// Returns a cluster with an ACL entry for a file that may be a part of a copy.
fn with_acl_in(copied: mesos_iac::kinds::CopyBuilder) -> ClusterBuilder {
    let declare = Closure(Arc::new(move |cx: &mut Cx<'_>| {
        cx.add(copied.clone().from("/opt/a"));
        cx.add(acl("/srv/a/b", "user:nobody:rw"));
    }));
    Cluster::new("lab").hosts(host("a").os(Os::debian("12")).role(Inline { declare }))
}

fn with_master_flag(name: &str, value: &str) -> ClusterBuilder {
    cluster(master(&[(name, value)]), agent(&[]))
}

pub(super) fn cases() -> Vec<Case> {
    vec![
        Case {
            lint: &lint::DECIMAL_MODE,
            bad: || on_debian(file("/etc/app").mode(500)),
            good: || on_debian(file("/etc/app").mode(0o500)),
        },
        Case {
            lint: &lint::MODE_LOCKS_OUT,
            bad: || on_debian(file("/etc/ssh/ssh_host_ed25519_key").mode(400)),
            good: || on_debian(file("/etc/ssh/ssh_host_ed25519_key").mode(0o400)),
        },
        Case {
            lint: &lint::SUDO_PATTERN,
            bad: || on_debian(sudo_rule("a").user("a").command("/bin/echo [ab]")),
            good: || {
                on_debian(
                    sudo_rule("a")
                        .user("a")
                        .command(r"/bin/echo \? *")
                        .command_pattern("/bin/echo [ab]"),
                )
            },
        },
        Case {
            lint: &lint::JOB_MISREAD,
            bad: || on_debian(daily("true").env("T", "value ")),
            good: || on(Os::rocky("9"), daily("true").env("T", "value ")),
        },
        Case {
            lint: &lints::RESERVED_APP_ID,
            bad: || with_app_id(Version::new(1, 8, 244), "/shop/tasks"),
            good: || with_app_id(Version::new(1, 8, 244), "/tasks/shop"),
        },
        Case {
            lint: &lints::REJECTED_APP,
            bad: || on_marathon(Version::new(1, 3, 6), on_one_host()),
            good: || on_marathon(Version::new(1, 3, 13), on_one_host()),
        },
        Case {
            lint: &lint::ACL_UNDONE,
            bad: || with_acl_in(copy("/srv/a").file_mode(0o640)),
            good: || with_acl_in(copy("/srv/a").file_mode(0o640).excluding(["b"])),
        },
        Case {
            lint: &lints::FLAG_FIELD_IGNORED,
            bad: || with_master_flag("rate_limits", r#"{"limit":[]}"#),
            good: || with_master_flag("rate_limits", r#"{"limits":[]}"#),
        },
        Case {
            lint: &lints::ZOOKEEPER_SETTING_IGNORED,
            bad: || zoo_cfg("clientPort=2181\npreAllocSize=64M"),
            good: || zoo_cfg("clientPort=2181\npreAllocSize=65536"),
        },
    ]
}

/// Returns the errors of the compilation or of the lints.
fn errors(cluster: ClusterBuilder) -> String {
    let cluster = cluster.build().unwrap();
    match cluster.compile() {
        Ok(compiled) => lint::check(&cluster, &compiled).errors().to_string(),
        Err(problems) => problems.to_string(),
    }
}

/// Returns the messages of a lint for a cluster that must have no errors.
#[track_caller]
fn warnings(cluster: ClusterBuilder, lint: &Lint) -> Vec<String> {
    let findings = findings(&cluster.build().unwrap());
    assert_eq!(findings.errors().to_string(), "");
    let found = findings.found.into_iter().filter(|finding| finding.lint == lint);
    found.map(|finding| finding.problem.message).collect()
}

#[track_caller]
fn assert_warns(cluster: ClusterBuilder, lint: &Lint, expected: &str) {
    let found = warnings(cluster, lint);
    assert!(found.len() == 1 && found[0].contains(expected), "{found:#?}");
}

#[track_caller]
fn assert_rejects(cluster: ClusterBuilder, expected: &str) {
    let errors = errors(cluster);
    assert!(errors.contains(expected), "{errors}");
}

fn catalog_json(cluster: ClusterBuilder) -> String {
    serde_json::to_string(&cluster.build().unwrap().compile().unwrap().hosts[0].catalog).unwrap()
}

/// Returns a cluster for each of several methods that take a mode.
macro_rules! with_mode {
    ($mode:expr) => {
        [
            on_debian(file("/srv/a").content("a").mode($mode)),
            on_debian(directory("/srv/a").mode($mode)),
            on_debian(
                download("/srv/a")
                    .url("https://example.org/a")
                    .sha256("a".repeat(64))
                    .mode($mode),
            ),
            on_debian(copy("/srv/a").from("/srv/b").file_mode($mode)),
            on_debian(copy("/srv/a").from("/srv/b").directory_mode($mode)),
            on_debian(recursive_permissions("/srv/a").file_mode($mode)),
            on_debian(packed_archive("/srv/a.tar").from("/srv/b").mode($mode)),
            on_debian(assembled_file("/srv/a").from("/srv/b").mode($mode)),
            on_debian(logrotate("a").path("/var/log/a").create($mode, "root", "root")),
        ]
    };
}

#[test]
fn ambiguous_modes_warn_only_as_numbers() {
    assert_warns(on_debian(private_key("/srv/a").mode(400)), &lint::DECIMAL_MODE, "0620");
    for (number, text) in [(0o620, "0620"), (0o670, "0670"), (0o674, "0674")] {
        for cluster in with_mode!(number) {
            assert_warns(
                cluster,
                &lint::DECIMAL_MODE,
                &format!("{text}, which is {number} in decimal"),
            );
        }
        for cluster in with_mode!(text) {
            assert_eq!(warnings(cluster, &lint::DECIMAL_MODE), [""; 0]);
        }
        assert_eq!(with_mode!(number).map(catalog_json), with_mode!(text).map(catalog_json));
    }
}

#[test]
fn ambiguous_mode_is_an_error_if_it_stops_logins() {
    for cluster in [
        on_debian(private_key("/etc/ssh/ssh_host_rsa_key").mode(400)),
        on_debian(file("/root/.ssh/authorized_keys").mode(444)),
        on_debian(directory("/root/.ssh").mode(500)),
    ] {
        assert_rejects(cluster, "mode-locks-out");
    }
    let public = file("/etc/ssh/ssh_host_rsa_key.pub").mode(Mode::new(444).unwrap());
    assert_warns(on_debian(public), &lint::DECIMAL_MODE, "0674");
}

#[test]
fn misread_cron_jobs_are_written_with_a_warning() {
    let long = "a".repeat(999);
    for (os, job, warning, text) in [
        (
            Os::debian("12"),
            daily("true").env("T", "a "),
            "removes spaces",
            "T=\"a \"\n",
        ),
        (Os::debian("12"), daily(&long), "999 bytes", &*long),
        (Os::rocky("9"), daily(r"date +\%F"), "cronie", r"date +\\\%F"),
    ] {
        assert_warns(on(os.clone(), job.clone()), &lint::JOB_MISREAD, warning);
        let compiled = on(os, job).build().unwrap().compile().unwrap();
        let file = compiled.hosts[0].catalog.get::<File>("/etc/cron.d/job");
        assert!(file.unwrap().text().unwrap().contains(text));
    }
    assert_eq!(warnings(on_debian(daily(&long[1..])), &lint::JOB_MISREAD), [""; 0]);
}

#[test]
fn amendment_removes_the_warning_of_a_builder() {
    let cluster = on_debian(daily(&"a".repeat(999))).amend(cron_job("job"), |it| it.command("true"), "too long");
    assert_eq!(warnings(cluster, &lint::JOB_MISREAD), [""; 0]);
}

#[test]
fn ignored_schedule_is_an_error_only_without_others() {
    let minute = Duration::from_secs(60);
    let invalid = || timer("a").on_calendar("every monday");
    assert_warns(on_debian(invalid().on_boot(minute)), &lint::JOB_MISREAD, "every monday");
    assert_rejects(on_debian(invalid()), "every monday");
    let range = timer("a").on_calendar("Mon..Fri 04:00").on_calendar("weekly");
    assert_warns(on(Os::centos("7"), range), &lint::JOB_MISREAD, "systemd 219");
    let stuck = findings(&on_debian(invalid().on_unit_active(minute)).build().unwrap());
    assert!(
        stuck.warnings().to_string().contains("never starts its service"),
        "{stuck:?}"
    );
    let idle = on_debian(timer("a").on_unit_active(minute));
    assert_warns(idle, &lint::TIMER_NEVER_STARTS, "no initial trigger");
}

#[test]
fn workloads_that_only_deploy_misses_are_warnings() {
    let lint = &lints::UNPLACEABLE_WORKLOAD;
    assert_warns(with_app(&[], &[], web_app()), lint, "containerizer `docker`");
    let small = [("resources", "cpus:0.5")];
    assert_warns(with_app(&small, &[], sleeper()), lint, "enough resources");
    let elsewhere = sleeper().constraint(Constraint::unlike("rack", "r1"));
    assert_warns(
        with_app(&[("attributes", "rack:r1")], &[], elsewhere),
        lint,
        "constraints",
    );

    let north = || cluster(master(&[("domain", DOMAIN)]), agent(&[("domain", DOMAIN)]));
    let marathon_1_8 = Marathon::new(Version::new(1, 8, 244), MarathonLayout::mesosphere(), &mesos());
    let south = sleeper().constraint(Constraint::unlike("@region", "north"));
    assert_warns(
        with_framework(north(), marathon_1_8).workload(south),
        lint,
        "constraints",
    );

    let chronos = Chronos::new(Version::new(3, 0, 2), &mesos());
    let job = job("a")
        .schedule("R/2030-01-01T02:00:00Z/P1D")
        .command("true")
        .cpus(1.0);
    let cluster = with_framework(cluster(master(&[]), agent(&small)), chronos).workload(job);
    assert_warns(cluster, lint, "enough resources");

    let racked = sleeper().constraint(Constraint::cluster("rack", "r2"));
    assert_rejects(with_app(&[("attributes", "rack:r1")], &[], racked), "constraints");
}

#[test]
fn reserved_app_id_is_a_warning_since_1_8() {
    let lint = &lints::RESERVED_APP_ID;
    assert_warns(with_app_id(Version::new(1, 8, 244), "/shop/tasks"), lint, "`tasks`");
    assert_eq!(
        warnings(with_app_id(Version::new(1, 4, 13), "/shop/tasks"), lint),
        [""; 0]
    );
}

#[test]
fn ignored_json_is_an_error_only_if_it_restricts() {
    let rule = |users| format!(r#"[{{"principals":{{"type":"ANY"}},"users":{{"type":"{users}"}}}}]"#);
    let lint = &lints::FLAG_FIELD_IGNORED;
    for (flag, value, name) in [
        ("acls", format!(r#"{{"run_task":{}}}"#, rule("ANY")), "run_task"),
        ("acls", r#"{"comment":"open"}"#.to_owned(), "comment"),
        (
            "rate_limits",
            r#"{"limits":[{"principal":"a","qsp":5}]}"#.to_owned(),
            "limits[0].qsp",
        ),
        (
            "firewall_rules",
            r#"{"disabled_endpoints":{},"comment":"a"}"#.to_owned(),
            "comment",
        ),
    ] {
        assert_warns(with_master_flag(flag, &value), lint, name);
    }
    let capabilities = agent(&[("effective_capabilities", r#"{"capabilities":["NET_RAV"]}"#)]);
    assert_warns(cluster(master(&[]), capabilities), lint, "NET_RAV");
    for (flag, value, name) in [
        ("acls", format!(r#"{{"run_task":{}}}"#, rule("NONE")), "run_task"),
        ("acls", format!(r#"{{"run_tasks":{}}}"#, rule("none")), "none"),
        ("acls", r#"{"permisive":false}"#.to_owned(), "permisive"),
        ("acls", r#"{"acls":{"permissive":false}}"#.to_owned(), "`acls`"),
        ("acls", r#"{"default":"deny"}"#.to_owned(), "default"),
        (
            "acls",
            r#"{"run_tasks":[{"principals":{"type":"SOME","names":["a"]},"users":{"type":"NONE"}}]}"#.to_owned(),
            "names",
        ),
        (
            "firewall_rules",
            r#"{"disabled_endpoints":{"endpoints":["/x"],"paths":[]}}"#.to_owned(),
            "endpoints.endpoints",
        ),
        (
            "firewall_rules",
            r#"{"disabled_endpoint":{"paths":["/a"]}}"#.to_owned(),
            "disabled_endpoint",
        ),
    ] {
        assert_rejects(with_master_flag(flag, &value), name);
    }
}

#[test]
fn credentials_without_a_list_reject_only_logins() {
    assert_warns(
        with_credentials_file("{}"),
        &lints::FLAG_FIELD_IGNORED,
        "lacks the list",
    );
    let agent = agent(&[]).credential(Credential::new("agent", Secret::from_env("SECRET")).unwrap());
    let cluster = with_credentials_file("{}").hosts(host("b").addr("10.0.0.2").role(agent));
    assert_rejects(cluster, "[credentials-mismatch]");
}

#[test]
fn zookeeper_values_with_a_fallback_are_warnings() {
    let lint = &lints::ZOOKEEPER_SETTING_IGNORED;
    for setting in [
        "snapCount=1e5",
        "preAllocSize=64M",
        "snapshotSizeFactor=third",
        "forceSync=false",
    ] {
        let name = setting.split('=').next().unwrap();
        assert_warns(zoo_cfg(&format!("clientPort=2181\n{setting}")), lint, name);
    }
    let variables = |text| cluster_with_files([("/etc/default/zookeeper", text)]);
    assert_warns(variables("JAVA_OPTS=-Xmx1g -Xms1g\n"), lint, "-Xms1g");
    assert_rejects(variables("JAVA_OPTS=a(b)\n"), "[unquoted-variable]");
}

#[test]
fn framework_that_misses_the_masters_is_a_warning() {
    let lint = &lints::FRAMEWORK_UNREGISTERED;
    for (url, expected) in [
        ("zk://10.0.0.1:5050/mesos", "is a Mesos master"),
        ("zk://10.0.0.9:2181/other", "the masters use `/mesos`"),
        ("zk://localhost:2181/mesos", "its own host"),
    ] {
        assert_warns(chronos_with_master(url), lint, expected);
    }
    let chronos = by_hand().running_service("chronos").file("/etc/hosts", "127.0.1.1 a\n");
    assert_warns(
        cluster_with_hosts([("a", chronos), ("b", by_hand())]),
        lint,
        "127.0.1.1",
    );
    let stateless = marathon(&[("zk", "zk://10.0.0.1:5050/marathon")]);
    assert_rejects(
        with_framework(cluster(master(&[]), agent(&[])), stateless),
        "[zk-wrong-port]",
    );
}

#[test]
fn sudo_pattern_warns_and_keeps_its_bytes() {
    for command in ["/bin/echo a?", "/bin/echo ^a$", "/bin/ech[o]"] {
        let cluster = || on_debian(sudo_rule("a").user("a").command(command));
        assert_warns(cluster(), &lint::SUDO_PATTERN, command);
        let compiled = cluster().build().unwrap().compile().unwrap();
        let file = compiled.hosts[0].catalog.get::<File>("/etc/sudoers.d/a").unwrap();
        assert_eq!(file.text().unwrap(), format!("a ALL=(root) {command}\n"));
    }
}

#[test]
fn root_login_lint_reads_all_settings() {
    let keys_only = "PasswordAuthentication no\nKbdInteractiveAuthentication no\n";
    for (first, rest, count) in [
        (keys_only, "", 0),
        (keys_only, "Match User bob\nPasswordAuthentication yes\n", 0),
        (keys_only, "Match Address 10.*\nPasswordAuthentication yes\n", 1),
        ("PasswordAuthentication yes\n", keys_only, 1),
        ("PasswordAuthentication no\n", "", 1),
        ("AuthenticationMethods publickey\n", "", 0),
        ("AuthenticationMethods publickey password\n", "", 1),
        ("PermitRootLogin no\n", "", 0),
    ] {
        let main = format!("Include /etc/ssh/sshd_config.d/*.conf\nPermitRootLogin yes\n{rest}");
        let cluster = cluster_with_files([
            ("/etc/ssh/sshd_config", &*main.leak()),
            ("/etc/ssh/sshd_config.d/a.conf", first),
        ]);
        assert_eq!(warnings(cluster, &lint::SSH_ROOT_LOGIN).len(), count, "{first}{rest}");
    }
}

#[test]
fn generated_files_need_their_directory() {
    let lint = &lint::MISSING_DIRECTORY;
    assert_warns(on_debian(ssh_key_pair("/srv/keys/a")), lint, "/srv/keys");
    assert_warns(on_debian(private_key("/srv/keys/a")), lint, "/srv/keys");
    assert_warns(on_debian(copy("/srv/keys/a").from("/opt/a")), lint, "/srv/keys");
    assert_eq!(warnings(on_debian(ssh_key_pair("/root/.ssh/a")), lint), [""; 0]);
}

#[test]
fn cluster_without_a_value_depends_on_the_release() {
    let is_rejected = |version: &&str| {
        let cluster = on_marathon(version.parse().unwrap(), on_one_host());
        !warnings(cluster, &lints::REJECTED_APP).is_empty()
    };
    let versions = ["1.1.7", "1.3.6", "1.3.12", "1.3.13", "1.4.0", "1.4.7", "1.4.8", "1.5.0"];
    let rejected: Vec<_> = versions.into_iter().filter(is_rejected).collect();
    assert_eq!(rejected, ["1.3.6", "1.3.12", "1.4.0", "1.4.7"]);
}

#[test]
fn app_with_a_volume_accepts_only_unreserved_resources() {
    let accepting = |roles: &[&str]| super::overrides::database().accepted_resource_roles(roles.iter().copied());
    for version in [Version::new(1, 1, 7), Version::new(1, 4, 13), Version::new(1, 10, 26)] {
        let lint = &lints::REJECTED_APP;
        assert_warns(on_marathon(version, accepting(&["*", "prod"])), lint, "the role `prod`");
        assert_eq!(warnings(on_marathon(version, accepting(&["*"])), lint), [""; 0]);
    }
}
