//! Names the kinds of mesos-iac that serve the modules of Ansible.

use super::tree::is_listed;

/// Defines `KINDS`. The imports make the compiler reject a name that the prelude lacks.
macro_rules! kinds {
    ($($modules:literal => $($kind:ident)+,)+) => {
        const KINDS: &[(&str, &[&str])] = &[$(($modules, {
            #[expect(unused_imports, reason = "the import only shows that the name exists")]
            use crate::prelude::{$($kind as _),+};
            &[$(stringify!($kind)),+]
        })),+];
    };
}

kinds! {
    "apt dnf dnf5 yum zypper package" => package packages package_lists package_upgrade,
    "apt_repository deb822_repository" => apt_repository,
    "apt_key" => apt_repository key_server_key,
    "yum_repository rpm_key zypper_repository" => yum_repository,
    "debconf" => debconf,
    "dpkg_divert" => dpkg_divert,
    "alternatives" => alternative,
    "pip" => pip_package,
    "npm" => npm_package,
    "template" => file,
    "copy" => file copy,
    "synchronize" => synchronized_directory,
    "assemble" => assembled_file,
    "file" => file directory symlink hard_link recursive_permissions,
    "acl" => acl,
    "capabilities" => file_capabilities,
    "lineinfile" => line,
    "blockinfile" => block,
    "replace" => replacement,
    "ini_file" => ini_setting,
    "get_url" => download,
    "unarchive" => archive archive_files,
    "archive" => packed_archive,
    "git" => git_checkout,
    "service systemd systemd_service" => service,
    "cron" => cron_job,
    "user" => user,
    "group" => group,
    "authorized_key" => authorized_key,
    "known_hosts" => known_host,
    "openssh_keypair" => ssh_key_pair,
    "sudoers" => sudo_rule,
    "pam_limits" => limits,
    "command raw" => command,
    "shell" => command script,
    "script" => script,
    "uri" => http_request,
    "wait_for" => wait_for,
    "assert fail" => assertion,
    "reboot" => reboot,
    "stat" => existence_of,
    "slurp" => content_of,
    "find" => paths_in,
    "getent" => uid_of gid_of home_of,
    "package_facts" => version_of package_is_installed,
    "service_facts" => unit_is_active unit_exists,
    "sysctl" => sysctl,
    "modprobe" => kernel_module,
    "hostname" => hostname,
    "timezone" => timezone,
    "locale_gen" => locale,
    "selinux" => selinux_mode,
    "seboolean" => selinux_boolean,
    "sefcontext" => selinux_context,
    "seport" => selinux_port,
    "mount" => mount,
    "filesystem" => filesystem,
    "lvg" => volume_group,
    "lvol" => logical_volume,
    "ufw" => ufw ufw_rule,
    "firewalld" => firewalld_rule firewalld_zone,
    "iptables" => nftables_table,
    "postgresql_db" => postgres_database,
    "postgresql_user" => postgres_user,
    "postgresql_privs" => postgres_privileges,
    "postgresql_ext" => postgres_extension,
    "postgresql_schema" => postgres_schema,
    "postgresql_query postgresql_script" => postgres_statements,
    "mysql_db" => mysql_database,
    "mysql_user" => mysql_user mysql_privileges,
    "mysql_variables" => mysql_variable,
    "mysql_query" => mysql_statements,
    "docker_container podman_container" => container,
    "docker_image podman_image" => container_image,
    "docker_network podman_network" => container_network,
    "docker_volume podman_volume" => container_volume,
    "docker_compose docker_compose_v2" => compose_project,
    "openssl_privatekey" => private_key,
    "openssl_csr" => certificate_request,
    "x509_certificate openssl_certificate" => certificate,
}

/// Modules whose results differ from those of their kinds, each with the way to take a host over.
const DIFFERENCES: [(&str, &str); 5] = [
    ("user", "Ansible creates the home by default; add `.create_home()`"),
    (
        "cron",
        "`cron_job` writes /etc/cron.d/NAME, so a job in a crontab would run twice; run the task once with `state: absent`, or declare the whole table with `mesos_iac::crontab`",
    ),
    (
        "blockinfile",
        "give `.markers(…)` the markers of Ansible's block, or the file gets a second block",
    ),
    (
        "apt_repository deb822_repository yum_repository",
        "use the name of Ansible's file, or declare that file as absent",
    ),
    (
        "sysctl pam_limits",
        "the kind writes a file of its own; remove Ansible's entry with `line(…).absent()`",
    ),
];

/// Modules that need no resource, each with its replacement.
const REPLACEMENTS: [(&str, &str); 5] = [
    ("include_vars set_fact", "see the steps above"),
    (
        "debug pause ping validate_argument_spec wait_for_connection",
        "omit the task",
    ),
    ("meta", "order resources with `.after(…)`"),
    ("setup gather_facts", "run `facts --save`"),
    ("add_host group_by", "put the hosts into groups of the inventory"),
];

/// Returns the module's name without its collection, unless that collection is for another platform.
pub(super) fn short_name(module: &str) -> &str {
    let collections = "ansible.builtin ansible.legacy ansible.mysql ansible.posix community.crypto community.docker \
        community.general community.mysql community.postgresql containers.podman";
    match module.rsplit_once('.') {
        Some((collection, name)) if is_listed(collections, collection) => name,
        _ => module,
    }
}

pub(super) fn describe_kind(module: &str) -> String {
    if let Some((_, kinds)) = KINDS.iter().find(|(modules, _)| is_listed(modules, module)) {
        return kinds.join(", ");
    }
    let replacement = REPLACEMENTS.iter().find(|(modules, _)| is_listed(modules, module));
    format!(
        "none; {}",
        replacement.map_or("use `command`, or write a kind", |(_, text)| text)
    )
}

pub(super) fn describe_difference(module: &str) -> Option<&'static str> {
    DIFFERENCES
        .iter()
        .find(|(modules, _)| is_listed(modules, module))
        .map(|(_, text)| *text)
}
