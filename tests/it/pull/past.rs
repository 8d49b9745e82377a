//! Old checkouts, restored stores, wrong clocks and replaced keys, with simulated hosts.

use super::simulation::{Simulation, assert_has};
use mesos_iac::testing::simulated_hosts::SimulatedNews as News;
use std::fs;
use std::process::Command;

const REMOVAL: &str = "enroll web-4 --remove --force --ssh-config none";

fn copy_checkout(site: &Simulation) {
    let copy = Command::new("cp")
        .args(["-a", ".machines", "old"])
        .current_dir(site.lab.path(""))
        .status();
    assert!(copy.unwrap().success());
}

#[test]
fn old_checkout_cannot_publish_to_a_removed_key() {
    for (removal, name) in [(REMOVAL, "web-4"), ("store rotate workers", "workers")] {
        let mut site = Simulation::published();
        copy_checkout(&site);
        site.run(removal).expect(0);
        site.variables.insert("TOKEN", "new-token".to_owned());
        // The store knows the removal before the next release, and after it.
        for _ in 0..2 {
            let before = site.objects();
            let refusal = site.roll_out("publish --machines old").expect(1).stderr;
            assert_has(&refusal, &[&format!("removed keys of {name}")]);
            site.run(&format!("pause {name} --for 1h --reason swap --machines old"))
                .expect(1);
            assert_eq!(site.objects(), before);
            site.roll_out("publish --waves 100%").expect(0);
        }
    }
}

#[test]
fn rollback_and_promote_leave_out_a_removed_host() {
    let site = Simulation::published();
    site.roll_out("publish --set simulated.release=2 --to web-0").expect(0);
    copy_checkout(&site);
    site.run(REMOVAL).expect(0);
    site.roll_out("promote * --machines old").expect(0);
    assert_eq!(site.releases(), ["2", "2", "2", "2", "1", "2", "2"]);
    assert_has(
        &site.roll_out("rollback --machines old").expect(0).stdout,
        &["applied on 6 of 6"],
    );
}

#[test]
fn publish_names_a_host_that_the_checkout_lacks() {
    let site = Simulation::published();
    let hosts = site.lab.read(".machines/simulated.pull/hosts");
    let others: String = hosts
        .split_inclusive('\n')
        .filter(|line| !line.starts_with("web-5 "))
        .collect();
    fs::write(site.lab.path(".machines/simulated.pull/hosts"), others).unwrap();
    assert_has(
        &site.roll_out("publish --plan").expect(0).stderr,
        &["this checkout lacks", ": web-5;"],
    );
}

#[test]
fn fresh_checkout_notices_a_restored_head() {
    let site = Simulation::published();
    let head = fs::read(site.object("head")).unwrap();
    copy_checkout(&site);
    site.roll_out("publish --set simulated.release=2 --waves 100%")
        .expect(0);
    fs::write(site.object("head"), head).unwrap();
    let line = "publish --machines old --agent /bin/true --ssh-config none";
    assert_has(
        &site.run_with_secret(line).expect(4).stderr,
        &["web-[0-6] have seen", "store rotate publish"],
    );
}

#[test]
fn host_that_cannot_plan_or_refuses_an_object_has_failed() {
    for problem in [
        "cannot check for drift: no bundle",
        "invalid key list: its signature does not match",
    ] {
        let site = Simulation::published();
        site.report(1, News::Problem(problem));
        let status = site.status("web-1").expect(4).stdout;
        assert_has(&status, &["web-1  failed", problem]);
        assert_eq!(
            status.contains("3 unchanged"),
            problem.starts_with("invalid"),
            "{status}"
        );
        assert_has(&site.roll_out("publish").expect(4).stdout, &[problem]);
        assert_eq!(
            status.contains("delete the newest object in `keys/`"),
            problem.starts_with("invalid")
        );
        site.roll_out("publish --set simulated.release=2").expect(4);
    }
}

#[test]
fn old_agent_with_a_wrong_clock_stays_present() {
    for (behind, remark) in [(5 * 3600, "5h behind the store"), (-5 * 3600, "ahead of the store")] {
        let mut site = Simulation::published();
        site.fleet.join("workers", &["one"]).unwrap();
        site.report(7, News::OldAgent(behind));
        assert_has(
            &site.status("workers").expect(0).stdout,
            &["1 of at most 2 members", remark],
        );
        site.roll_out("publish --set simulated.release=2").expect(0);
        assert_eq!(site.releases(), ["2"; 8]);
    }
}

#[test]
fn plan_says_that_a_new_publish_key_hides_differences() {
    let site = Simulation::published();
    site.run("store rotate publish --keep-release").expect(0);
    let plan = site.roll_out("publish --plan").expect(0).stdout;
    assert!(
        plan.contains("the new publish key hides") && !plan.contains('~'),
        "{plan}"
    );
}

#[test]
fn policy_has_the_partition_of_the_region() {
    let site = Simulation::enrolled();
    for (region, partition) in [
        ("cn-north-1", "aws-cn"),
        ("us-gov-west-1", "aws-us-gov"),
        ("eu-west-1", "aws"),
    ] {
        let policy = site
            .run(&format!("store policy s3://b/p --region {region}"))
            .expect(0)
            .stdout;
        assert_has(&policy, &[&format!("arn:{partition}:s3:::b/p/")]);
    }
}

#[test]
fn lost_keys_have_a_way_out() {
    let site = Simulation::enrolled();
    fs::remove_dir_all(site.lab.path(".machines/simulated.pull/private")).unwrap();
    assert_has(
        &site.run("store rotate publish").expect(1).stderr,
        &["without a backup, delete "],
    );
    assert_has(
        &site.run("store init new").expect(1).stderr,
        &["to start again with new keys"],
    );
}

#[test]
fn publish_that_renews_an_expired_head_succeeds() {
    let site = Simulation::published();
    site.fleet.expire_head(0).unwrap();
    site.report(1, News::Problem("invalid head: it has expired; run `publish --renew`"));
    site.roll_out("publish").expect(0);
}
