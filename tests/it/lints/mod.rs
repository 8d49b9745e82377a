//! Tests each lint with two similar definitions: one that triggers the lint, and one that does not.

mod agents;
mod ensembles;
mod flags;
mod general;
mod haproxy;
mod late_failures;
mod levels;
mod library;
mod marathon;
mod masters;
mod mesos;
mod overrides;
mod releases;
mod roles;
mod schedulers;
mod security;
mod units;

use mesos_iac::HostName;
use mesos_iac::import::ansible;
use mesos_iac::lint::{self, Findings, Level, Lint};
use mesos_iac::prelude::*;

/// Test case for a lint: a `bad` cluster that triggers the lint, and a similar `good` cluster that does not.
struct Case {
    lint: &'static Lint,
    bad: fn() -> ClusterBuilder,
    good: fn() -> ClusterBuilder,
}

/// A [`Case`] that holds built clusters instead of functions that return builders.
struct BuiltCase {
    lint: &'static Lint,
    bad: Cluster,
    good: Cluster,
}

/// Returns a cluster that imports `version` from an Ansible inventory. Unlike the other helpers, this function returns
/// a built cluster, because attributes cannot be imported into a builder.
fn cluster_with_imported_version(version: &str) -> Cluster {
    let inventory = ansible::ini("hosts", &format!("a\n[all:vars]\nversion={version}")).unwrap();
    let mapping = inventory
        .attributes()
        .named("version", Key::<String>::new("imported_version"));
    mapping.apply_to(one_host_cluster(by_hand()).build().unwrap()).unwrap()
}

fn cluster_with_imported_limits(limits: &str) -> Cluster {
    #[derive(Debug, Clone, PartialEq, serde::Serialize, serde::Deserialize)]
    struct Limits {
        soft: u32,
    }
    impl AttributeValue for Limits {}
    let inventory = ansible::ini("hosts", &format!("a\n[all:vars]\nlimits={limits}")).unwrap();
    let mapping = inventory
        .attributes()
        .named("limits", Key::<Limits>::new("imported_limits"));
    mapping.apply_to(one_host_cluster(by_hand()).build().unwrap()).unwrap()
}

fn cluster_with_variable_files(text: &str) -> Cluster {
    let inventory = ansible::ini("hosts", text).unwrap();
    inventory
        .variable_files()
        .apply_to(one_host_cluster(by_hand()).build().unwrap())
        .unwrap()
}

fn cluster_with_undecided_step(condition: &str) -> Cluster {
    let inventory = ansible::ini("hosts", "a").unwrap();
    let step = ansible::Step::undecided("site.yml:4: `group_by` is not converted").when(condition);
    inventory
        .variable_files()
        .play("all", [step])
        .apply_to(one_host_cluster(by_hand()).build().unwrap())
        .unwrap()
}

fn cluster_with_imported_hosts(text: &str) -> Cluster {
    Cluster::new("lab")
        .hosts(ansible::ini("hosts", text).unwrap().group("all"))
        .build()
        .unwrap()
}

fn build_all_cases() -> Vec<BuiltCase> {
    [
        agents::cases(),
        ensembles::cases(),
        flags::cases(),
        general::cases(),
        haproxy::cases(),
        marathon::cases(),
        masters::cases(),
        mesos::cases(),
        late_failures::cases(),
        late_failures::firewall_cases(),
        levels::cases(),
        overrides::cases(),
        releases::cases(),
        roles::cases(),
        roles::server_cases(),
        schedulers::cases(),
        security::cases(),
        units::cases(),
    ]
    .into_iter()
    .flatten()
    .map(|case| BuiltCase {
        lint: case.lint,
        bad: (case.bad)()
            .build()
            .expect("the definition with the mistake is buildable"),
        good: (case.good)().build().expect("the valid definition is buildable"),
    })
    .chain([
        BuiltCase {
            lint: &lint::SUSPICIOUS_IMPORT,
            bad: cluster_with_imported_version("1.10"),
            good: cluster_with_imported_version("'1.10'"),
        },
        BuiltCase {
            lint: &lint::UNUSED_KEY,
            bad: cluster_with_imported_limits("{'soft': 1, 'hrad': 2}"),
            good: cluster_with_imported_limits("{'soft': 1}"),
        },
        BuiltCase {
            lint: &lint::UNUSED_VARIABLE,
            bad: cluster_with_variable_files("a read_by_nothing=1"),
            good: cluster_with_variable_files("a ansible_user=anna"),
        },
        BuiltCase {
            lint: &lint::UNDECIDED_IMPORT,
            bad: cluster_with_undecided_step("true"),
            good: cluster_with_undecided_step("false"),
        },
        BuiltCase {
            lint: &lint::UNAPPLIED_IMPORT,
            bad: cluster_with_imported_hosts("a version=1"),
            good: cluster_with_imported_hosts("a ansible_user=anna"),
        },
    ])
    .collect()
}

