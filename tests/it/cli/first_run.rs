//! Tests the short report of a sandbox: its length, its suggestions, and the lines that it must never omit.

use crate::examples::{EXAMPLES, SECRETS};
use crate::support::{Lab, ProgramOutput, assert_snapshot, build_examples, example_program_path, repository};
use std::fs;
use std::os::unix::process::CommandExt as _;
use std::process::Command;

/// Number of rows on a screen, without the two lines that `cargo run` prints.
const SCREEN_ROWS: usize = 22;
const PASSWORD: &str = "Xk3vq8Tz";

/// An example that runs under the name that `cargo run` gives it.
struct Example {
    lab: Lab,
    program: String,
}

impl Example {
    fn new(name: &str) -> Self {
        let (lab, program) = (Lab::new(name), format!("target/debug/examples/{name}"));
        fs::create_dir_all(lab.path("target/debug/examples")).unwrap();
        std::os::unix::fs::symlink(example_program_path(name), lab.path(&program)).unwrap();
        Self { lab, program }
    }

    fn run_with(&self, arguments: &[&str]) -> ProgramOutput {
        self.lab.run_with(arguments, |command| {
            command.arg0(&self.program).envs(SECRETS.map(|name| (name, PASSWORD)));
        })
    }

    /// Splits `arguments` at spaces, and adds the README's sandbox.
    fn run(&self, arguments: &str) -> ProgramOutput {
        self.run_with(
            &arguments
                .split(' ')
                .chain(["--sandbox", "target/lab"])
                .collect::<Vec<_>>(),
        )
    }

    /// Runs the suggested commands of a report in a shell that has no secrets, and returns their outputs.
    fn paste_suggestions(&self, ran: &ProgramOutput) -> Vec<String> {
        let lines = ran.stdout.lines().skip_while(|line| *line != "try next:").skip(1);
        let commands = lines.map_while(|line| Some(line.strip_prefix("  ")?.split_once("  ")?.1.trim_start()));
        let paste = |command| {
            let mut shell = Command::new("sh");
            shell.args(["-c", command]).current_dir(self.lab.path("."));
            let output = shell.env_clear().env("PATH", "/usr/bin:/bin").output().unwrap();
            ProgramOutput::new(&output, "{lab}").expect(0).stdout
        };
        let outputs: Vec<String> = commands.map(paste).collect();
        assert!(
            !outputs.is_empty() && !outputs.contains(&String::new()),
            "{ran}{outputs:?}"
        );
        outputs
    }
}

#[track_caller]
fn assert_fits_on_a_screen(ran: &ProgramOutput) {
    let lines = ran.stdout.lines().chain(ran.stderr.lines());
    let rows: usize = lines.map(|line| line.chars().count().div_ceil(100).max(1)).sum();
    assert!(rows <= SCREEN_ROWS, "{rows} rows:\n{ran}");
}

/// Asserts that no line quotes the command of an unknown result.
#[track_caller]
fn assert_no_scripts(ran: &ProgramOutput) {
    let quotes_command = |line: &str| {
        line.split_once("cannot determine")
            .is_some_and(|(_, rest)| rest.contains('`'))
    };
    assert!(
        !ran.stdout.lines().any(quotes_command) && !ran.stdout.contains("sh -c"),
        "{ran}"
    );
}

#[test]
fn all_examples_converge_and_fit_on_a_screen() {
    build_examples(&EXAMPLES.map(|(name, ..)| name));
    for (name, ..) in EXAMPLES {
        let example = Example::new(name);
        let [first, second, plan] = ["apply", "apply", "plan"].map(|command| example.run(command).expect(0));
        assert_fits_on_a_screen(&first);
        assert_fits_on_a_screen(&second);
        [&first, &second, &plan].into_iter().for_each(assert_no_scripts);
        assert!(
            first.stdout.contains("runs no programs") && !first.stdout.contains(PASSWORD),
            "{first}"
        );
        assert!(second.stdout.contains(" 0 changed"), "{name}: {second}");
        assert!(!second.stdout.contains("try next:"), "{second}");
        example.paste_suggestions(&first);
    }
}

#[test]
fn first_command_of_the_readme_needs_no_variable() {
    let readme = fs::read_to_string(repository().join("README.md")).unwrap();
    let command = readme.lines().find(|line| line.contains("cargo run")).unwrap();
    let arguments = command.strip_prefix("cargo run --example stacki_mesos -- ").unwrap();

    let ran = Lab::new("stacki_mesos").run(&arguments.split(' ').collect::<Vec<_>>());
    assert!(!ran.to_string().contains("unknown"), "{ran}");
    assert_snapshot("first_run__stacki_mesos", ran.expect(0));
}

