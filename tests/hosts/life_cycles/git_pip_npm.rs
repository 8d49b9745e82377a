//! Life cycle tests for Git checkouts, Python packages and npm packages.

use super::CASES;
use super::life_cycle::{LifeCycle, Pruning};
use crate::group::Group;
use crate::host::Host;

pub(super) fn groups() -> Vec<Group> {
    vec![
        CASES
            .group(
                "git_pip_npm",
                &["code-1"],
                &[
                    ("checkout_follows_branch", checkout_follows_branch),
                    ("checkout_keeps_local_changes", checkout_keeps_local_changes),
                    (
                        "checkout_authenticates_with_token_or_key",
                        checkout_authenticates_with_token_or_key,
                    ),
                ],
            )
            .quick_tests(&["checkout_follows_branch"]),
        CASES.group(
            "git_pip_npm-pip",
            &["code-2"],
            &[(
                "pip_package_is_installed_into_virtualenv",
                pip_package_is_installed_into_virtualenv,
            )],
        ),
        CASES.group(
            "git_pip_npm-npm",
            &["code-3"],
            &[("installs_globally_and_locally", npm_package_is_installed)],
        ),
    ]
}

const APT_INSTALL_COMMAND: &str = "apt-get install -y -qq --no-install-recommends";

/// Runs a script as `nosudo`, the user who owns the Git repositories. The script can call `commit TEXT`, which writes
/// TEXT to the file `version` and commits that file.
#[track_caller]
fn run_as_repository_owner(host: &Host<'_>, script: &str) -> String {
    host.sh(&format!(
        "runuser -u nosudo -- sh -e <<'END'
export GIT_AUTHOR_NAME=a GIT_COMMITTER_NAME=a EMAIL=a@example.org
commit() {{ echo $1 >version; git add .; git commit -qm $1; }}
cd /srv/origin
{script}
END"
    ))
}

/// Creates the repository `shop` with the commits `one`, `two` and `three`. The commit `one` has the tag `v1`.
fn create_origin_repository(host: &Host<'_>) {
    host.sh(&format!(
        "{APT_INSTALL_COMMAND} git && rm -rf /srv/origin /srv/shop && install -d -o nosudo /srv/origin"
    ));
    run_as_repository_owner(
        host,
        "git init -qb main shop; cd shop; commit one; git tag -am v1 v1; commit two; commit three",
    );
}

fn checkout_follows_branch(host: &Host<'_>) {
    create_origin_repository(host);
    LifeCycle {
        case: "branch",
        is_applied: "grep -x three /srv/shop/version && test -f /srv/shop/.git/shallow \
                     && test -z \"$(find /srv/shop ! -user nosudo)\"",
        drift: "cd /srv/shop && runuser -u nosudo -- sh -c 'git fetch -q --depth 1 origin tag v1 && git checkout -q v1'",
        pruning: Pruning::Keeps("a checkout may contain local changes and data"),
    }
    .verify(host);
    run_as_repository_owner(host, "cd shop; git reset -q --hard HEAD~; commit forced");
    host.assert_converged("clone-only");
    host.apply("branch");
    host.sh("grep -x forced /srv/shop/version");
    host.apply("tag");
    host.sh("grep -x one /srv/shop/version");
    let commit = run_as_repository_owner(host, "git -C shop rev-parse HEAD~");
    let program = host.program("commit").with_env_var("COMMIT", commit.trim());
    program.run(&["apply", "--detailed-exitcode"], 2);
    host.sh("grep -x two /srv/shop/version");
    host.assert_plan_fails("unknown-branch", "has no branch ain");
    host.sh("mv /srv/origin/shop /srv/origin/unreachable");
    assert!(
        program
            .run_and_parse_report(&["plan"], 0)
            .planned_resources()
            .is_empty()
    );
}

fn checkout_keeps_local_changes(host: &Host<'_>) {
    create_origin_repository(host);
    host.sh("mkdir /srv/shop && touch /srv/shop/data");
    host.assert_apply_fails("branch", "the directory has other content");
    host.sh("rm -r /srv/shop");
    host.apply("branch");
    run_as_repository_owner(host, "echo edited >/srv/shop/version; cd shop; touch new; commit four");
    host.assert_plan_fails("branch", "version has local changes");
    run_as_repository_owner(host, "cd /srv/shop; commit local");
    host.assert_apply_fails("branch", "exists only on this host");
    run_as_repository_owner(
        host,
        "cd /srv/shop; git reset -q --hard HEAD~; echo mine | tee new untracked",
    );
    host.assert_apply_fails("branch", "would be overwritten");
    host.sh("grep -x mine /srv/shop/new && echo edited >/srv/shop/version");
    host.apply("discard");
    host.sh("grep -x four /srv/shop/version && grep -x mine /srv/shop/untracked");
}

