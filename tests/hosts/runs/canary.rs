//! Tests that secrets do not leak, by searching for their values in output, processes and files.

use super::LAB_HOSTS;
use crate::bed::{Bed, eventually};
use crate::builds;
use crate::program::{Program, TRANSPORTS};
use std::fmt::Write as _;
use std::sync::atomic::{AtomicBool, AtomicUsize, Ordering};
use std::thread;
use std::time::Duration;

/// Values of the secrets that come from an environment variable, a file and a command. The last value is harder to
/// redact: it has several lines and surrounding spaces.
const SECRET_VALUES: [&str; 3] = [
    "canary-environment-5e1f",
    "canary-file-a93c",
    " canary-command-77d0\ncanary-second-line \n",
];

/// `grep` pattern that matches all secret values, but nothing else on a host.
const SECRET_PATTERN: &str = "canary-[efcs]";

/// Script that prints every secret found in the arguments or environment of a process. It also lists every temporary
/// file that other users can read.
const FIND_LEAKS_IN_PROCESSES: &str = r"for process in /proc/[0-9]*; do
    tr '\0' '\n' <$process/cmdline 2>/dev/null | grep -e 'canary-[efcs]' | grep -v grep
    tr '\0' '\n' <$process/environ 2>/dev/null | grep -e 'canary-[efcs]'
done
for temp in /etc/canary/.*.mesos-iac*; do
    if test -e $temp && test $(stat -c %a $temp) != 600; then echo $temp is readable by others; fi
done
true";

/// Script that lists all core dumps. It also lists every log line or file that contains a secret, except for the file
/// that is meant to hold the secrets.
const FIND_LEAKS_IN_FILES: &str = "journalctl --quiet --no-pager --all --output=export 2>/dev/null | grep -e 'canary-[efcs]'
grep -rl -e 'canary-[efcs]' /var /run /tmp /root /home /opt /usr/local /etc --exclude-dir=journal | grep -vx /etc/canary/all
find / -xdev -type f '(' -name core -o -name 'core.[0-9]*' ')' -size +0
true";

pub(crate) fn secrets_appear_only_in_their_file(bed: &Bed) -> String {
    let host = LAB_HOSTS[9];
    let [environment, file, command] = SECRET_VALUES;
    bed.write_temp_file("canary.secret", file);
    bed.write_temp_file("canary.command", command);
    let canary = Program::cluster(bed, "canary")
        .with_hosts()
        .limit(&[host])
        .with_env_var("CANARY_ENVIRONMENT", environment);
    bed.run_on(host, "rm -rf /var/lib/mesos-iac /etc/canary");
    let mut printed = String::new();
    let samples = AtomicUsize::new(0);
    for transport in TRANSPORTS {
        for words in [
            &["plan"][..],
            &["apply"],
            &["apply", "--set", "canary.leaks=true"],
            &["plan", "-v"],
        ] {
            for format in ["human", "json"] {
                let run = canary
                    .clone()
                    .with_transport(transport)
                    .start(&[words, &["--format", format]].concat());
                let is_over = AtomicBool::new(false);
                let ran = thread::scope(|scope| {
                    let sampler = scope.spawn(|| {
                        while !is_over.load(Ordering::Relaxed) {
                            assert_eq!(bed.run_on(host, FIND_LEAKS_IN_PROCESSES), "", "during {words:?}");
                            samples.fetch_add(1, Ordering::Relaxed);
                        }
                    });
                    let ran = run.wait();
                    is_over.store(true, Ordering::Relaxed);
                    sampler.join().unwrap();
                    ran
                });
                let expected = if words.contains(&"canary.leaks=true") { 4 } else { 0 };
                let ran = ran.expect(expected);
                write!(printed, "{}{}", ran.stdout, ran.stderr).unwrap();
                bed.run_on(host, "rm -f /etc/canary/all");
            }
        }
    }
    // Also check that no secret leaks through saved plans or the undo log.
    let plan = bed.path("canary.plan").display().to_string();
    for words in [
        &["plan", "-o", &plan][..],
        &["apply", &plan],
        &["apply", "--set", "canary.rotated=true"],
    ] {
        let ran = canary.clone().run(words, 0);
        write!(printed, "{}{}", ran.stdout, ran.stderr).unwrap();
    }
    for language in ["text", "markdown"] {
        let mut show = bed.controller_command(&builds::clusters());
        let ran = show
            .env("CLUSTER", "canary")
            .args(["show", &plan, "--as", language])
            .output()
            .unwrap();
        assert!(ran.status.success(), "{}", String::from_utf8_lossy(&ran.stderr));
        printed.push_str(&String::from_utf8_lossy(&[ran.stdout, ran.stderr].concat()));
    }
    printed.push_str(&std::fs::read_to_string(&plan).unwrap());
    assert_eq!(
        bed.run_on(host, "find /var/lib/mesos-iac -path '*/undo/*' -type f -size +0"),
        ""
    );
    canary.run(&["apply", "--note", &format!("rotated={environment}")], 0);
    let page = canary.run(&["history", "--all", "--last=100", "--as=html"], 0);
    page.assert_output_contains("command[leak]");
    printed.push_str(&page.stdout);
    let metrics = bed.path("canary.prom").display().to_string();
    for words in [&["plan"][..], &["status", "--metrics", &metrics]] {
        let page = canary.run(&[words, &["--as=html", "--set", "canary.rotated=true"]].concat(), 0);
        page.assert_output_contains("/etc/canary/all");
        printed.push_str(&page.stdout);
    }
    printed.push_str(&std::fs::read_to_string(&metrics).unwrap());
    for (words, expected) in [
        (&["history", "--all", "-v", "--last=100"][..], "command[leak]"),
        (&["history", "--last=1"], "rotated=«env:CANARY_ENVIRONMENT»"),
        (&["secrets", "held"], "file:canary.secret"),
    ] {
        for format in ["human", "json"] {
            let ran = canary.run(&[words, &["--format", format]].concat(), 0);
            ran.assert_output_contains(expected);
            write!(printed, "{}{}", ran.stdout, ran.stderr).unwrap();
        }
    }
    bed.run_on(
        host,
        "journalctl --sync && journalctl -t mesos-iac | grep -q 'note: rotated'",
    );
    assert_eq!(bed.run_on(host, "stat -c %a /etc/canary/all"), "600\n");
    assert_eq!(bed.run_on(host, FIND_LEAKS_IN_FILES), "");
    assert!(
        printed.contains("it is«") || printed.contains("it is «"),
        "the redacted output of the command is missing:\n{printed}"
    );
    for line in SECRET_VALUES.iter().flat_map(|value| value.lines()) {
        assert!(!printed.contains(line.trim()), "{line:?} was printed:\n{printed}");
    }
    let lines = printed.lines().count();
    let samples = samples.into_inner();
    assert!(samples > 20, "the processes were checked only {samples} times");
    format!(
        "3 secrets in 16 runs over both transports, a saved plan, the history, and an unconfirmed run: found in 0 of {lines} lines of output, \
         in 0 processes during {samples} checks, and in 0 other files (pattern: {SECRET_PATTERN})"
    )
}

