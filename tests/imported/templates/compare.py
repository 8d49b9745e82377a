#!/usr/bin/env python3
"""Checks that mesos-iac and ansible-core get the same texts and values from the files in a directory of roles.

Both tools read the unchanged variable files through an inventory of three hosts. Each template is compiled with
`template!(PATH, ..)`, and passwords are secrets. Prints each error and each difference, and fails if there is a difference.
Without a directory, compares roles in the Python package `ansible`. Needs Python 3.11 with venv. Installs Ansible into
target/templates, and caches its results there.

With --project, compares the roles and texts that each host gets from the project's own plays with those of the compiled import.
MESOS_IAC_PREBUILT=COMMAND:RLIB replaces the build of mesos-iac.
"""
import argparse
import collections
import configparser
import hashlib
import json
import os
import pathlib
import subprocess
import sys

# Keeps `__pycache__` out of the sources.
sys.dont_write_bytecode = not sys.pycache_prefix

import mesos_iac_side
import project_import
import project_report
import report
from repository import Repository

HERE = pathlib.Path(__file__).resolve().parent
TARGET = pathlib.Path(os.environ.get("CARGO_TARGET_DIR", HERE.parents[2] / "target")).resolve()
CACHE = TARGET / "templates"
PYTHON = CACHE / "venv/bin/python"
PACKAGES = ["ansible==12.3.0", "ansible-core==2.19.15", "jmespath==1.1.0", "netaddr==1.3.0", "passlib==1.9.6"]
DEFAULT_COLLECTIONS = ["community/mongodb", "community/zabbix", "grafana/grafana"]
# The scripts that Ansible's results depend on.
ANSIBLE_SCRIPTS = ["ansible_engine.py", "ansible_side.py", "ansible_tasks.py", "hosts.py", "passwords.py", "repository.py"]
PLAY_SCRIPTS = ["ansible_engine.py", "ansible_plays.py", "hosts.py"]


def enter_environment():
    """Runs this script again, with a Python that has Ansible."""
    installed = PYTHON.parents[1] / "packages.txt"
    if not PYTHON.exists():
        subprocess.run([sys.executable, "-m", "venv", PYTHON.parents[1]], check=True)
    if not installed.exists() or installed.read_text().split() != PACKAGES:
        install = ["pip", "--quiet", "--disable-pip-version-check", "install", "--no-compile", *PACKAGES]
        subprocess.run([PYTHON, "-m", *install], check=True)
        installed.write_text("\n".join(PACKAGES))
    # An empty configuration and home keep Ansible from loading the plugins of the current directory and of the user.
    (CACHE / "ansible.cfg").write_text("")
    settings = {"ANSIBLE_CONFIG": str(CACHE / "ansible.cfg"), "ANSIBLE_HOME": str(CACHE / "home"), "LC_ALL": "C.UTF-8",
                "ANSIBLE_DEPRECATION_WARNINGS": "0", "PYTHONPYCACHEPREFIX": str(CACHE / "bytecode")}
    return subprocess.run([PYTHON, __file__, *sys.argv[1:]], env=os.environ | settings, stdin=subprocess.DEVNULL).returncode


def record():
    from ansible_engine import render

    answers = {}
    for line in (HERE / "cases.txt").read_text().split("\n"):
        if line and not line.startswith("# "):
            try:
                answers[line] = render(line.replace("¶", "\n"), json.loads((HERE / "variables.json").read_text()))
            except Exception:
                answers[line] = None
    (HERE / "answers.json").write_text(json.dumps(answers, indent=1, ensure_ascii=False) + "\n")


def digest(value):
    return hashlib.sha256(repr(value).encode()).hexdigest()[:16]


def ansible_results(repository, workspace):
    """Returns the cases of a repository. Runs Ansible only if a file of the repository or a script has changed."""
    files = [(str(path), digest(path.read_bytes())) for path in repository.files]
    key = digest([PACKAGES, files, [(HERE / name).read_bytes() for name in ANSIBLE_SCRIPTS]])
    saved = workspace / "ansible.json"
    if not saved.exists() or json.loads(saved.read_text())["key"] != key:
        from ansible_side import collect

        workspace.mkdir(parents=True, exist_ok=True)
        saved.unlink(missing_ok=True)
        saved.write_text(json.dumps({"key": key} | collect(repository, workspace)))
    return json.loads(saved.read_text())


