//! Tests package mirrors with apt, dnf and zypper. The first host uses dnf, and the last host serves the mirror.

use crate::bed::eventually;
use crate::deb;
use crate::host::{Host, Test};
use crate::program::{Program, Report};
use base64::Engine as _;
use base64::engine::general_purpose::STANDARD as BASE64;
use std::fs;
use std::path::PathBuf;
use std::process::Command;
use std::time::Duration;

pub(crate) const TESTS: &[Test] = &[
    (
        "hosts_get_exactly_the_locked_packages",
        hosts_get_exactly_the_locked_packages,
    ),
    (
        "damaged_package_fails_lock_and_apply",
        damaged_package_fails_lock_and_apply,
    ),
    ("rpm_index_matches_createrepo", rpm_index_matches_createrepo),
];

pub(crate) const LOCAL_MIRROR_TESTS: &[Test] = &[
    (
        "built_repository_works_on_any_web_server",
        built_repository_works_on_any_web_server,
    ),
    ("local_mirror_needs_no_server", local_mirror_needs_no_server),
];

const MIRROR_PACKAGE_DIRECTORY: &str = "/var/lib/mesos-iac-mirrors/site/packages";
const OLD_VERSION: &str = "2.4.57-5";
const NEW_VERSION: &str = "2.4.57-8";

/// A directory of package files on the machine that runs the tests.
struct PackageDirectory<'h> {
    host: &'h Host<'h>,
    path: PathBuf,
}

impl<'h> PackageDirectory<'h> {
    /// Copies the rpm files that match `pattern` from a test host to an empty directory on this machine.
    fn copy_from_host(host: &'h Host<'h>, name: &str, pattern: &str) -> Self {
        let path = host.bed.path(&format!("{}-{name}", host.name));
        fs::remove_dir_all(&path).ok();
        fs::create_dir(&path).unwrap();
        for line in host
            .sh(&format!(
                "cd /srv/rpm; for f in {pattern}; do echo $f $(base64 -w0 $f); done"
            ))
            .lines()
        {
            let (file, content) = line.split_once(' ').unwrap();
            fs::write(path.join(file), BASE64.decode(content).unwrap()).unwrap();
        }
        Self { host, path }
    }

    /// Creates a directory with a package and its dependency, both in rpm and deb format. Then runs `mirror lock` on
    /// the directory.
    fn create_with_lock_file(host: &'h Host<'h>, name: &str, version: &str) -> Self {
        let packages = Self::copy_from_host(host, name, &format!("httpd-like-*{version}*"));
        let depends = format!("Depends: httpd-like-filesystem (= {version})\n");
        deb::build(&packages.path, "httpd-like", version, &depends, "xz");
        deb::build(&packages.path, "httpd-like-filesystem", version, "", "none");
        packages.run_mirror_command(&["lock"], 0);
        packages
    }

    /// Runs a subcommand of `mirror` on this directory, and returns its standard error.
    fn run_mirror_command(&self, words: &[&str], status: i32) -> String {
        let output = Command::new(self.program("").file)
            .env("CLUSTER", "families")
            .arg("mirror")
            .args(words)
            .arg(&self.path)
            .output()
            .unwrap();
        assert_eq!(output.status.code(), Some(status), "{output:?}");
        String::from_utf8(output.stderr).unwrap()
    }

    fn program(&self, case: &str) -> Program<'h> {
        self.host
            .program_for_all(case)
            .with_env_var("TESTBED_PACKAGES", self.path.to_str().unwrap())
    }
}

