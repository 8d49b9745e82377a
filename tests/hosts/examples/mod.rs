//! Tests that apply the examples with Mesos clusters, and other definitions with the built-in roles.

pub(crate) mod clusters;
#[expect(dead_code, reason = "only the tests in `it` simulate failures")]
#[path = "../../it/workloads/fake_marathon/mod.rs"]
mod fake_marathon;
mod fake_releases;
pub(crate) mod haproxy;
mod hosts;
#[path = "../../it/bridge/marathon.rs"]
mod marathon;
mod mesos_updates;
mod releases;
pub(crate) mod stage;
mod yum;

use crate::group::{Group, measured_group};

/// Test hosts on which the examples run. A group creates only those that its tests use.
const STAGE_HOSTS: [&str; 10] = [
    "stage-0", "stage-1", "stage-2", "stage-3", "stage-4", "stage-5", "stage-6", "stage-7", "stage-8", "stage-9",
];

/// Requests hosts that already have Java, because installing it is slow.
fn with_java(hosts: &[&str]) -> Vec<String> {
    hosts.iter().map(|host| format!("{host}:java")).collect()
}

pub(crate) fn groups() -> Vec<Group> {
    let stage = |hosts: &[&str]| with_java(&STAGE_HOSTS[..hosts.len()]);
    // The Mesos master starts without Java, and installs it during the test.
    let mut stacki = with_java(&hosts::STACKI_HOSTS);
    hosts::STACKI_HOSTS[0].clone_into(&mut stacki[0]);
    let groups = [
        measured_group!(&stacki, hosts:
            first_apply_starts_the_cluster,
            package_installation_does_not_start_zookeeper,
            second_apply_changes_nothing,
            cluster_survives_reboot,
            apply_reverts_manual_edit,
            edited_definition_uploads_no_agent,
            cluster_converges_over_openssh_with_sudo,
        )
        .quick_tests(&[
            "first_apply_starts_the_cluster",
            "package_installation_does_not_start_zookeeper",
            "second_apply_changes_nothing",
            "apply_reverts_manual_edit",
            "edited_definition_uploads_no_agent",
        ]),
        measured_group!(&stage(&clusters::STORAGE_HOSTS), clusters: storage_profiles_survive_upgrade_and_failover),
        measured_group!(&stage(&clusters::ANSIBLE_HOSTS), clusters: ansible_mesos_is_updated_and_deploys_an_app),
        measured_group!(&stage(&clusters::ENSEMBLE_HOSTS), clusters: zookeeper_accepts_every_setting),
        measured_group!(&stage(&clusters::CLOUD_HOSTS), clusters: cloud_native_stack_separates_tenants),
        measured_group!(&stage(&clusters::PHOTON_HOSTS), clusters: photon_agents_start_without_packages),
        measured_group!(&stage(&clusters::APPLIANCE_HOSTS), clusters: stacki_appliances_converge),
        measured_group!(&with_java(&STAGE_HOSTS[..1]), yum: dnf_installs_from_declared_repository),
        measured_group!(&with_java(&STAGE_HOSTS[8..]), haproxy: haproxy_serves_apps_while_marathon_is_down).timed(),
        measured_group!(&releases::HOSTS, releases:
            deploy_replaces_stuck_app_and_prunes_the_last,
            haproxy_serves_only_fit_tasks,
        )
        .timed(),
    ];
    groups.into()
}