/// Script that enables core dumps in login sessions, as an operator might.
const ENABLE_CORE_DUMPS: &str =
    "printf '%s\\n' '* soft core unlimited' 'root soft core unlimited' >/etc/security/limits.d/canary.conf";

/// Script that forces a core dump, to prove that the host can write one. On a host that cannot, the test below would
/// pass even if the agent allowed core dumps.
const DUMP_CORE: &str = "mkdir -p /run/canary && cd /run/canary && ulimit -c unlimited && { sh -c 'kill -ABRT $$'; true; } && \
                       ls core* && rm -r /run/canary";

pub(crate) fn aborted_agent_leaves_no_core_dump(bed: &Bed) -> String {
    let host = LAB_HOSTS[9];
    bed.write_temp_file("canary.secret", SECRET_VALUES[1]);
    bed.write_temp_file("canary.command", SECRET_VALUES[2]);
    let canary = Program::cluster(bed, "canary")
        .with_hosts()
        .limit(&[host])
        .with_env_var("CANARY_ENVIRONMENT", SECRET_VALUES[0]);
    bed.run_on(host, "rm -rf /var/lib/mesos-iac /etc/canary");
    bed.run_on(host, ENABLE_CORE_DUMPS);
    let pattern = std::fs::read_to_string("/proc/sys/kernel/core_pattern").unwrap();
    let writes_files = !pattern.starts_with('|');
    if writes_files {
        assert!(
            bed.run_on(host, DUMP_CORE).starts_with("core"),
            "core dumps are disabled on this host"
        );
    }
    for transport in TRANSPORTS {
        let run = canary.clone().with_transport(transport).start(&["apply"]);
        eventually("the pause", Duration::from_secs(60), || {
            bed.succeeds_on(host, "test -e /etc/canary/all && pgrep --exact --full 'sleep 2'")
        });
        let limits = bed.run_on(
            host,
            "cat /proc/$(pgrep --full '[/]mesos-iac/agents/.* agent$' | tail -1)/limits",
        );
        let cores = limits
            .lines()
            .find(|line| line.starts_with("Max core file size"))
            .unwrap_or_default();
        assert_eq!(cores.split_whitespace().nth(4), Some("0"), "{limits}");
        assert!(bed.succeeds_on(host, "pkill -ABRT --full '[/]mesos-iac/agents/.* agent$'"));
        run.wait();
        assert_eq!(bed.run_on(host, FIND_LEAKS_IN_FILES), "");
        canary.run(&["apply"], 0);
        bed.run_on(host, "rm -f /etc/canary/all");
    }
    bed.run_on(host, "rm -f /etc/security/limits.d/canary.conf");
    let control = if writes_files {
        "another program leaves one"
    } else {
        "this machine sends core dumps to a program"
    };
    format!("agents aborted during a run, over both transports: 0 core dumps ({control})")
}