/// Perl script that serves the files in `/srv/origin` over HTTP. It requires the login `robot:s3cr3t-t0ken`.
const HTTP_SERVER_SCRIPT: &str = r#"use IO::Socket::INET;
my $server = IO::Socket::INET->new(LocalAddr => "127.0.0.1:8000", Listen => 9, ReuseAddr => 1);
while (my $client = $server->accept) {
    my $head = do { local $/ = "\r\n\r\n"; <$client> };
    my ($path) = $head =~ m{^GET ([^ ?]+)};
    if ($head !~ /Basic cm9ib3Q6czNjcjN0LXQwa2Vu/) { print $client "HTTP/1.0 401 No\r\nWWW-Authenticate: Basic\r\n\r\n" }
    elsif (open my $file, "<", "/srv/origin$path") { local $/; print $client "HTTP/1.0 200 OK\r\n\r\n", <$file> }
    else { print $client "HTTP/1.0 404 No\r\n\r\n" }
}"#;

fn checkout_authenticates_with_token_or_key(host: &Host<'_>) {
    create_origin_repository(host);
    host.sh(&format!(
        "cat >/srv/server.pl <<'END'\n{HTTP_SERVER_SCRIPT}\nEND\nsystemd-run -q perl /srv/server.pl"
    ));
    run_as_repository_owner(
        host,
        "git -C shop update-server-info; git init -qb main parent; cd parent
         git -c protocol.file.allow=always submodule -q add ../shop; commit parent",
    );
    let wrong = host.program("token").with_env_var("TOKEN", "wrong-t0ken");
    wrong.run(&["apply"], 4).assert_output_contains("Authentication failed");
    let program = host.program("token").with_env_var("TOKEN", "s3cr3t-t0ken");
    program.run(&["apply"], 0);
    assert!(
        program
            .run_and_parse_report(&["plan"], 0)
            .planned_resources()
            .is_empty()
    );
    host.sh("grep -x three /srv/token/version && ! grep -r t0ken /srv/token /root /var/lib/mesos-iac");

    let key = host.sh(
        "cd /tmp && ssh-keygen -q -t ed25519 -N '' -f key && cat key.pub >>~nosudo/.ssh/authorized_keys \
         && echo \"127.0.0.1 $(cat /etc/ssh/ssh_host_ed25519_key.pub)\" >/srv/known_hosts && cat key && rm key",
    );
    let program = host.program("key").with_env_var("KEY", key.trim_end());
    program.run(&["apply"], 0);
    host.sh("grep -x three /srv/key/shop/version");
    run_as_repository_owner(
        host,
        "cd shop; commit four; cd ../parent; git -C shop pull -q; commit next",
    );
    host.sh("echo edited >/srv/key/shop/version");
    program
        .run(&["apply"], 4)
        .assert_output_contains("version has local changes");
    host.sh("echo three >/srv/key/shop/version");
    program.run(&["apply"], 0);
    host.sh("grep -x four /srv/key/shop/version");
    assert!(
        program
            .run_and_parse_report(&["plan"], 0)
            .planned_resources()
            .is_empty()
    );
}

const BUILD_WHEELS_SCRIPT: &str = r#"mkdir /srv/wheels && cd /srv/wheels && python3 - <<'END'
import zipfile
for version in "1.0", "2.0":
    with zipfile.ZipFile(f"demo_tool-{version}-py3-none-any.whl", "w") as wheel:
        info = f"demo_tool-{version}.dist-info/"
        wheel.writestr("demo.py", f"print({version})")
        wheel.writestr(info + "METADATA", f"Metadata-Version: 2.1\nName: Demo.Tool\nVersion: {version}\n")
        wheel.writestr(info + "WHEEL", "Wheel-Version: 1.0\nRoot-Is-Purelib: true\nTag: py3-none-any\n")
        wheel.writestr(info + "entry_points.txt", "[console_scripts]\ndemo = demo:main\n")
        wheel.writestr(info + "RECORD", "".join(name + ",,\n" for name in wheel.namelist() + [info + "RECORD"]))
END"#;

