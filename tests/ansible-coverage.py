#!/usr/bin/env python3
"""Counts how many tasks of public Ansible roles have a resource kind in mesos-iac.

usage: ansible-coverage.py [PAGE]    PAGE lists the kinds to count; the default is docs/resources.md

Needs PyYAML. Downloads the projects from PyPI into target/ansible-coverage, but runs none of their code.

Only tasks that act on a managed host are counted, not those that control the play or run on the controller. A task is
covered if a resource kind can replace the task's module. A role is covered if all its counted tasks are covered. The
script ignores the options, loops and conditions of a task, so both percentages are upper bounds.

Some projects ship their own modules and action plugins. The left half of the table includes the tasks that call them;
such a task is covered only if a kind can replace the module. The right half omits all these tasks, and also the roles
that have no other tasks.

Kolla and Kayobe ship modules that wrap Docker and Podman. For these wrappers, the script does check option names, but
not their values: a task is covered only if `container` or `container_image` has a method for each option. The row
`without wrappers` counts all tasks that call a wrapper as not covered.
"""
import collections
import pathlib
import re
import subprocess
import sys
import zipfile

import yaml

ROOT = pathlib.Path(__file__).resolve().parent.parent
CACHE = ROOT / "target/ansible-coverage"

# Maps each Python package to the Ansible projects in it, and each project to its path prefix in the wheel. Of the
# package `ansible`, only the collections that install software on hosts are counted.
PACKAGES = {
    "debops==3.3.2": {"debops": ""},
    "kayobe==21.0.0": {"kayobe": ""},
    "kolla-ansible==23.0.0": {"kolla-ansible": ""},
    "tripleo-ansible==6.0.0": {"tripleo-ansible": ""},
    "ansible==14.5.0": {
        name: f"ansible_collections/{name.replace('.', '/')}/"
        for name in (
            "community.mongodb community.proxysql community.sops community.zabbix grafana.grafana ravendb.ravendb"
        ).split()
    },
}

KEYWORDS = """any_errors_fatal args async become become_flags become_method become_user changed_when check_mode collections
    connection debugger delay delegate_facts delegate_to diff environment failed_when ignore_errors ignore_unreachable listen
    loop loop_control module_defaults name no_log notify poll register remote_user retries run_once tags throttle timeout
    until vars when""".split()

# Modules that need no resource kind, because a cluster definition does the same in plain Rust.
CONTROL = """add_host async_status debug gather_facts group_by import_role import_tasks include include_role include_tasks
    include_vars local_action meta pause ping set_fact setup validate_argument_spec""".split()

# Maps each resource kind to the Ansible modules that it replaces.
MODULES = {
    "acl": "acl",
    "alternative": "alternatives",
    "apt_repository": "apt_key apt_repository deb822_repository",
    "archive": "unarchive",
    "assembled_file": "assemble",
    "assertion": "assert fail",
    "authorized_key": "authorized_key",
    "block": "blockinfile",
    "certificate": "openssl_certificate x509_certificate",
    "certificate_request": "openssl_csr",
    "command": "command raw script shell",
    "compose_project": "docker_compose docker_compose_v2",
    "container": "docker_container podman_container",
    "container_image": "docker_image podman_image",
    "container_network": "docker_network podman_network",
    "container_volume": "docker_volume podman_volume",
    "cron_job": "cron",
    "debconf": "debconf",
    "download": "get_url",
    "dpkg_divert": "dpkg_divert",
    "file": "copy file template",
    "file_capabilities": "capabilities",
    "filesystem": "filesystem",
    "firewalld_rule": "firewalld",
    "git_checkout": "git",
    "group": "group",
    "hostname": "hostname",
    "http_request": "uri",
    "ini_setting": "ini_file",
    "kernel_module": "modprobe",
    "known_host": "known_hosts",
    "limits": "pam_limits",
    "line": "lineinfile",
    "locale": "locale_gen",
    "logical_volume": "lvol",
    "mount": "mount",
    "mysql_database": "mysql_db",
    "mysql_user": "mysql_user",
    "mysql_variable": "mysql_variables",
    "npm_package": "npm",
    "package": "apt dnf package yum zypper",
    "pip_package": "pip",
    "postgres_database": "postgresql_db",
    "postgres_extension": "postgresql_ext",
    "postgres_privileges": "postgresql_privs",
    "postgres_schema": "postgresql_schema",
    "postgres_user": "postgresql_user",
    "private_key": "openssl_privatekey",
    "reboot": "reboot",
    "replacement": "replace",
    "selinux_boolean": "seboolean",
    "selinux_context": "sefcontext",
    "service": "service systemd systemd_service",
    "synchronized_directory": "synchronize",
    "sysctl": "sysctl",
    "timezone": "timezone",
    "ufw": "ufw",
    "user": "user",
    "volume_group": "lvg",
    "wait_for": "wait_for",
    "yum_repository": "rpm_key yum_repository zypper_repository",
}

