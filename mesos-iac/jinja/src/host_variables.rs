//! The variables that Ansible derives from the host and the inventory. A template needs no field for them.

const INVENTORY_VARIABLES: [&str; 10] = [
    "ansible_facts",
    "ansible_host",
    "ansible_play_hosts",
    "ansible_play_hosts_all",
    "group_names",
    "groups",
    "hostvars",
    "inventory_hostname",
    "inventory_hostname_short",
    "play_hosts",
];

/// The keys of `ansible_facts`. Each is also a variable with the prefix `ansible_`.
pub const FACT_NAMES: [&str; 30] = [
    "all_ipv4_addresses",
    "all_ipv6_addresses",
    "architecture",
    "default_ipv4",
    "default_ipv6",
    "devices",
    "distribution",
    "distribution_major_version",
    "distribution_release",
    "distribution_version",
    "domain",
    "fqdn",
    "hostname",
    "interfaces",
    "kernel",
    "machine",
    "memtotal_mb",
    "mounts",
    "nodename",
    "os_family",
    "pkg_mgr",
    "processor_cores",
    "processor_count",
    "processor_nproc",
    "processor_threads_per_core",
    "processor_vcpus",
    "selinux",
    "service_mgr",
    "swaptotal_mb",
    "system",
];

/// Returns whether the value of a variable comes from the host that a template is rendered for.
pub fn is_host_variable(name: &str) -> bool {
    INVENTORY_VARIABLES.contains(&name)
        || name
            .strip_prefix("ansible_")
            .is_some_and(|fact| FACT_NAMES.contains(&fact))
}

/// Returns whether every template has a variable.
pub fn is_built_in_variable(name: &str) -> bool {
    ["ansible_managed", "omit"].contains(&name) || is_host_variable(name)
}