#[track_caller]
fn assert_installed(hosts: &[Host<'_>], version: &str) {
    for host in hosts {
        let installed = host.sh("rpm -qa 'httpd-like*' || dpkg-query --show 'httpd-like*'");
        assert_eq!(installed.matches(version).count(), 2, "{}: {installed}", host.name);
    }
}

fn resource_outcomes(report: &Report, host: &Host<'_>) -> String {
    report
        .events(host.name, "ResourceFinished")
        .map(|event| event["outcome"].to_string())
        .collect()
}

fn hosts_get_exactly_the_locked_packages(first: &Host<'_>) {
    let hosts = first.all_in_group();
    let (server, clients) = hosts.split_last().unwrap();
    let program = PackageDirectory::create_with_lock_file(first, "served", OLD_VERSION).program("served");
    program.run(&["plan", "--detailed-exitcode"], 2);
    // The mirror server is declared last. Even with `--parallel 1`, `apply` must configure it before its clients.
    program.run(&["apply", "--parallel", "1"], 0);
    assert_installed(&hosts, OLD_VERSION);
    assert_eq!(first.sh(&format!("ls -A {MIRROR_PACKAGE_DIRECTORY}")), "");
    let inodes = || server.sh(&format!("stat -c '%n %i %z' {MIRROR_PACKAGE_DIRECTORY}/*"));
    let before = inodes();
    program.run(&["apply", "--detailed-exitcode"], 0);
    assert_eq!(inodes(), before);
    assert_serves_only_packages(server);

    // With `--fail-fast`, a failure on the mirror server must leave the clients untouched. To cause a failure, add a
    // non-empty subdirectory to the package pool. `apply` refuses to delete that subdirectory.
    server.sh(&format!(
        "mkdir {MIRROR_PACKAGE_DIRECTORY}/own && touch {MIRROR_PACKAGE_DIRECTORY}/own/file"
    ));
    let report = program.run_and_parse_report(&["apply", "--fail-fast"], 4);
    for client in clients {
        assert_eq!(resource_outcomes(&report, client), "", "{}", client.name);
    }
    server.sh(&format!(
        "rm {MIRROR_PACKAGE_DIRECTORY}/own/file && rmdir {MIRROR_PACKAGE_DIRECTORY}/own"
    ));

    // Test that the clients reject corrupt packages from the mirror. In particular, dnf must not fall back to an intact
    // copy in another repository. First, publish the new version on the mirror server only.
    let program = PackageDirectory::create_with_lock_file(first, "served", NEW_VERSION).program("other-port");
    program.clone().limit(&[server.name]).run(&["apply"], 0);
    assert!(!inodes().contains(OLD_VERSION));
    // Overwrite one byte of each package, so that the digest changes but the package stays installable. Byte 24 is part
    // of a timestamp in a `.deb` file, and is unused in an `.rpm` file.
    server.sh(&format!(
        "for f in {MIRROR_PACKAGE_DIRECTORY}/httpd-like_*; do printf 0 | dd of=$f bs=1 seek=24 conv=notrunc; done"
    ));
    let names: Vec<&str> = clients.iter().map(|host| host.name).collect();
    let report = program.clone().limit(&names).run_and_parse_report(&["apply"], 4);
    for client in clients {
        let text = resource_outcomes(&report, client).to_lowercase();
        let (_, failure) = text.split_once("\"failed\"").expect(client.name);
        assert!(
            ["hash sum", "checksum", "digest"]
                .iter()
                .any(|word| failure.contains(word)),
            "{failure}"
        );
        if client.name.ends_with("zypper") {
            assert!(
                failure.contains("cannot download packages: ") && !failure.contains("first 4 characters"),
                "{failure}"
            );
        }
    }
    assert_installed(clients, OLD_VERSION);

    let report = program.run_and_parse_report(&["apply"], 0);
    assert_eq!(resource_outcomes(&report, server).matches("uploaded").count(), 2);
    assert_installed(&hosts, NEW_VERSION);
}

fn assert_serves_only_packages(server: &Host<'_>) {
    let statuses = server.sh(&format!(
        r#"bash -c 'for target in packages/$(ls {MIRROR_PACKAGE_DIRECTORY} | head -1) packages/none.deb packages/../Packages packages/.. Packages; do
            exec 3<>/dev/tcp/127.0.0.1/8079; printf "HEAD /site/$target HTTP/1.0\r\n\r\n" >&3; head -1 <&3 | cut -c 10-12
        done'"#
    ));
    assert_eq!(statuses, "200\n404\n404\n404\n404\n");
}

fn local_mirror_needs_no_server(first: &Host<'_>) {
    let hosts = first.all_in_group();
    for version in [OLD_VERSION, NEW_VERSION] {
        let program = PackageDirectory::create_with_lock_file(first, "local", version).program("local");
        let plan = first.bed.path("mirror-plan.json");
        program.run(&["plan", "-o", plan.to_str().unwrap()], 0);
        program.run(&["apply", plan.to_str().unwrap()], 0);
        program.run(&["apply", "--detailed-exitcode"], 0);
        assert_installed(&hosts, version);
        assert!(
            hosts
                .iter()
                .all(|host| host.sh(&format!("ls -A {MIRROR_PACKAGE_DIRECTORY} | wc -l")) == "2\n")
        );
    }
    PackageDirectory::create_with_lock_file(first, "unused", NEW_VERSION)
        .program("nothing")
        .run(&["apply", "--prune"], 0);
    assert!(
        hosts
            .iter()
            .all(|host| host.succeeds("test ! -e /var/lib/mesos-iac-mirrors"))
    );
}

fn built_repository_works_on_any_web_server(first: &Host<'_>) {
    let packages = PackageDirectory::create_with_lock_file(first, "built", OLD_VERSION);
    let output = packages.path.with_extension("www");
    packages.run_mirror_command(&["build", "-o", output.to_str().unwrap()], 0);
    let archive = Command::new("tar")
        .args(["-c", "."])
        .current_dir(output)
        .output()
        .unwrap();
    first.bed.write_file(first.name, "/tmp/www.tar", "644", &archive.stdout);
    first.sh(
        "mkdir /srv/www && tar -C /srv/www -xf /tmp/www.tar && systemd-run python3 -m http.server -d /srv/www 8000",
    );
    eventually("the web server listens", Duration::from_secs(60), || {
        first.succeeds("ss -ltn | grep :8000")
    });
    fs::remove_dir_all(&packages.path).unwrap();
    packages
        .program(&format!("http://{}:8000/", first.bed.address(first.name)))
        .run(&["apply"], 0);
    assert_installed(&first.all_in_group(), OLD_VERSION);
}

fn damaged_package_fails_lock_and_apply(first: &Host<'_>) {
    let packages = PackageDirectory::create_with_lock_file(first, "damaged", OLD_VERSION);
    let mut files = fs::read_dir(&packages.path).unwrap().map(|entry| entry.unwrap().path());
    let file = files.find(|file| file.extension().unwrap() == "rpm").unwrap();
    let mut bytes = fs::read(&file).unwrap();
    *bytes.last_mut().unwrap() ^= 1;
    for (length, lock_error, apply_error) in [
        (bytes.len(), "damaged: the payload", ".rpm: changed"),
        (bytes.len() - 1, "truncated", ".rpm: truncated"),
        (200, "truncated", ".rpm: truncated"),
    ] {
        fs::write(&file, &bytes[..length]).unwrap();
        assert!(packages.run_mirror_command(&["lock"], 1).contains(lock_error));
        assert_eq!(
            packages
                .program("served")
                .run(&["apply"], 1)
                .assert_output_contains(apply_error)
                .stdout,
            ""
        );
    }
}

fn rpm_index_matches_createrepo(first: &Host<'_>) {
    const COMPARE_INDEXES: &str = r#"python3 - <<'END'
import glob, gzip, xml.etree.ElementTree as xml

def read(file):
    for package in xml.parse(file).getroot():
        digest = package.findtext("{*}checksum")
        yield digest, package.findtext("{*}name"), package.findtext("{*}arch"), str(package.find("{*}version").attrib)
        yield from ((digest, file.text) for file in package.iterfind(".//{*}file"))
        for relation in package.find("{*}format"):
            # createrepo omits requirements that the package itself meets.
            yield from ((digest, relation.tag, str(entry.attrib)) for entry in relation if "config(" not in entry.get("name"))

actual = set(read("/tmp/primary.xml"))
locked = {fact[0] for fact in actual}
expected = {fact for fact in read(gzip.open(glob.glob("/srv/rpm/repodata/*primary.xml.gz")[0])) if fact[0] in locked}
print(len(locked) > 30, actual ^ expected)
END"#;
    let packages = PackageDirectory::copy_from_host(first, "all", "$(ls *.rpm | grep -v ^big)");
    let output = packages.path.with_extension("built");
    packages.run_mirror_command(&["lock"], 0);
    packages.run_mirror_command(&["build", "-o", output.to_str().unwrap()], 0);
    first.bed.write_file(
        first.name,
        "/tmp/primary.xml",
        "644",
        &fs::read(output.join("repodata/primary.xml")).unwrap(),
    );
    assert_eq!(first.sh(COMPARE_INDEXES), "True set()\n");
}
