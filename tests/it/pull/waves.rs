//! The hosts that a release changes, and their order, with simulated hosts.

use super::simulation::{PUBLISH, SECRET, Simulation, events};
use mesos_iac::testing::simulated_hosts::SimulatedNews as News;
use serde_json::{Value, json};

/// Writes `inputs.toml`, which gives `web-5` its own content of one file.
fn write_inputs(site: &Simulation) {
    std::fs::write(
        site.lab.path("inputs.toml"),
        "[host.web-5.set]\n\"simulated.release\" = \"own\"\n",
    )
    .unwrap();
}

/// Publishes with `token` as the secret of all hosts, and returns the hosts of each wave.
fn publish_waves(site: &Simulation, token: &str, options: &str) -> Vec<Value> {
    let line = format!("{PUBLISH} --format json {options}");
    let publish = || {
        site.lab.run_with(&line.split(' ').collect::<Vec<_>>(), |command| {
            command.env("TOKEN", token).envs(&site.variables);
        })
    };
    let output = site.fleet.follow(publish).unwrap().expect(0);
    events(&output, "wave_opened")
        .iter()
        .map(|wave| wave["hosts"].clone())
        .collect()
}

#[test]
fn unchanged_hosts_get_no_new_bundle() {
    let site = Simulation::published();
    write_inputs(&site);
    assert_eq!(publish_waves(&site, SECRET, "--inputs inputs.toml"), [json!(["web-5"])]);
    let objects = site.objects();
    let bundles: Vec<_> = site
        .fleet
        .hosts
        .iter()
        .map(|host| objects.values().filter_map(|object| host.open_bundle(object)).count())
        .collect();
    assert_eq!(bundles, [1, 1, 1, 1, 1, 2, 1]);
}

#[test]
fn failed_host_goes_first() {
    let site = Simulation::published();
    site.report(5, News::Failure("no space"));
    assert_eq!(publish_waves(&site, "new-token", "--waves 100%")[0], json!(["web-5"]));
}

#[test]
fn earlier_environment_goes_first() {
    let mut site = Simulation::published();
    site.variables.insert("STAGING", "web-[4-5]".into());

    let waves = publish_waves(&site, "new-token", "--waves 100%");
    assert_eq!(waves[..2], [json!(["web-4"]), json!(["web-5"])], "{waves:?}");
}

#[test]
fn server_gets_a_new_secret_before_its_clients() {
    let mut site = Simulation::published();
    site.variables.insert("SERVER", "web-4".into());

    assert_eq!(publish_waves(&site, "new-token", "--waves 100%")[0], json!(["web-4"]));
}

#[test]
fn other_content_is_no_distinct_change() {
    let site = Simulation::enrolled();
    write_inputs(&site);
    assert_eq!(
        publish_waves(&site, SECRET, "--inputs inputs.toml --waves 100%")[0],
        json!(["web-0"])
    );
}

#[test]
fn first_percentage_caps_the_canaries() {
    for (share, first) in [("100%", json!(["web-0", "web-5"])), ("1%", json!(["web-0"]))] {
        let site = Simulation::published();
        write_inputs(&site);
        let waves = publish_waves(&site, "new-token", &format!("--inputs inputs.toml --waves {share}"));
        assert_eq!(waves[0], first, "{waves:?}");
    }
}
