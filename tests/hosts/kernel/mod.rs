//! Tests on a virtual machine with its own kernel: storage, modules, SELinux, reverts at boot and power failures.

mod machine;
mod power;
mod settings;

use crate::group::{Group, with_tests};

pub(crate) fn groups() -> Vec<Group> {
    // The machine runs in the network of the group, which exists only if the group has a host.
    let group = |name| Group::new(name, &["unused"]).prepare(machine::build);
    vec![
        with_tests!(group("power"), on power: one_run_repairs_each_of_20_power_failures),
        with_tests!(group("settings"), on settings: storage_and_modules_survive_a_boot, each_data_disk_gets_a_unit, selinux_labels_let_the_host_boot),
        with_tests!(group("boot"), on power: finished_work_survives_a_power_failure, boot_reverts_unconfirmed_run),
    ]
}