# Ansible modules that read from a host. mesos-iac replaces them with a function or a command instead of a kind. Each
# key is the name of that replacement and a page in the same directory as PAGE. The module is covered only if that page
# mentions the name.
READERS = {
    ("content_of", "values.md"): "slurp",
    ("existence_of", "values.md"): "stat",
    ("paths_in", "values.md"): "find",
    ("uid_of", "values.md"): "getent",
    ("unit_is_active", "values.md"): "service_facts",
    ("version_of", "values.md"): "package_facts",
    ("fetch", "running.md"): "fetch",
}

CONTAINER_WRAPPERS = ("kolla_container", "kayobe_container")

# Values of the wrappers' `action` option that the kind `container` can replace.
CONTAINER_ACTIONS = """recreate_or_restart_container remove_container restart_container start_container stop_container
    stop_and_remove_container""".split()

# Maps each option of the container wrappers to the methods of `container` and `container_image` that replace it.
CONTAINER_OPTIONS = {
    "action": "stopped absent",
    "cap_add": "cap_add",
    "capabilities": "cap_add",
    "cgroupns_mode": "cgroupns_mode",
    "command": "command",
    # In this option, Kolla passes a registry login, the container engine, environment variables, the restart policy and
    # its retries, and the stop timeout. It also passes an API timeout, which needs no method because it does not affect
    # the container.
    "common_options": "login podman variable restart_policy restart_retries stop_timeout",
    "container_engine": "podman",
    "detach": "one_shot",
    "dimensions": "cpus memory ulimit host_config",
    "env": "variable",
    "environment": "variable",
    "healthcheck": "health_check health_interval health_retries health_start_period health_timeout",
    "image": "image",
    "init": "init",
    "ipc_mode": "ipc_mode",
    "labels": "label",
    "name": "",
    "network_mode": "network",
    "pid_mode": "pid_mode",
    "ports": "publish",
    "privileged": "privileged",
    "read_only": "read_only",
    "restart_policy": "restart_policy",
    "restart_retries": "restart_retries",
    "security_opt": "security_opt",
    "shm_size": "shm_size",
    "state": "stopped absent",
    "sysctls": "sysctl",
    "tmpfs": "tmpfs",
    "ulimits": "ulimit",
    "user": "user",
    "volumes": "volume",
    "volumes_from": "volumes_from",
}

Task = collections.namedtuple("Task", "module options")


class Loader(getattr(yaml, "CSafeLoader", yaml.SafeLoader)):
    """YAML loader that reads a value with an Ansible tag, such as `!unsafe`, as None."""


Loader.add_multi_constructor("", lambda *_: None)


def wheel(package):
    directory = CACHE / package
    if not list(directory.glob("*.whl")):
        download = "-m pip download --quiet --no-deps --only-binary :all: --python-version 3.12 --dest".split()
        subprocess.run([sys.executable, *download, directory, package], check=True)
    return zipfile.ZipFile(next(directory.glob("*.whl")))


def short(module):
    """Returns the name of a module without its collection."""
    return module.split(".")[-1]


def host_tasks(tasks):
    """Yields each task that acts on a managed host, including the tasks inside blocks."""
    for task in tasks if isinstance(tasks, list) else []:
        if not isinstance(task, dict) or task.get("delegate_to") in ("localhost", "127.0.0.1"):
            continue
        if "block" in task:
            for part in ("block", "rescue", "always"):
                yield from host_tasks(task.get(part))
            continue
        names = [key for key in task if key not in KEYWORDS and not key.startswith("with_")]
        yield from (Task(name, task[name]) for name in names[:1] if short(name) not in CONTROL)


