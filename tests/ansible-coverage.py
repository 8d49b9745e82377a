#!/usr/bin/env python3
"""Counts how many tasks of public Ansible roles have a resource kind in mesos-iac.

usage: ansible-coverage.py [PAGE]    PAGE lists the kinds to count; the default is docs/resources.md

Needs PyYAML. Downloads the projects from PyPI into target/ansible-coverage, and runs nothing of them.

A task counts as work on a host unless its module only controls the play or the task runs on the controller. Such a task
is covered if a kind does the job of its module. A role is covered if all its work is. Options, loops and conditions are
not compared, so both shares are upper bounds. The own modules of a project count as not covered.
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

# Python package: the projects in it. The package `ansible` contributes the collections that install software on hosts.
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

# Modules whose work is plain Rust in a definition.
CONTROL = """add_host async_status debug gather_facts group_by import_role import_tasks include include_role include_tasks
    include_vars local_action meta pause ping set_fact setup validate_argument_spec""".split()

# Kind: the modules that it replaces. `cx.observe` came with `wait_for`, and is not on the page of kinds.
MODULES = {
    "alternative": "alternatives",
    "apt_repository": "apt_key apt_repository deb822_repository",
    "archive": "unarchive",
    "assertion": "assert fail",
    "authorized_key": "authorized_key",
    "block": "blockinfile",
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
    "filesystem": "filesystem",
    "firewalld_rule": "firewalld",
    "git_checkout": "git",
    "group": "group",
    "hostname": "hostname",
    "http_request": "uri",
    "ini_setting": "ini_file",
    "kernel_module": "modprobe",
    "limits": "pam_limits",
    "line": "lineinfile",
    "locale": "locale_gen",
    "logical_volume": "lvol",
    "mount": "mount",
    "mysql_database": "mysql_db",
    "mysql_user": "mysql_user",
    "npm_package": "npm",
    "package": "apt dnf package yum zypper",
    "pip_package": "pip",
    "postgres_database": "postgresql_db",
    "postgres_extension": "postgresql_ext",
    "postgres_privileges": "postgresql_privs",
    "postgres_user": "postgresql_user",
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
    "wait_for": "slurp stat wait_for",
    "yum_repository": "rpm_key yum_repository zypper_repository",
}


class Loader(getattr(yaml, "CSafeLoader", yaml.SafeLoader)):
    """Ignores the tags of Ansible, such as `!unsafe`."""


Loader.add_multi_constructor("", lambda *_: None)


def wheel(package):
    directory = CACHE / package
    if not list(directory.glob("*.whl")):
        download = "-m pip download --quiet --no-deps --only-binary :all: --python-version 3.12 --dest".split()
        subprocess.run([sys.executable, *download, directory, package], check=True)
    return zipfile.ZipFile(next(directory.glob("*.whl")))


def host_modules(tasks):
    """Yields the module of each task that works on a host."""
    for task in tasks if isinstance(tasks, list) else []:
        if not isinstance(task, dict) or task.get("delegate_to") in ("localhost", "127.0.0.1"):
            continue
        if "block" in task:
            for part in ("block", "rescue", "always"):
                yield from host_modules(task.get(part))
            continue
        names = [key.split(".")[-1] for key in task if key not in KEYWORDS and not key.startswith("with_")]
        yield from (name for name in names[:1] if name not in CONTROL)


def roles(archive, prefix):
    """Returns the modules of each role that works on hosts."""
    found = collections.defaultdict(list)
    for name in archive.namelist():
        match = re.fullmatch(r"(.*/roles/.+?)/(?:tasks|handlers)/.*\.ya?ml", name)
        if match and name.startswith(prefix) and not re.search("/(molecule|tests?)/", name):
            found[match[1]] += host_modules(yaml.load(archive.read(name), Loader))
    return [modules for modules in found.values() if modules]


def print_row(name, modules_by_role, covered):
    tasks = [module in covered for modules in modules_by_role for module in modules]
    whole = [covered.issuperset(modules) for modules in modules_by_role]
    print(f"{name:20} {len(tasks):5} tasks {sum(tasks) / len(tasks):6.1%}  {len(whole):4} roles {sum(whole) / len(whole):6.1%}")


def main():
    if len(sys.argv) > 2:
        sys.exit(__doc__)
    page = pathlib.Path(sys.argv[1] if sys.argv[1:] else ROOT / "docs/resources.md")
    kinds = re.findall(r"^## (\w+)$", page.read_text(), re.M)
    covered = {module for kind in kinds for module in MODULES.get(kind, "").split()}
    everything = []
    for package, projects in PACKAGES.items():
        for project, prefix in projects.items():
            found = roles(wheel(package), prefix)
            print_row(project, found, covered)
            everything += found
    print_row("all", everything, covered)
    missing = collections.Counter(module for modules in everything for module in modules if module not in covered)
    print("most frequent modules without a kind:", ", ".join(f"{name} {count}" for name, count in missing.most_common(15)))


main()
