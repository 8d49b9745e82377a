//! Imports hosts, builds the project, and rebuilds the hosts with it.

use super::survey::survey;
use crate::builds;
use crate::host::Host;
use crate::program::Program;
use crate::support::{cargo, repository};
use mesos_iac::lab::Lab;
use serde_json::Value;
use std::collections::BTreeSet;
use std::path::{Path, PathBuf};
use std::process::Command;
use std::sync::OnceLock;

const SECRET_TOOLS: &str = concat!(env!("CARGO_TARGET_TMPDIR"), "/secret-tools");

/// Lists the places in which people work, with owners, modes and contents. The order of accounts and lines of tables, and
/// the spacing in those lines, mean nothing.
const LIST_FILES: &str = r#"places=$(ls -d /etc /home /opt /root /srv /usr/local /var/spool/cron /var/www 2>/dev/null)
    tables='/etc/passwd /etc/group /etc/shadow /etc/gshadow /etc/fstab /etc/hosts /etc/locale.gen'
    find $places -xdev -printf '%p\t%y %m %u %g %l\n'
    find $places -xdev -type f -exec md5sum {} + | sed -E 's/^(\S+)  (.*)/\2\t\1/' |
        grep -vE "^($(echo $tables | tr ' ' '|')|/var/spool/cron/.*|.*/authorized_keys)\s"
    for file in $(ls $tables 2>/dev/null) $(find /var/spool/cron -type f) $(find $places -xdev -name authorized_keys); do
        grep -vE '^\s*(#|$)' "$file" | tr -s ' \t' ' ' | case $file in
            /etc/shadow) cut -d : -f 1,2 | sed 's/:[!*]*$//' ;;
            /etc/gshadow) cut -d : -f 1,4 ;;
            *) cat ;;
        esac | sed "s|^|$file\t|"
    done
    find /usr/bin /usr/sbin -type f -printf '%p\t%m %u %g\n'"#;

/// Paths that tools write by themselves, and that differ between two equal installations.
const VOLATILE: [&str; 11] = [
    "/etc/group-",
    "/etc/gshadow-",
    "/etc/passwd-",
    "/etc/shadow-",
    "/etc/subgid",
    "/etc/subgid-",
    "/etc/subuid",
    "/etc/subuid-",
    "/etc/ld.so.cache",
    "/etc/ssl/certs/ssl-cert-snakeoil.pem",
    "/etc/ssl/private/ssl-cert-snakeoil.key",
];

/// All projects share the build of the library.
fn cargo_in(project: &Path, subcommand: &str) -> Command {
    let mut command = cargo();
    command.arg(subcommand).current_dir(project);
    command.env(
        "CARGO_TARGET_DIR",
        Path::new(env!("CARGO_TARGET_TMPDIR")).join("imported"),
    );
    command
}

fn build(project: &Path) -> PathBuf {
    let mut command = cargo_in(project, "build");
    command.args(["--quiet", "--offline", "--message-format", "json-render-diagnostics"]);
    let output = command.output().unwrap();
    assert!(output.stderr.is_empty(), "{}", String::from_utf8_lossy(&output.stderr));
    builds::build(&mut command)
}

/// Returns the unoptimized command `mesos-iac`.
pub(super) fn command_program() -> &'static Path {
    static PROGRAM: OnceLock<PathBuf> = OnceLock::new();
    PROGRAM.get_or_init(|| builds::build(builds::cargo("build").args(["--bin", "mesos-iac"])))
}

/// Installs `age`, and builds a new project, so that later ones compile only their own code.
pub(super) fn prepare() {
    let script = repository().join("tests/tools/secrets/tools.sh");
    assert!(Command::new(script).arg(SECRET_TOOLS).status().unwrap().success());
    let place = tempfile::tempdir().unwrap();
    let mut new = Command::new(command_program());
    new.args(["new", "first", "--path"])
        .arg(repository())
        .current_dir(&place);
    assert!(new.output().unwrap().status.success());
    build(&place.path().join("first"));
}

pub(super) struct Project<'b> {
    pub(super) directory: PathBuf,
    pub(super) program: Program<'b>,
    /// The names of the items that the import has left over.
    pub(super) left_over: BTreeSet<String>,
    pub(super) report: Value,
    /// An archive of each host, with the trees and files that the import has left to a backup.
    backups: Vec<Vec<u8>>,
}

