//! Tests of `run -- CMD` and `facts`.

use super::{LAB_HOSTS, lab_program};
use crate::bed::{Bed, CUT, MEND};
use crate::program::TRANSPORTS;
use serde_json::Value;

/// Arguments that a shell would expand, split or unquote.
const SPECIAL_ARGUMENTS: [&str; 12] = [
    "",
    " ",
    "a  b",
    "it's",
    "\"",
    "$(touch /run/owned)",
    "`touch /run/owned`",
    "; touch /run/owned",
    "*",
    "~",
    "-n",
    "two\nlines \\ \u{e4}",
];

pub(crate) fn run_passes_arguments_without_a_shell(bed: &Bed) -> String {
    let hosts = &LAB_HOSTS[1..4];
    for transport in TRANSPORTS {
        let lab = lab_program(bed).limit(hosts).with_transport(transport);
        let ran = lab.run(
            &[
                "run",
                "--",
                "sh",
                "-c",
                "echo said by $(id -un); echo complained >&2; exit 3",
            ],
            4,
        );
        for host in hosts {
            for text in ["said by root", "complained", "exit status 3"] {
                ran.assert_output_contains(&format!("{host}  {text}\n"));
            }
        }
        lab.run(&["run", "--", "true"], 0);
        // A failure on a single host makes the whole command fail.
        lab.run(&["run", "--", "sh", "-c", "test $(hostname) != lab-0-2"], 4)
            .assert_output_contains("lab-0-2  exit status 1");
        lab.run(&["run", "--", "no-such-command"], 4)
            .assert_output_contains("no-such-command");

        let printed = [
            &["run", "--format", "json", "--", "printf", "<%s>"],
            &SPECIAL_ARGUMENTS[..],
        ]
        .concat();
        let expected: String = SPECIAL_ARGUMENTS.iter().flat_map(|word| ["<", word, ">"]).collect();
        let ran = lab.run(&printed, 0);
        let results: Vec<Value> = ran
            .stdout
            .lines()
            .map(|line| serde_json::from_str(line).unwrap())
            .collect();
        assert_eq!(results.len(), hosts.len());
        for (result, host) in results.iter().zip(hosts) {
            assert_eq!(
                (result["host"].as_str(), result["exit_status"].as_u64()),
                (Some(*host), Some(0))
            );
            assert_eq!(result["stdout"], expected);
            assert!(bed.succeeds_on(host, "test ! -e /run/owned"));
        }
        let ran = lab.run(
            &["run", "--timeout", "5s", "--", "sh", "-c", "echo begun; sleep 4711"],
            4,
        );
        for host in hosts {
            ran.assert_output_contains(&format!("{host}  begun\n"))
                .assert_output_contains(&format!("{host}  timed out after 5s"));
            assert!(bed.succeeds_on(host, "! pgrep -f 'sleep 471[1]'"), "{host}");
        }
    }
    format!(
        "{} special arguments arrive unchanged on {} hosts over both transports; exit codes 0 and 4 as documented",
        SPECIAL_ARGUMENTS.len(),
        hosts.len()
    )
}

pub(crate) fn facts_command_ignores_the_declared_os(bed: &Bed) -> String {
    // The definition declares Ubuntu for the host `foreign`. Give that host the address of a test host that runs
    // Debian.
    let inputs = format!("[host.foreign]\naddress = \"{}\"\n", bed.address(LAB_HOSTS[3]));
    let inputs = bed.write_temp_file("facts.toml", inputs);
    let (known, foreign) = (LAB_HOSTS[2], "foreign");
    let lab = lab_program(bed)
        .with_options(["--inputs", &inputs])
        .limit(&[known, foreign]);
    bed.run_on(known, "rm -rf /var/lib/mesos-iac/*.json");
    for transport in TRANSPORTS {
        let ran = lab.clone().with_transport(transport).run(&["facts"], 0);
        ran.assert_output_contains("HOST")
            .assert_output_contains("debian 12")
            .assert_output_contains(bed.address(known))
            .assert_output_contains("systemd");
        let ran = lab
            .clone()
            .with_transport(transport)
            .run(&["facts", "--format", "json"], 0);
        let facts: Value = serde_json::from_str(&ran.stdout).expect("facts are JSON");
        let of = |row: usize, name: &str| facts[row][name].as_str().unwrap_or_default().to_owned();
        assert_eq!((of(0, "host"), of(0, "hostname")), (known.to_owned(), known.to_owned()));
        assert_eq!(
            (of(1, "host"), of(1, "hostname")),
            (foreign.to_owned(), LAB_HOSTS[3].to_owned())
        );
        assert!(facts[1]["addresses"].as_array().is_some_and(|all| !all.is_empty()));
    }
    assert!(
        !bed.succeeds_on(known, "ls /var/lib/mesos-iac/*.json"),
        "`facts` wrote state files"
    );
    let dead = bed.disrupt(CUT, MEND, LAB_HOSTS[3]);
    let ran = lab.run(&["facts", "--connect-timeout", "2s"], 5);
    ran.assert_output_contains("foreign  UNREACHABLE")
        .assert_output_contains(known);
    drop(dead);
    "facts of 2 hosts, one of them with another system than declared, as a table and as JSON, over both transports; exit 5 for an unreachable host"
        .to_owned()
}
