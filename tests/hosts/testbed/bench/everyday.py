#!/usr/bin/env python3
"""Times `check`, `render` and the tests of a project with the profile of `new`, against release 0.1.4, on two cores.

usage: everyday.py [ROUNDS]    prints the best of 3 rounds by default; with 0, it only builds
"""
import os
import shutil
import subprocess
import sys
import tempfile
import time
from pathlib import Path

REFERENCE = "c284f939"
HERE = Path(__file__).resolve().parent
REPOSITORY = HERE.parents[3]
PLACE = Path(os.environ.get("CARGO_TARGET_DIR", REPOSITORY / "target")).resolve() / "everyday"
# The arguments, and the variable that selects another definition.
CASES = [
    ("check", ""), ("snapshot", ""), ("idempotent", ""), ("idempotent", "DISTINCT"), ("render app-1", ""),
    ("check", "MESOS"), ("snapshot", "MESOS"),
]


def build(name, source):
    project, templates = PLACE / name, source / "mesos-iac/templates/new"
    manifest = (templates / "cluster.toml").read_text() + (templates / "profile.toml").read_text()
    manifest = manifest.replace("@NAME@", name).replace("@SOURCE@", f'path = "{source}/mesos-iac"')
    program = (HERE / "everyday.rs").read_text().replace("../../../..", str(REPOSITORY))

    (project / "src").mkdir(parents=True, exist_ok=True)
    (project / "Cargo.toml").write_text(manifest + "[workspace]\n")
    (project / "src/main.rs").write_text(program)
    shutil.copy(source / "Cargo.lock", project)
    subprocess.run(["cargo", "build", "--quiet", "--target-dir", PLACE / "target"], cwd=project, check=True)
    return PLACE / "target/debug" / name


def measure(program, hosts, arguments, variant):
    """Returns the seconds and the peak memory in MiB."""
    with tempfile.TemporaryDirectory() as directory:
        variables = {"HOSTS": str(hosts), "INSTA_UPDATE": "always", "INSTA_OUTPUT": "none", "INSTA_WORKSPACE_ROOT": directory}
        variables.update({variant: "1"} if variant else {})

        started = time.monotonic()
        child = subprocess.Popen([program, *arguments.split()], cwd=directory, env=variables, stdout=subprocess.DEVNULL)
        _, status, usage = os.wait4(child.pid, 0)
        if status:
            sys.exit(f"{program} {arguments} has failed")
        return time.monotonic() - started, usage.ru_maxrss / 1024


def main(rounds):
    old_source = PLACE / REFERENCE
    if not old_source.exists():
        archive = subprocess.check_output(["git", "archive", REFERENCE], cwd=REPOSITORY)
        old_source.mkdir(parents=True)
        subprocess.run(["tar", "-x"], input=archive, cwd=old_source, check=True)
    runs = [(build("reference", old_source), 1000), (today := build("today", REPOSITORY), 1000), (today, 100)]
    os.sched_setaffinity(0, sorted(os.sched_getaffinity(0))[:2])

    for case in CASES if rounds else []:
        samples = [[measure(*run, *case) for run in runs] for _ in range(rounds)]
        old, new, small = map(min, zip(*samples))
        print(
            f"{' '.join(case).strip()}: {new[0]:.2f} s, {new[0] / old[0]:.2f} of {old[0]:.1f} s;",
            f"{new[1]:.0f} MiB, {new[1] / old[1]:.2f} of the reference; {new[0] / small[0]:.1f} times as long as for 100 hosts",
            flush=True,
        )


main(int(sys.argv[1]) if sys.argv[1:] else 3)