fn pip_package_is_installed_into_virtualenv(host: &Host<'_>) {
    host.sh(&format!("{APT_INSTALL_COMMAND} python3-venv && {BUILD_WHEELS_SCRIPT}"));
    LifeCycle {
        case: "pip",
        is_applied: "/opt/app/bin/python -Bm demo | grep -x 1.0 && test -z \"$(find /opt/app ! -user nosudo)\"",
        drift: "runuser -u nosudo -- /opt/app/bin/pip install -q --no-index /srv/wheels/demo_tool-2.0-*",
        pruning: Pruning::Undoes("! /opt/app/bin/python -m demo"),
    }
    .verify(host);
    installation_is_finished_after_a_kill(host);
    host.sh("mv /srv/wheels/demo_tool-2.0-* /srv");
    host.program("pip-latest").run(&["apply"], 0);
    host.sh("/opt/app/bin/python -Bm demo | grep -x 1.0 && mv /srv/demo_tool-* /srv/wheels");
    host.apply("pip-latest");
    host.sh("/opt/app/bin/python -Bm demo | grep -x 2.0 && mv /srv/wheels /srv/unreachable");
    host.assert_plan_fails("pip-latest", "No matching distribution found");
    host.sh("mv /srv/unreachable /srv/wheels && echo '-r base.txt' >/srv/app.txt");
    host.apply("requirements");
    host.sh("/opt/app/bin/python -Bm demo | grep -x 2.0 && rm -r /opt/app/lib/*/site-packages/demo*");
    host.apply("requirements");
    host.sh("echo unknown-package >>/srv/app.txt");
    host.assert_apply_fails("requirements", "No matching distribution found for unknown-package");
}

/// pip compiles the modules after it has written the metadata, and before it writes the commands.
fn installation_is_finished_after_a_kill(host: &Host<'_>) {
    host.sh(
        "runuser -u nosudo -- python3 -m venv /opt/app; cd /opt/app/lib/*/site-packages
        echo 'import compileall, os; compileall.compile_file = lambda *a, **k: os.kill(os.getpid(), 9)' >kill.pth",
    );
    host.program("pip").run(&["apply"], 4);
    host.sh("cd /opt/app; rm lib/*/site-packages/kill.pth && bin/pip show demo.tool && test ! -e bin/demo");
    host.apply("pip");
    host.sh("test -x /opt/app/bin/demo");
}

/// Script that builds two versions of an npm package, and sets up a registry that serves the second version.
const NPM_REGISTRY_SETUP_SCRIPT: &str = r#"set -e; mkdir /tmp/package; cd /tmp
for version in 1.0.0 2.0.0; do
    echo '{"name":"@lab/demo","version":"'$version'","bin":{"demo":"demo"}}' >package/package.json
    printf '#!/bin/sh\necho %s\n' $version >package/demo
    tar -czf /srv/demo-$version.tgz package
done
cat >/srv/registry.js <<'END'
const dist = { tarball: "http://127.0.0.1:8000/demo.tgz" };
const index = { name: "@lab/demo", "dist-tags": { latest: "2.0.0" }, versions: { "2.0.0": { name: "@lab/demo", version: "2.0.0", bin: { demo: "demo" }, dist } } };
require("http").createServer((request, response) => response.end(
    request.url.endsWith(".tgz") ? require("fs").readFileSync("/srv/demo-2.0.0.tgz") : JSON.stringify(index)
)).listen(8000, "127.0.0.1");
END
systemd-run -q node /srv/registry.js"#;

fn npm_package_is_installed(host: &Host<'_>) {
    host.sh(&format!("{APT_INSTALL_COMMAND} npm"));
    host.sh(NPM_REGISTRY_SETUP_SCRIPT);
    LifeCycle {
        case: "npm",
        is_applied: "demo | grep -x 1.0.0 && /srv/app/node_modules/.bin/demo | grep -x 2.0.0 \
                     && grep '\"2.0.0\"' /srv/app/package.json && test -z \"$(find /srv/app ! -user nosudo)\"",
        drift: "npm install --global --offline /srv/demo-2.0.0.tgz && rm -r /srv/app/node_modules",
        pruning: Pruning::Undoes("! test -e /usr/local/bin/demo && ! test -e /srv/app/node_modules/@lab/demo"),
    }
    .verify(host);
    host.sh("npm install --global --offline /srv/demo-1.0.0.tgz");
    host.apply("npm-latest");
    host.sh("demo | grep -x 2.0.0");
}
