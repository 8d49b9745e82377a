//! Tests of Git checkouts, Python packages and npm packages. These tests need no real host.

use crate::compile::catalogs::{compile, compile_errors, resource_order};
use mesos_iac::Ledger;
use mesos_iac::plan::{Planned, plan};
use mesos_iac::prelude::*;
use mesos_iac::system::local::LocalSystem;
use mesos_iac::system::{FakeSystem, Sandbox};
use mesos_iac::testing::FakeHost;

/// Asserts that a declaration is rejected with an error that contains `expected`, and returns the error.
#[track_caller]
pub(super) fn assert_rejected(resource: impl Declare + Clone + Send + Sync + 'static, expected: &str) -> String {
    let error = compile_errors(move |cx| {
        cx.add(resource.clone());
    });
    assert!(error.contains(expected), "{error}");
    error
}

/// Asserts that the recipe applies without failures on a fake host. Also asserts that a plan in a sandbox reports every
/// resource as unknown.
#[track_caller]
pub(super) fn assert_runs_on_simulated_hosts(recipe: fn(&mut Cx<'_>)) {
    let host = compile(recipe).hosts.remove(0);
    let mut fake = FakeHost::new(&host);
    assert_eq!(fake.converge(&host).failed, 0, "{:?}", fake.events());
    let directory = tempfile::tempdir().unwrap();
    let sandbox = Sandbox::open(directory.path(), &host.catalog, true).unwrap();
    for resource in plan(&host.catalog, &sandbox, &Ledger::default()).resources {
        assert!(matches!(resource.planned, Planned::Unknown { .. }), "{resource:?}");
    }
}

#[test]
fn invalid_checkouts_are_rejected() {
    let checkout = || git_checkout("/srv/a", "git@example.org:a.git");
    assert_rejected(checkout().commit("509debe"), "expected 40 hexadecimal digits");
    assert_rejected(checkout().branch("--force"), "invalid branch");
    assert_rejected(checkout().tag("a..b"), "invalid tag");
    assert_rejected(checkout().branch("a").tag("b"), "expected only one of");
    assert_rejected(checkout().depth(0), "expected at least 1");
    assert_rejected(checkout().token("a", Secret::from_env("A")), "an HTTP or HTTPS URL");
    assert_rejected(git_checkout("/srv/a", "a.git"), "a URL or an absolute path");
    let error = assert_rejected(
        git_checkout("/srv/a", "https://a:hunter2@example.org/a"),
        "contains a password",
    );
    assert!(!error.contains("hunter2"), "{error}");
}

#[test]
fn invalid_packages_are_rejected() {
    assert_rejected(pip_package("flask>=2"), "invalid Python package");
    assert_rejected(pip_package("flask").version(">=2"), "an exact version");
    assert_rejected(
        pip_package("app").requirements("/srv/r.txt"),
        "requires `.virtualenv(…)`",
    );
    assert_rejected(pip_package("a").index_url("https://a:b@example.org"), "PIP_INDEX_URL");
    assert_rejected(pip_package("a").latest().version("1"), "`.latest()` contradicts");
    assert_rejected(npm_package("a").latest().source("/a.tgz"), "`.latest()` contradicts");
    assert_rejected(npm_package("pm2@5"), "without a version");
    assert_rejected(npm_package("pm2").version("5.x"), "an exact version");
    assert_rejected(npm_package("pm2").source("pm2.tgz"), "an absolute path");
}

#[test]
fn two_spellings_of_one_python_package_conflict() {
    let error = compile_errors(|cx| {
        cx.add(pip_package("Zope.Interface").version("5"));
        cx.add(pip_package("zope_interface").version("6"));
    });
    assert!(error.contains("zope-interface"), "{error}");
}

#[test]
fn pip_requirements_are_ordered_after_checkout() {
    let compiled = compile(|cx| {
        cx.add(
            pip_package("app")
                .requirements("/srv/app/requirements.txt")
                .virtualenv("/opt/app"),
        );
        cx.add(git_checkout("/srv/app", "https://example.org/app.git").user("app"));
        cx.add(user("app"));
    });
    let order = resource_order(&compiled);
    let place = |kind| order.iter().position(|id| id.contains(kind)).unwrap();
    assert!(place("user[") < place("git-checkout[") && place("git-checkout[") < place("pip-package["));
}

#[test]
fn installed_packages_are_read_from_files() {
    let compiled = compile(|cx| {
        cx.add(pip_package("Demo.Tool").version("1").virtualenv("/opt/app"));
        cx.add(pip_package("demo").virtualenv("/opt/app"));
        cx.add(npm_package("@lab/demo").version("1.0.0"));
        cx.add(npm_package("damaged"));
    });
    let files = [
        ("/opt/app/bin/pip", ""),
        (
            "/opt/app/lib/python3.11/site-packages/demo_tool-1.0.dist-info/RECORD",
            "",
        ),
        (
            "/usr/local/lib/node_modules/@lab/demo/package.json",
            r#"{"version":"1.0.0"}"#,
        ),
        ("/usr/local/lib/node_modules/damaged/package.json", r#"{"vers"#),
    ];
    let system = files.iter().fold(FakeSystem::new(), |system, (path, content)| {
        system.with_file(&AbsPath::new(path).unwrap(), content)
    });
    let plan = plan(&compiled.hosts[0].catalog, &system, &Ledger::default());
    let changes = plan
        .resources
        .iter()
        .filter(|resource| resource.planned != Planned::NoChange);
    let keys: Vec<&str> = changes.map(|resource| resource.id.key.as_str()).collect();
    assert_eq!(keys, ["demo in /opt/app", "damaged"], "{plan:?}");
}

#[test]
fn code_resources_run_on_simulated_hosts() {
    assert_runs_on_simulated_hosts(|cx| {
        cx.add(git_checkout("/srv/app", "https://example.org/app.git"));
        cx.add(pip_package("flask"));
        cx.add(pip_package("flask").virtualenv("/opt/app"));
        cx.add(npm_package("pm2"));
    });
}

/// Script that creates the repository `origin` and its clone `checkout`. The branch `z/refs/heads/main` is a decoy: its
/// name ends in `refs/heads/main`, but a lookup of `main` must not find it.
const CREATE_REPOSITORIES_SCRIPT: &str = "\
    git() { command git -c user.name=a -c user.email=a@example.org \"$@\"; }
    commit() { git commit -q --allow-empty -m $1; git rev-parse HEAD >../$1; }
    git init -qb main origin; cd origin
    commit light; git tag light
    commit annotated; git tag -am text annotated
    commit main; git clone -q \"$(pwd -P)\" ../checkout
    git checkout -qb z/refs/heads/main; commit decoy
    git checkout -qb next; commit next";

#[test]
fn checkout_looks_up_revision_in_remote() {
    let directory = tempfile::tempdir().unwrap();
    let root = directory.path().canonicalize().unwrap();
    let shell = |script: &str| {
        let mut shell = std::process::Command::new("sh");
        shell.args(["-ec", script]).current_dir(&root);
        assert!(shell.env("GIT_CONFIG_GLOBAL", "/dev/null").status().unwrap().success());
    };
    shell(CREATE_REPOSITORIES_SCRIPT);
    let id = |name: &str| std::fs::read_to_string(root.join(name)).unwrap().trim().to_owned();
    let checkout = || {
        let [path, url] = ["checkout", "origin"].map(|name| root.join(name).to_str().unwrap().to_owned());
        git_checkout(path, url)
    };
    let planned = |checkout: mesos_iac::GitCheckoutBuilder| {
        let compiled = compile(move |cx| {
            cx.add(checkout.clone());
        });
        let mut plan = plan(
            &compiled.hosts[0].catalog,
            &LocalSystem::new().unwrap(),
            &Ledger::default(),
        );
        plan.resources.remove(0).planned
    };
    let change = |commit: &str, branch: Option<&str>| {
        let mut diff = Diff::new();
        diff.push("commit", id("main"), id(commit));
        diff.compare("branch", Some("main"), branch);
        Planned::WouldChange(diff)
    };
    // Each shell command puts the checkout into a different state. The first (`:`) does nothing, the second moves the
    // branch to `packed-refs`, and the third creates a layout that only Git itself can read. The plans must be the same
    // in all three states.
    for form in [
        ":",
        "git pack-refs --all",
        "echo '# comment' >>.git/config; git symbolic-ref refs/heads/link refs/heads/main; git symbolic-ref HEAD refs/heads/link",
    ] {
        shell(&format!("cd checkout; {form}"));
        assert_eq!(planned(checkout().branch("main")), Planned::NoChange);
        assert_eq!(planned(checkout().tag("light")), change("light", None));
        assert_eq!(planned(checkout().tag("annotated")), change("annotated", None));
        assert_eq!(planned(checkout()), change("next", Some("next")));
    }
    let unknown = planned(checkout().tag("main"));
    assert!(
        matches!(&unknown, Planned::Failed(error) if error.contains("has no tag main")),
        "{unknown:?}"
    );

    // If a checkout is already at its declared commit, planning must only read files and not run Git. On this fake
    // host, running any program would make the plan "unknown" instead of `NoChange`.
    let files = [
        ("HEAD", id("main")),
        ("config", "[remote \"origin\"]\n\turl = /origin\n".to_owned()),
    ];
    let system = files
        .iter()
        .fold(FakeSystem::new().with_real_http(), |system, (name, text)| {
            system.with_file(&AbsPath::new(format!("/srv/a/.git/{name}")).unwrap(), text)
        });
    let commit = id("main");
    let compiled = compile(move |cx| {
        cx.add(git_checkout("/srv/a", "/origin").commit(&commit));
    });
    let plan = plan(&compiled.hosts[0].catalog, &system, &Ledger::default());
    assert_eq!(plan.resources[0].planned, Planned::NoChange);
}
