//! Tests `--limit` when the definition of an excluded host has an error.

use crate::support::{Lab, ProgramOutput, assert_snapshot};

fn run_with_mistake(lab: &Lab, mistake: &str, arguments: &[&str]) -> ProgramOutput {
    let mistake = format!("mistake={mistake}");
    lab.run(&[arguments, &["--sandbox", "{lab}/hosts", "--set", &mistake]].concat())
}

#[test]
fn error_blocks_only_hosts_that_may_depend_on_it() {
    for (mistake, stopped) in [
        ("lint", &["broken"][..]),
        ("graph", &["broken"]),
        ("declare", &["broken"]),
        ("expose", &["broken", "by-endpoint"]),
        ("include", &["broken", "by-endpoint", "by-role"]),
        ("conflict", &["broken", "alone"]),
    ] {
        let lab = Lab::of_cluster("mistakes");
        run_with_mistake(&lab, mistake, &["apply"]).expect(1);
        assert!(!lab.exists("hosts"), "{mistake}");
        for host in ["alone", "broken", "by-role", "by-endpoint"] {
            let is_stopped = stopped.contains(&host);
            for command in ["plan", "apply"] {
                let ran = run_with_mistake(&lab, mistake, &[command, "--limit", host]);
                assert_eq!(ran.status, i32::from(is_stopped), "{mistake}, {host}: {ran}");
                assert!(ran.stderr.contains("broken"), "{mistake}, {host}: {ran}");
            }
            assert_eq!(lab.exists(&format!("hosts/{host}")), !is_stopped, "{mistake}, {host}");
            if host.starts_with("by-") && !is_stopped {
                assert_eq!(lab.read(&format!("hosts/{host}/etc/peers")), "2");
            }
        }
    }
}

#[test]
fn saved_plan_of_valid_hosts_is_applied() {
    let lab = Lab::of_cluster("mistakes");
    run_with_mistake(&lab, "declare", &["plan", "by-role", "-o", "plan.json"]).expect(0);
    assert_snapshot(
        "limited__apply",
        run_with_mistake(&lab, "declare", &["apply", "plan.json"]).expect(0),
    );
}

#[test]
fn error_explains_why_a_valid_host_is_blocked() {
    let ran = run_with_mistake(&Lab::of_cluster("mistakes"), "expose", &["plan", "alone,by-endpoint"]);
    assert_snapshot("limited__dependent", ran.expect(1));
}

#[test]
fn lint_findings_are_hidden_for_partial_cluster() {
    let ran = run_with_mistake(&Lab::of_cluster("mistakes"), "both", &["plan", "alone"]).expect(1);
    assert!(
        ran.stderr.contains("without these hosts, the cluster fails the lints"),
        "{ran}"
    );
    assert!(
        ran.stderr.contains("user[unknown]") && !ran.stderr.contains("a.list"),
        "{ran}"
    );
}
