//! Tests the Mesos roles on a cluster that runs tasks. The same tests run with the fake daemons, and with the package
//! that `MESOS_IAC_MESOS_PACKAGE` names.

mod agents;
mod cluster;
mod clusterd;
mod drains;
mod examples;
mod operations;
mod packages;
mod pulling;
mod recording;
mod removals;
#[path = "../../it/roles/settings/generated.rs"]
mod settings;
#[path = "../../clusters/mesos/setup.rs"]
mod setup;

use crate::group::{Group, with_tests};

const HOSTS: [&str; 6] = ["m1:java", "m2:java", "m3:java", "a1", "a2", "a3"];

pub(crate) fn groups() -> Vec<Group> {
    let group = |name| Group::new(name, &HOSTS[..5]);
    let mut groups = vec![
        with_tests!(group("agents"), on agents:
            fresh_hosts_with_cgroup_v2_run_tasks,
            refused_agent_stops_the_update,
            raised_attribute_needs_a_new_id,
            reservation_limits_smaller_resources,
            wrong_secret_is_refused_before_any_restart,
            new_address_or_port_needs_a_new_id,
            new_layout_hides_password_and_prunes_nothing,
        ),
        with_tests!(group("drains"), on drains:
            tasks_end_only_if_the_plan_says_so,
            agent_in_maintenance_is_updated,
            unacknowledged_task_is_named,
            acls_need_the_rules_that_check_names,
        ),
        with_tests!(Group::new("removals", &["m1:java", "a1", "a2"]), on removals:
            new_id_without_a_drain_ends_the_tasks,
            late_task_of_an_old_id_is_ended,
            prune_refuses_an_agent_that_is_not_retired,
            master_refuses_to_stop_an_agent_with_tasks,
            retirement_without_the_api_ends_the_tasks,
        ),
        with_tests!(Group::new("state", &["m1:java", "a1", "a2"]), on removals: new_directory_needs_the_state),
        with_tests!(group("ensemble"), on operations: zookeeper_grows_with_its_data),
        with_tests!(group("elections"), on operations:
            update_ends_with_an_elected_master,
            agent_of_one_standby_master_is_refused,
        ),
        with_tests!(group("logins"), on operations: logins_are_turned_on_and_rotated),
        with_tests!(group("masters"), on operations:
            master_joins_last_and_leaves_first,
            new_port_reaches_the_leading_master_last,
            masters_shrink_to_one,
        ),
        with_tests!(Group::new("hosts", &HOSTS), on operations:
            agents_restart_by_role,
            upgrade_restarts_the_leading_master_last,
            agent_is_replaced,
        ),
        with_tests!(Group::new("examples", &["stage-0:java", "stage-1"]), on examples: stacki_mesos_starts_with_cgroup_v2),
        with_tests!(Group::new("examples", &["stage-0:java", "stage-1:java", "stage-2:java", "stage-3"]), on examples:
            cloud_native_stack_starts_with_cgroup_v2),
        with_tests!(Group::new("clusterd", &["stage-0", "stage-1:java", "stage-2:java", "stage-3", "stage-4"]), on clusterd:
            example_keeps_a_task_through_update_and_failure).prepare(clusterd::install_tools),
        with_tests!(Group::new("pulling", &["m1:java", "a1", "a2", "a3"]), on pulling:
            release_drains_one_agent_at_a_time,
            change_of_the_master_needs_apply,
            pool_member_registers_and_is_drained,
        ).with_images(crate::pull::make_image),
    ];
    // Fake daemons cannot take over from real ones, and the recorded answers are those of Mesos.
    if packages::supplied_package().is_none() || packages::is_clusterd_supplied() {
        groups.push(with_tests!(group("clusterd"), on clusterd: mesos_is_replaced_by_clusterd_in_turns));
    } else {
        groups.push(with_tests!(Group::new("settings", &["m1:java"]), on recording: daemons_answer_as_recorded));
    }
    let prepare = || {
        packages::packages();
    };
    groups.into_iter().map(|group| group.prepare(prepare)).collect()
}