/// Role with resources declared by hand instead of by the role library.
#[derive(Role, Clone, Default)]
#[role(name = "by-hand")]
struct ByHand {
    files: Vec<(&'static str, String, Option<&'static str>)>,
    packages: Vec<(&'static str, Option<&'static str>)>,
    services: Vec<(&'static str, bool)>,
    directories: Vec<(&'static str, Option<&'static str>)>,
    commands: Vec<&'static [&'static str]>,
}

fn by_hand() -> ByHand {
    ByHand::default()
}

impl ByHand {
    fn file(mut self, path: &'static str, content: impl Into<String>) -> Self {
        self.files.push((path, content.into(), None));
        self
    }

    fn file_with_mode(mut self, path: &'static str, mode: &'static str, content: &str) -> Self {
        self.files.push((path, content.to_owned(), Some(mode)));
        self
    }

    fn package(mut self, name: &'static str) -> Self {
        self.packages.push((name, None));
        self
    }

    fn pinned_package(mut self, name: &'static str, version: &'static str) -> Self {
        self.packages.push((name, Some(version)));
        self
    }

    fn running_service(mut self, service: &'static str) -> Self {
        self.services.push((service, true));
        self
    }

    fn stopped_service(mut self, service: &'static str) -> Self {
        self.services.push((service, false));
        self
    }

    fn directory(mut self, path: &'static str, mode: Option<&'static str>) -> Self {
        self.directories.push((path, mode));
        self
    }

    fn command(mut self, words: &'static [&'static str]) -> Self {
        self.commands.push(words);
        self
    }
}

impl Declares for ByHand {
    fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
        for (path, content, mode) in &self.files {
            let file = file(*path).content(content.as_str());
            match mode {
                Some(mode) => cx.add(file.mode(*mode)),
                None => cx.add(file),
            };
        }
        for (name, version) in &self.packages {
            match version {
                Some(version) => cx.add(package(*name).version(*version)),
                None => cx.add(package(*name)),
            };
        }
        for (name, runs) in &self.services {
            match runs {
                true => cx.add(service(*name).enabled().running()),
                false => cx.add(service(*name).disabled().stopped()),
            };
        }
        for (path, mode) in &self.directories {
            match mode {
                Some(mode) => cx.add(directory(*path).mode(*mode)),
                None => cx.add(directory(*path)),
            };
        }
        for words in &self.commands {
            cx.add(command(words.iter().copied()).refresh_only());
        }
        Ok(())
    }
}

