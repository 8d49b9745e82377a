//! The wording and the length of the output about hosts that pull, with simulated hosts.

use super::simulation::{PUBLISH, Simulation, assert_has};
use mesos_iac::testing::simulated_hosts::SimulatedNews as News;

#[test]
fn status_states_each_fact_once() {
    let site = Simulation::published();
    site.report(1, News::Age(5400));
    site.report(2, News::Failure("no space\nhint: forged"));
    site.report(2, News::UnhealthyRole("web\nshop"));
    site.report(3, News::Age(4 * 3600));
    site.report(4, News::Age(-i64::MAX));
    let text = site.status("web-[0-4]").expect(5).stdout;
    let expected = r"web-0  current
web-1  unknown
    overdue: the latest report is 90m old
web-2  failed: no space
    | hint: forged
    unhealthy: a health check of web\u{a}shop fails
web-3  silent: the latest report is 4h old
web-4  silent: the latest report is dated over 999d ahead of this machine's clock

hint: if overdue or silent, run ";
    assert!(text.starts_with(expected), "{text}");
    for fact in [
        "mesos-iac-agent status",
        "1 failed",
        "1 current",
        "1 unknown",
        "2 silent",
    ] {
        assert_eq!(text.matches(fact).count(), 1, "{fact} in:\n{text}");
    }
    assert_has(&site.status("web-[3-4]").stdout, &["age of reports: 4h;"]);
}

#[test]
fn long_texts_of_hosts_are_cut_in_each_format() {
    let (site, long) = (Simulation::published(), "é".repeat(50_000));
    site.report(0, News::Failure(&long));
    site.report(1, News::PushBy(&long));
    site.report(2, News::Problem(&long));
    site.report(3, News::UnhealthyRole(&long));
    for (option, limit) in [
        ("", 500),
        ("-v", 2000),
        ("--as markdown", 2000),
        ("--as html", 2000),
        ("--format json", 2000),
    ] {
        let text = site.status(option).expect(4).stdout;
        let longest = text.split(|c: char| c != 'é').map(|part| part.chars().count()).max();
        assert_eq!(longest, Some(limit), "{option}");
    }
}

#[test]
fn status_lists_ten_groups_of_each_topic() {
    let site = Simulation::crowded();
    site.publish("--waves 100%").expect(0);
    (7..37).for_each(|host| site.report(host, News::Problem(&format!("trouble {host}"))));
    site.report(36, News::UnhealthyRole("rare"));
    let text = site.status("").expect(4).stdout;
    assert_eq!(text.matches("trouble").count(), 10 + 1, "{text}");
    assert_has(
        &text,
        &["rare fails", " more  unknown, problem; `-v` lists the details"],
    );
    assert_eq!(site.status("-v").stdout.matches("trouble").count(), 30);
}

#[test]
fn pauses_pushes_and_waiting_hosts_are_no_problems() {
    let site = Simulation::enrolled();
    site.run("pause web-1 --for 1h --reason confirmed").expect(0);
    site.fleet.tick().unwrap();
    site.run("pause web-3 --for 1h --reason unconfirmed").expect(0);
    site.report(2, News::PushBy("operator"));
    let page = site.status("--as html").expect(0).stdout;
    assert!(page.contains("\"Pauses\"") && !page.contains("Problems"), "{page}");
    site.report(4, News::Failure("no space"));
    let text = site.status("--as markdown").expect(4).stdout;
    let sections: Vec<_> = text.lines().filter_map(|line| line.strip_prefix("### ")).collect();
    assert_eq!(sections, ["Problems", "Pauses", "Pushes", "Rollout"]);
}

#[test]
fn history_names_hosts_with_the_same_loss_together() {
    let site = Simulation::enrolled();
    for name in site.fleet.store_run(&[0, 1, 2], 0, "operator", "file[/a]").unwrap() {
        std::fs::remove_file(site.object(&name)).unwrap();
    }
    let errors = site.run("history --from store").expect(4).stderr;
    assert_has(&errors, &["web-[0-2]  FAILED lost runs"]);
    assert_eq!(errors.matches("hint:").count(), 1, "{errors}");
}

#[test]
fn names_of_many_members_are_complete_only_if_verbose() {
    let (site, members) = (Simulation::crowded(), (7..37).collect::<Vec<usize>>());
    site.fleet.store_run(&members, 0, "operator", "file[/a]").unwrap();
    for command in ["status", "status --as html", "history", "history --as html"] {
        let [brief, full] = ["", "-v"].map(|option| {
            let output = site.run(&format!("{command} workers --from store {option}")).expect(0);
            output.stdout.matches(",workers.node-").count() + 1
        });
        assert_eq!([brief, full], [7, 30], "{command}");
    }
}

#[test]
fn release_for_an_empty_pool_counts_no_hosts() {
    let site = Simulation::published();
    site.run("store rotate workers").expect(0);
    assert_has(
        &site
            .run_with_secret(&format!("{PUBLISH} --roll-call 1s"))
            .expect(0)
            .stdout,
        &["publish: release 2 is complete; no host changes now, and new members of pools get it\n"],
    );
}

#[test]
fn renewal_before_the_first_release_names_no_release() {
    let site = Simulation::enrolled();
    assert_has(
        &site.run("publish --renew").expect(0).stdout,
        &["publish: no release yet;"],
    );
}

#[test]
fn publish_lists_twenty_failures_with_their_lines() {
    let mut site = Simulation::crowded();
    site.fleet.failure = Some("no space\non /var".to_owned());
    (0..37).for_each(|host| site.report(host, News::Problem(&host.to_string())));
    let line = format!("{PUBLISH} --max-failures 20");
    let text = site
        .fleet
        .follow(|| site.run_with_secret(&line))
        .unwrap()
        .expect(4)
        .stdout;
    assert_eq!(text.matches("no space\n    | on /var").count(), 20, "{text}");
    assert_has(&text, &["and more failures"]);
}

#[test]
fn unhealthy_host_has_no_green_tile() {
    let site = Simulation::published();
    site.report(1, News::UnhealthyRole("web"));
    let is_green = [("web-0", 0), ("web-1", 4)].map(|(host, code)| {
        site.status(&format!("{host} --as html"))
            .expect(code)
            .stdout
            .contains(r#""tone":"good""#)
    });
    assert_eq!(is_green, [true, false]);
}