impl<'b> Project<'b> {
    /// Imports hosts. Asserts that the project builds, is formatted, passes `check`, plans nothing, and shows no secret.
    pub(super) fn import(name: &str, hosts: &[Host<'b>], options: &[&str], has_recipient: bool) -> Self {
        let project = Self::import_with_conflicts(name, hosts, options, has_recipient);
        assert!(
            !project
                .read("src/main.rs")
                .replace("\n// ", " ")
                .contains("would change the host")
        );
        project
    }

    /// Like [`import`](Self::import), but lets the import leave over declarations that would change a host.
    pub(super) fn import_with_conflicts(name: &str, hosts: &[Host<'b>], options: &[&str], has_recipient: bool) -> Self {
        let (bed, key) = (hosts[0].bed, hosts[0].bed.private_key_path());
        let (directory, recipient) = (bed.path(name), std::fs::read_to_string(format!("{key}.pub")).unwrap());
        let mut words = vec![
            "import",
            "hosts",
            "--format=json",
            "--into",
            name,
            "--path",
            repository().to_str().unwrap(),
        ];
        words.extend(
            hosts
                .iter()
                .map(|host| bed.address(host.name))
                .chain(options.iter().copied()),
        );
        words.extend(["--recipient", recipient.trim()].into_iter().filter(|_| has_recipient));
        let importer = Program::cluster(bed, "unmanaged");
        let importer = importer.with_env_var("MESOS_IAC_LAB_DIR", bed.path("labs").to_str().unwrap());
        let ran = with_tools(importer).start(&words).wait().expect_one_of(&[0, 3]);
        let report: Value = serde_json::from_str(&ran.stdout).unwrap();
        println!("{name}: {report}");
        assert_eq!(report["plan"], serde_json::json!([]));
        let left_over = report["left_over"].as_array().unwrap().iter();
        let left_over: BTreeSet<_> = left_over
            .map(|item| item["name"].as_str().unwrap().to_owned())
            .collect();
        assert_eq!(ran.status == Some(0), left_over.is_empty());

        let mut search = Command::new("grep");
        let found = search
            .args(["-rE", "PLANTED|PRIVATE KEY|\\$(y|6)\\$"])
            .arg(&directory)
            .output()
            .unwrap();
        assert!(
            found.stdout.is_empty() && !ran.stdout.contains("PLANTED"),
            "{}",
            String::from_utf8_lossy(&found.stdout)
        );
        assert!(cargo_in(&directory, "fmt").arg("--check").status().unwrap().success());
        let program = Program::new(bed, &build(&directory)).in_directory(&directory);
        let program = with_tools(program).with_env_var("SOPS_AGE_SSH_PRIVATE_KEY_FILE", key);
        program.run(&["check"], 0);
        program.run(&["plan", "--detailed-exitcode"], 0);
        Self {
            directory,
            program,
            left_over,
            backups: hosts.iter().map(|host| back_up(host, &report)).collect(),
            report,
        }
    }

    /// Replaces a text in each of some files, and builds the project again.
    pub(super) fn edit(&self, edits: &[(&str, &str, &str)]) {
        for (path, old, new) in edits {
            let text = self.read(path);
            assert!(text.contains(old), "{path}: {text}");
            std::fs::write(self.directory.join(path), text.replace(old, new)).unwrap();
        }
        build(&self.directory);
    }

    pub(super) fn read(&self, path: &str) -> String {
        std::fs::read_to_string(self.directory.join(path)).unwrap()
    }

    /// Resets the hosts, restores their backups, and applies the project once. `check` must then succeed.
    pub(super) fn rebuild(&self, hosts: &[Host<'_>], check: &str) {
        let names: Vec<_> = hosts.iter().map(|host| host.name).collect();
        hosts[0].bed.operate(Lab::reset, &names);
        for (host, backup) in hosts.iter().zip(&self.backups) {
            assert!(host.bed.try_exec(host.name, "tar -xP", backup).status.success());
        }

        self.program.run(&["apply"], 0);
        self.program.run(&["plan", "--detailed-exitcode"], 0);
        hosts.iter().for_each(|host| drop(host.sh(check)));

        for (host, mut survey) in survey(&self.program, &[]) {
            survey.items.retain(|item| {
                !self
                    .left_over
                    .iter()
                    .any(|name| Path::new(item).starts_with(format!("path:{name}")))
            });
            assert_eq!(survey.items, [""; 0], "{host}: {}", survey.json);
            assert_eq!(survey.json["gaps"], serde_json::json!([]), "{host}");
        }
    }

    /// Rebuilds the hosts, and asserts that they differ only in what is left over, and in `expected`: paths, or
    /// tables with a tab and the start of a line.
    pub(super) fn rebuild_and_compare(&self, hosts: &[Host<'_>], check: &str, expected: &[&str]) {
        let list = |host: &Host<'_>| host.sh(LIST_FILES).lines().map(str::to_owned).collect::<BTreeSet<_>>();
        let before: Vec<_> = hosts.iter().map(list).collect();
        self.rebuild(hosts, check);
        let excused = || {
            self.left_over
                .iter()
                .map(String::as_str)
                .chain(VOLATILE)
                .chain(expected.iter().copied())
        };
        for (host, old) in hosts.iter().zip(before) {
            let new = list(host);
            let is_excused = |line: &str| {
                let path = Path::new(line.split('\t').next().unwrap());
                excused().any(|own| path.starts_with(own) || own.contains('\t') && line.starts_with(own))
            };
            let signed = old
                .difference(&new)
                .map(|line| ('-', line))
                .chain(new.difference(&old).map(|line| ('+', line)));
            let differences: Vec<_> = signed
                .filter(|(_, line)| !is_excused(line))
                .map(|(sign, line)| format!("{sign}{line}\n"))
                .collect();
            assert!(differences.is_empty(), "{}:\n{}", host.name, differences.concat());
        }
    }
}

/// Saves what the report leaves to a backup. No check of a rebuilt host needs homes, or the data of daemons.
fn back_up(host: &Host<'_>, report: &Value) -> Vec<u8> {
    let items = report["left_over"].as_array().unwrap().iter();
    let items = items.filter(|item| item["reason"].as_str().unwrap().contains("from a backup"));
    let paths = items.map(|item| item["name"].as_str().unwrap());
    let paths: Vec<_> = paths
        .filter(|path| !path.starts_with("/home/") && !path.starts_with("/var/lib/"))
        .collect();

    host.bed
        .try_exec(
            host.name,
            "tar -cP --ignore-failed-read -T -",
            paths.join("\n").as_bytes(),
        )
        .stdout
}

/// Lets a program find `rustfmt` and `age`.
fn with_tools(program: Program<'_>) -> Program<'_> {
    let toolchain = Path::new(env!("CARGO")).parent().unwrap().display();
    program.with_env_var("PATH", &format!("{toolchain}:/usr/sbin:/usr/bin:{SECRET_TOOLS}/bin"))
}