/// Returns a cluster with one Debian 12 host for each pair of name and role. The hosts get the addresses 198.18.0.1,
/// 198.18.0.2 and so on.
fn cluster_with_hosts(hosts: impl IntoIterator<Item = (&'static str, ByHand)>) -> ClusterBuilder {
    let mut cluster = Cluster::new("lab");
    for (number, (name, role)) in hosts.into_iter().enumerate() {
        let address = format!("198.18.0.{}", number + 1);
        cluster = cluster.hosts(host(name).addr(address).os(Os::debian("12")).role(role));
    }
    cluster
}

/// Returns a cluster with one host.
fn one_host_cluster(role: ByHand) -> ClusterBuilder {
    cluster_with_hosts([("a", role)])
}

/// Returns a cluster with one host that has these files.
fn cluster_with_files(files: impl IntoIterator<Item = (&'static str, &'static str)>) -> ClusterBuilder {
    let add = |role: ByHand, (path, content)| role.file(path, content);
    one_host_cluster(files.into_iter().fold(by_hand(), add))
}

fn findings(cluster: &Cluster) -> Findings {
    let compiled = cluster.compile().expect("the cluster compiles");
    lint::check(cluster, &compiled)
}

fn triggers_lint(cluster: &Cluster, lint: &Lint) -> bool {
    findings(cluster).found.iter().any(|finding| finding.lint == lint)
}

#[test]
fn each_lint_reports_only_its_bad_cluster() {
    let cases = build_all_cases();
    let mut failures = Vec::new();
    for case in &cases {
        if !triggers_lint(&case.bad, case.lint) {
            failures.push(format!("{} does not find the mistake", case.lint.name));
        }
        if triggers_lint(&case.good, case.lint) {
            failures.push(format!(
                "{} rejects the valid definition: {:#?}",
                case.lint.name,
                findings(&case.good).found
            ));
        }
    }
    assert!(failures.is_empty(), "{}", failures.join("\n"));
    let lints: std::collections::BTreeSet<_> = cases.iter().map(|case| case.lint.name).collect();
    println!(
        "lints: {} lints, each tested with a definition that has the mistake and a similar one without it",
        lints.len()
    );
}

#[test]
fn every_lint_is_tested_and_documented() {
    let cases = build_all_cases();
    for lint in lint::all() {
        // A clash needs two crates, and would affect all definitions of this program. `tests/outside` tests it.
        let is_tested = cases.iter().any(|case| case.lint == lint) || *lint == lint::ATTRIBUTE_CLASH;
        assert!(is_tested, "{} has no case", lint.name);
        assert!(lint.page.len() > 80, "{} has no page", lint.name);
        assert!(
            lint.name
                .chars()
                .all(|c| c.is_ascii_lowercase() || c.is_ascii_digit() || c == '-'),
            "invalid lint name {:?}",
            lint.name
        );
    }
    let mut names: Vec<_> = lint::all().iter().map(|lint| lint.name).collect();
    names.dedup();
    assert_eq!(names.len(), lint::all().len(), "two lints share a name");
}

#[test]
fn allowed_finding_is_listed_with_its_reason() {
    let files = [("/etc/motd", "hello\r\n")];
    let cluster = cluster_with_files(files)
        .allow(&lint::CRLF_LINES, "for a terminal of 1983")
        .build()
        .unwrap();
    let findings = findings(&cluster);
    assert!(findings.found.is_empty(), "{:#?}", findings.found);
    assert_eq!(findings.allowed.len(), 1);
    assert_eq!(findings.allowed[0].by.reason, "for a terminal of 1983");
}

#[test]
fn drop_in_needs_no_declared_directory() {
    let files = [(
        "/etc/systemd/system/app.service.d/limits.conf",
        "[Service]\nLimitNOFILE=4096\n",
    )];
    let findings = findings(&cluster_with_files(files).build().unwrap());
    assert!(findings.found.is_empty(), "{:#?}", findings.found);
}

#[test]
fn allowance_for_another_resource_hides_nothing() {
    let cluster = cluster_with_files([("/etc/motd", "hello\r\n"), ("/etc/issue", "hello\r\n")])
        .allow_for(&lint::CRLF_LINES, "file[/etc/motd]", "for a terminal of 1983")
        .allow_for(&lint::CRLF_LINES, "file[/etc/isue]", "misspelled")
        .build()
        .unwrap();
    let findings = findings(&cluster);
    let found: Vec<_> = findings.found.iter().map(|finding| finding.lint.name).collect();
    assert_eq!(
        (findings.allowed.len(), found),
        (1, vec!["crlf-lines", "unused-allowance"])
    );
}

#[test]
fn lint_allowed_on_one_host_still_checks_others() {
    let role = by_hand().file("/etc/motd", "hello\r\n");
    let cluster = Cluster::new("lab")
        .role(role)
        .hosts(hosts("a[1-2]").addrs(["198.18.0.1", "198.18.0.2"]))
        .hosts_matching("a1", |host| host.allow(&lint::CRLF_LINES, "for a terminal of 1983"))
        .build()
        .unwrap();
    let findings = findings(&cluster);
    let hosts: Vec<_> = findings
        .found
        .iter()
        .filter_map(|finding| finding.problem.host.clone())
        .collect();
    assert_eq!(hosts.iter().map(HostName::as_str).collect::<Vec<_>>(), ["a2"]);
}

#[test]
fn roles_can_report_findings() {
    static OLD_VERSION_LINT: Lint = Lint {
        name: "old",
        level: Level::Error,
        summary: "the version is unsupported",
        page: "",
    };

    #[derive(Role, Clone)]
    #[role(name = "versioned")]
    struct OutdatedRole;

    impl Declares for OutdatedRole {
        fn declare(&self, cx: &mut Cx<'_>) -> Result<()> {
            cx.report(OLD_VERSION_LINT.finding("0.19 is too old").hint("take 1.11"));
            Ok(())
        }
    }

    let cluster = Cluster::new("lab").hosts(host("a").role(OutdatedRole)).build().unwrap();
    let errors = findings(&cluster).errors();
    assert_eq!(errors.to_string(), "[old] a: 0.19 is too old\n  hint: take 1.11");
}
