#!/usr/bin/env python3
"""Compares the time of `unmanaged` with that of `dpkg --verify`, and its findings with those of enroll from PyPI.

usage: unmanaged.py        (as root, after `tests/hosts/images/install.sh`)
"""

import json
import os
import statistics
import subprocess
import sys
import tempfile
import time
from pathlib import Path

os.chdir(Path(__file__).resolve().parents[4])
os.environ["MESOS_IAC_TESTBED_LAB"] = "bench-unmanaged"
PLANTED = Path("tests/hosts/adopt/planted")
HOSTS = {"old-1": ("old12", "first"), "old": ("servers12", "second")}
ROUNDS = 9

# Installs a package with nine times as many files as the host has.
MULTIPLY = """set -e; count=$(find / -xdev -type f | wc -l); mkdir -p /var/tmp/many/DEBIAN; cd /var/tmp/many
    for part in $(seq $((count * 9 / 1000))); do
        mkdir -p usr/share/many/$part; head -c 4000000 /dev/zero | split -b 4000 -a 3 - usr/share/many/$part/
    done
    printf '%s\\n' 'Package: many' 'Version: 1' 'Architecture: all' 'Maintainer: test' 'Description: test' >DEBIAN/control
    find usr -type f -exec md5sum {} + >DEBIAN/md5sums
    dpkg-deb -Zgzip -z1 -b . ../many.deb; cd ..; rm -r many; dpkg -i many.deb"""


def run(*words, **options):
    return subprocess.run(words, check=True, stdout=subprocess.PIPE, **options).stdout


def build(*words):
    lines = run("cargo", *words, "--quiet", "--message-format=json-render-diagnostics").splitlines()
    return [path for path in (json.loads(line).get("executable") for line in lines) if path][-1]


def on(host, script, data=b""):
    return run(TESTBED, "exec", host, "--", "sh", "-c", script, input=data)


def survey(host):
    settings = dict(line.removeprefix("export ").split("=", 1) for line in run(TESTBED, "env").decode().splitlines())
    key, known, network = (settings[f"MESOS_IAC_TESTBED_{name}"].strip("'") for name in ["KEY", "KNOWN_HOSTS", "NETNS"])
    inputs = Path(SCRATCH, "inputs.toml")
    inputs.write_bytes(run(TESTBED, "inputs"))
    words = ["nsenter", f"--net=/run/netns/{network}", PROGRAM, "unmanaged", host, "--format=json", "--agent", AGENT]
    words += ["--inputs", inputs, "--identity", key, "--known-hosts", known]
    return lambda: run(*words, env={**os.environ, "CLUSTER": "unmanaged", "TESTBED_HOSTS": " ".join(HOSTS)})


def measure(host):
    """Returns the median times of a survey, with its login, and of `dpkg --verify`."""
    actions, samples = [survey(host), lambda: on(host, "dpkg --verify; true")], [[], []]
    for _ in range(ROUNDS):
        for action, times in zip(actions, samples):
            start = time.monotonic()
            action()
            times.append(time.monotonic() - start)
    return [statistics.median(times) for times in samples]


def our_items(host):
    classes = {"membership": "member", "mount": "fstab", "hosts_entry": "hosts"}
    classes.update(dict.fromkeys(["sudo", "file", "link", "directory", "data", "diversion"], "path"))
    lines = [json.loads(line) for line in survey(host)().splitlines()]
    items = next(line["items"] for line in lines if line["type"] == "host_finished")
    return {f"{it['change'] if it['sort'] == 'unit' else classes.get(it['sort'], it['sort'])}:{it['name']}" for it in items}


def enroll_items(host, things):
    """Returns what a default harvest manages. A copied file counts as each planted key or job in it."""
    on(host, "apt-get -qq install --no-install-recommends python3 2>&1; tar -C /var/tmp -x", run("tar", "-C", SCRATCH, "-c", "enroll"))
    harvest = "PYTHONPATH=/var/tmp/enroll python3 -m enroll harvest --out /root/harvest >&2; cat /root/harvest/state.json"
    items = set()
    for roles in json.loads(on(host, harvest))["roles"].values():
        for role in roles if isinstance(roles, list) else [roles]:
            items.update(f"path:{it['path']}" for it in role.get("managed_files", []) + role.get("managed_links", []))
            items.update(f"package:{name}" for name in role.get("packages", []) + [role.get("package")] if name)
            items.update(f"group:{group['name']}" for group in role.get("groups", []))
            for user in role.get("users", []):
                items.add(f"user:{user['name']}")
                items.update(f"member:{group}/{user['name']}" for group in user["supplementary_groups"])
            if "unit" in role:
                items.add(f"{role['unit_file_state']}:{role['unit']}")
    for thing in things:
        kind, name = thing.split(":", 1)
        user = name.split("/")[0]
        home = "/root" if user == "root" else f"/home/{user}"
        files = {"key": f"{home}/.ssh/authorized_keys", "crontab": f"/var/spool/cron/crontabs/{user}"}
        path = "path:" + {**files, "fstab": "/etc/fstab", "hosts": "/etc/hosts"}.get(kind, "")
        if path in items:
            items ^= {path, thing}
    return items - {"package:python3"}


def score(items, things):
    def is_related(one, two):
        return one == two or one.startswith("path:") and (one.startswith(two + "/") or two.startswith(one + "/"))

    found = sum(any(is_related(item, thing) for item in items) for thing in things)
    others = sum(not any(is_related(item, thing) for thing in things) for item in items)
    return f"{found} of {len(things)}, and {others} other items"


TESTBED, AGENT = build("build", "--example=testbed"), build("agent")
PROGRAM = build("build", "--example=clusters")
with tempfile.TemporaryDirectory() as SCRATCH:
    run(sys.executable, "-m", "venv", f"{SCRATCH}/venv")
    run(f"{SCRATCH}/venv/bin/pip", "--quiet", "install", "--target", f"{SCRATCH}/enroll", "enroll==0.9.0")
    try:
        run(TESTBED, "up", *(f"{host}:{system}" for host, (system, _) in HOSTS.items()))
        for host, (_, name) in HOSTS.items():
            on(host, "sleep 2\n" + (PLANTED / f"{name}.sh").read_text())
            rows = [line.split("\t") for line in (PLANTED / f"{name}.tsv").read_text().splitlines()[1:]]
            things = [row[0] for row in rows if row[2:] in ([], [host])]
            print(f"{name}: unmanaged finds {score(our_items(host), things)}")
            print(f"{name}: enroll finds {score(enroll_items(host, things), things)}")
        small, reference = measure("old-1")
        print(f"survey: {small:.2f} s, {small / reference:.2f} x dpkg --verify (budget 1.5)")
        on("old-1", MULTIPLY)
        large, reference = measure("old-1")
        print(f"ten times the files: {large / small:.1f} x as long (budget 12), {large / reference:.2f} x dpkg --verify")
    finally:
        run(TESTBED, "down")