def compare(directories, is_ansible_only):
    options = None if is_ansible_only else mesos_iac_side.build_product(TARGET)[1]
    print_summary = report.print_ansible_summary if is_ansible_only else report.print_summary
    all_templates, all_variables = collections.Counter(), collections.Counter()
    for directory in directories:
        workspace = CACHE / "repositories" / f"{directory.name}-{digest(str(directory))[:6]}"
        cases = ansible_results(Repository(directory), workspace)
        if not is_ansible_only:
            mesos_iac_side.run(cases, workspace, options)
        templates, variables = report.count_templates(cases), report.count_variables(cases)
        print_summary(directory.name, templates, variables)
        all_templates += templates
        all_variables += variables
    print_summary("total", all_templates, all_variables)
    both = all_templates + all_variables
    return int(not is_ansible_only and (both["different"] > 0 or both["same"] == 0))


def play_results(project, settings, workspace):
    """Returns the roles and texts of a project. Runs Ansible only if a file, an option or a script has changed."""
    paths = sorted(path for path in project.root.rglob("*") if path.is_file() and ".git" not in path.parts)
    paths += [HERE / name for name in PLAY_SCRIPTS]
    key = digest([PACKAGES, project, [(path, digest(path.read_bytes())) for path in paths]])
    saved = workspace / "ansible.json"
    if not saved.exists() or json.loads(saved.read_text())["key"] != key:
        # Other settings of the project, and other formats of inventories, could run its code.
        roles = [str(project.root / path) for path in settings.get("roles_path", "roles").split(":")]
        os.environ.update(ANSIBLE_ROLES_PATH=":".join(roles), ANSIBLE_INVENTORY_ENABLED="yaml,ini",
                          ANSIBLE_HASH_BEHAVIOUR=settings.get("hash_behaviour", "replace"))
        from ansible_plays import collect

        saved.write_text(json.dumps({"key": key} | collect(project, settings.get("ansible_managed"))))
    return json.loads(saved.read_text())


def compare_project(arguments):
    root = arguments.project.resolve()
    configuration = configparser.ConfigParser(default_section="defaults", interpolation=None, inline_comment_prefixes=";")
    configuration.read(root / "ansible.cfg")
    settings = configuration.defaults()
    inventory = os.path.normpath(arguments.inventory or settings.get("inventory", "hosts"))
    project = project_import.Project(root, arguments.playbook, inventory, arguments.extra_vars)
    workspace = CACHE / "projects" / f"{root.name}-{digest(project)[:6]}"
    workspace.mkdir(parents=True, exist_ok=True)

    expected = play_results(project, settings, workspace)
    if arguments.ansible_only:
        return 0
    actual = project_import.run(project, expected, workspace / "imported", *mesos_iac_side.build_product(TARGET))
    return project_report.compare(root, expected, actual)


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("directories", nargs="*", type=pathlib.Path, help="directories that contain roles")
    parser.add_argument("--ansible-only", action="store_true", help="only cache Ansible's results, and compile nothing")
    parser.add_argument("--record", action="store_true", help="save Ansible's results for cases.txt in answers.json")
    parser.add_argument("--project", type=pathlib.Path, help="directory of an Ansible project")
    parser.add_argument("--playbook", default="site.yml", help="playbook in the project; default: site.yml")
    parser.add_argument("--inventory", help="inventory in the project; default: that of ansible.cfg, or hosts")
    parser.add_argument("--extra-vars", action="append", default=[], metavar="NAME=VALUE", help="variable for the project")
    arguments = parser.parse_args()
    for directory in filter(None, [*arguments.directories, arguments.project]):
        if not directory.is_dir():
            parser.error(f"missing directory {directory}")
    if pathlib.Path(sys.prefix).resolve() != PYTHON.parents[1].resolve():
        return enter_environment()
    if arguments.record:
        return record()
    if arguments.project:
        return compare_project(arguments)
    installed = next(PYTHON.parents[1].glob("lib/*/site-packages/ansible_collections"))
    directories = arguments.directories or [HERE.parent / "variables/cases", *(installed / name for name in DEFAULT_COLLECTIONS)]
    return compare([directory.resolve() for directory in directories], arguments.ansible_only)


if __name__ == "__main__":
    sys.exit(main())