def roles(archive, prefix):
    """Returns, for each role, the tasks that act on a managed host. Omits roles without such tasks."""
    found = collections.defaultdict(list)
    for name in archive.namelist():
        match = re.fullmatch(r"(.*/roles/.+?)/(?:tasks|handlers)/.*\.ya?ml", name)
        if match and name.startswith(prefix) and not re.search("/(molecule|tests?)/", name):
            found[match[1]] += host_tasks(yaml.load(archive.read(name), Loader))
    return [tasks for tasks in found.values() if tasks]


def own_modules(archive, prefix):
    """Returns the names of the modules and action plugins that a project ships."""
    pattern = r".*/(?:library|action_plugins|plugins/modules|plugins/action)/(?:.*/)?(\w+)\.(?:py|ps1)"
    names = [name for name in archive.namelist() if name.startswith(prefix) and not re.search("/(molecule|tests?)/", name)]
    return {match[1] for name in names if (match := re.fullmatch(pattern, name))}


def is_own(module, own):
    """Returns whether `module` is one of the project's `own` modules, not an Ansible built-in of the same name."""
    return short(module) in own and not module.startswith("ansible.builtin.")


def container_can_replace(task, methods):
    """Returns whether a task calls a container wrapper, and uses only options that the given methods replace."""
    if short(task.module) not in CONTAINER_WRAPPERS or not isinstance(task.options, dict):
        return False
    if "action" in task.options and task.options["action"] not in CONTAINER_ACTIONS:
        return False
    return all(name in CONTAINER_OPTIONS and methods.issuperset(CONTAINER_OPTIONS[name].split()) for name in task.options)


def shares(tasks_by_role, is_covered):
    each = [is_covered(task) for tasks in tasks_by_role for task in tasks]
    whole = [all(map(is_covered, tasks)) for tasks in tasks_by_role if tasks]
    return f"{len(each):5} tasks {sum(each) / len(each):6.1%}  {len(whole):4} roles {sum(whole) / len(whole):6.1%}"


def print_missing(title, tasks_by_role, is_covered):
    missing = collections.Counter(short(task.module) for tasks in tasks_by_role for task in tasks if not is_covered(task))
    print(f"{title}:", ", ".join(f"{name} {count}" for name, count in missing.most_common(15)))


def main():
    if len(sys.argv) > 2:
        sys.exit(__doc__)
    page = pathlib.Path(sys.argv[1] if sys.argv[1:] else ROOT / "docs/resources.md")
    kinds = re.findall(r"^## (\w+)$", page.read_text(), re.M)
    covered = {module for kind in kinds for module in MODULES.get(kind, "").split()}
    for (name, file), modules in READERS.items():
        description = page.with_name(file)
        if description.exists() and re.search(rf"`{name}\b", description.read_text()):
            covered.update(modules.split())
    section = "".join(re.findall(r"^## container(?:_image)?$(.*?)(?=^## )", page.read_text(), re.M | re.S))
    methods = set(re.findall(r"^\| `\.(\w+)\(", section, re.M))

    def has_kind(task):
        return short(task.module) in covered

    def is_covered(task):
        return has_kind(task) or container_can_replace(task, methods)

    everything, everything_general = [], []
    print(f"{'':20} {'all tasks':37} | without the project's own modules")
    for package, projects in PACKAGES.items():
        archive = wheel(package)
        for project, prefix in projects.items():
            found, own = roles(archive, prefix), own_modules(archive, prefix)
            general = [[task for task in tasks if not is_own(task.module, own)] for tasks in found]
            print(f"{project:20} {shares(found, is_covered)} | {shares(general, is_covered)}")
            everything += found
            everything_general += general
    print(f"{'all':20} {shares(everything, is_covered)} | {shares(everything_general, is_covered)}")
    print(f"{'without wrappers':20} {shares(everything, has_kind)}")
    print_missing("most frequent modules without a kind", everything, is_covered)
    print_missing("the same without own modules", everything_general, is_covered)


main()