#[test]
fn second_command_of_the_readme_matches_snapshot() {
    let shop = Example::new("web_shop");
    let [first, second] = ["apply", "apply"].map(|command| shop.run(command).expect(0));
    assert_snapshot("first_run__web_shop", format!("{first}{second}"));
    let file = "target/lab/lb/etc/nginx/nginx.conf";
    fs::write(shop.lab.path(file), "edited\n").unwrap();
    let outputs = shop.paste_suggestions(&first);
    assert!(
        outputs[0].contains("lb  succeeded") && outputs[1].contains(file),
        "{outputs:?}"
    );
    assert!(
        outputs[2].contains("~ file[/etc/nginx/nginx.conf], drifted"),
        "{outputs:?}"
    );
}

#[test]
fn verbose_and_json_output_keep_everything() {
    let verbose = Example::new("web_shop").run("apply -v").expect(0).stdout;
    let count = |label: &str| verbose.lines().filter(|line| line.contains(label)).count();
    let totals = verbose.lines().last().unwrap();
    assert!(
        totals.contains(&format!(": {} changed, ", count("  changed  "))),
        "{totals}"
    );
    assert!(
        totals.contains(&format!(", {} unknown", count("  unknown  "))),
        "{totals}"
    );
    let shop = Example::new("web_shop");
    let json = shop.run("apply --format json").expect(0);
    assert!(super::progress::parse_json_lines(&json).len() > 200);
    for output in [verbose, json.stdout, shop.run("plan -v").expect(0).stdout] {
        assert!(output.contains("cannot determine the result of `sh -c") && !output.contains("try next:"));
    }
}

#[test]
fn small_first_run_lists_its_changes() {
    let ran = Example::new("k3s_join_token").run("apply").expect(0);
    assert_snapshot("first_run__small", ran);
}

#[test]
fn later_runs_list_all_their_changes() {
    let cluster = Example::new("ansible_mesos");
    let first = cluster.run("apply").expect(0);
    assert!(
        first.stderr.starts_with("warning: ") && !first.stdout.contains("  changed  "),
        "{first}"
    );
    for host in ["master-1", "slave-1"] {
        fs::remove_dir_all(cluster.lab.path(&format!("target/lab/{host}/etc"))).unwrap();
    }
    let repair = cluster.run("apply").expect(0).stdout;
    assert!(
        repair.matches("drifted").count() > SCREEN_ROWS && !repair.contains("made in"),
        "{repair}"
    );
}

#[test]
fn new_hosts_do_not_hide_changes_of_others() {
    let shop = Example::new("web_shop");
    shop.run("apply --limit lb").expect(0);
    fs::write(shop.lab.path("target/lab/lb/etc/nginx/nginx.conf"), "edited\n").unwrap();
    let ran = shop.run("apply").expect(0).stdout;
    assert!(
        ran.contains("changed  file[/etc/nginx/nginx.conf]") && ran.contains("drifted"),
        "{ran}"
    );
    assert!(ran.contains("a directory for app-[1-2],db,monitor,test:"), "{ran}");
}

#[test]
fn failures_of_a_first_run_are_listed() {
    let shop = Example::new("web_shop");
    fs::create_dir_all(shop.lab.path("target/lab")).unwrap();
    fs::write(shop.lab.path("target/lab/db"), "not a directory").unwrap();
    let refused = shop.run("apply").expect(4);
    for text in ["REFUSED", "made in", "left undone:", "to continue, run:"] {
        assert!(refused.stdout.contains(text), "{refused}");
    }
    assert!(!refused.stdout.contains("try next:"), "{refused}");
    assert_snapshot("first_run__refused", refused);

    let lab = Lab::of_cluster("coordinated");
    let failed = super::progress::run(&lab, "apply --set database_port=none").expect(4);
    assert_snapshot("first_run__failed", failed);
}

#[test]
fn suggestions_repeat_inputs_and_quote_paths() {
    let cluster = Example::new("stacki_mesos");
    fs::write(cluster.lab.path("my inputs"), "[set]\nzookeeper_ip = '192.0.2.7'\n").unwrap();
    let ran = cluster.run_with(&["--inputs", "my inputs", "apply", "--sandbox=-a b*", "--note", "x"]);
    let outputs = cluster.paste_suggestions(&ran.expect(0));
    assert!(outputs[2].contains("0 to change"), "{outputs:?}");
}

#[test]
fn suggestions_never_print_a_value_of_set() {
    for set in [
        &["--set=mesos_cluster_name=hunter2"][..],
        &["--set", "mesos_cluster_name=hunter2"],
    ] {
        let ran = Example::new("stacki_mesos")
            .run_with(&[set, &["apply", "--sandbox", "lab"]].concat())
            .expect(0);
        assert!(
            ran.stdout.contains("list the files") && !ran.stdout.contains("hunter2"),
            "{ran}"
        );
    }
}

#[test]
fn getting_started_quotes_the_real_output() {
    let page = fs::read_to_string(repository().join("docs/start/getting-started.md")).unwrap();
    let lab = Lab::of_cluster("getting_started");
    let ran = lab.run_with(&["apply", "--sandbox", "target/sandbox"], |command| {
        command.arg0("target/debug/lab");
    });
    let ran = ran.expect(0);
    assert!(page.contains(ran.stdout.strip_suffix("{time}\n").unwrap()), "{ran}");
}
