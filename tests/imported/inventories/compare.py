#!/usr/bin/env python3
"""Checks that mesos-iac and `ansible-inventory --list` read the same hosts, groups and values from inventories.

Prints every difference. Fails if there is a difference that mesos-iac does not warn about. Needs Python 3.11 with venv.
Downloads ansible-core and public inventories into target/inventories.
"""
import argparse
import collections
import json
import os
import pathlib
import random
import shutil
import subprocess
import sys
import zipfile

HERE = pathlib.Path(__file__).resolve().parent
TARGET = pathlib.Path(os.environ.get("CARGO_TARGET_DIR", HERE.parents[2] / "target")).resolve()
CACHE = TARGET / "inventories"
TOOLS = CACHE / "venv/bin"
ANSIBLE = "ansible-core==2.19.15"

# Maps each Python package to a directory in its wheel and to the inventories below that directory. Each inventory is a
# list: its path, and optionally the directory to pass as `--playbook-dir`.
PUBLIC = {
    "kolla-ansible==22.2.0": ("kolla_ansible-22.2.0.data/data/share/kolla-ansible", [
        ["ansible/inventory/all-in-one", "ansible"],
        ["ansible/inventory/multinode", "ansible"],
    ]),
    "kayobe==18.6.0": ("kayobe-18.6.0.data/data/share/kayobe", [
        ["etc_examples/kayobe/inventory", "ansible/inventory"],
    ]),
    "tripleo-ansible==6.0.0": ("tripleo_ansible-6.0.0.data/data/share/ansible/roles", [
        ["tripleo_cephadm/molecule/default/mock/mock_inventory.yml"],
        ["tripleo_compute_node/molecule/inventory"],
    ]),
    "ansible==12.3.0": ("ansible_collections", [
        ["cisco/dnac/playbooks/hosts"],
        ["cisco/ucs/playbooks/sandbox_inventory"],
        ["cyberark/pas/rulebooks/inventory.yml"],
        ["dellemc/enterprise_sonic/playbooks/bgp_l3_fabric/inventory.yaml"],
        ["dellemc/enterprise_sonic/playbooks/common_examples/hosts"],
        ["dellemc/powerflex/playbooks/roles/inventory"],
        ["ibm/storage_virtualize/playbooks/partition_migration_host_actions/inventory.ini"],
        ["infinidat/infinibox/playbooks/inventory"],
        ["ravendb/ravendb/inventory.ini"],
    ]),
}


def pip(*arguments):
    subprocess.run([TOOLS / "pip", "--quiet", "--disable-pip-version-check", *arguments], check=True)


def public_inventories():
    for package, (root, inventories) in PUBLIC.items():
        directory = CACHE / package
        if not list(directory.glob("*.whl")):
            pip("download", "--no-deps", "--only-binary", ":all:", "--dest", directory, package)
        needed = tuple(f"{root}/{os.path.dirname(path) or path}/" for paths in inventories for path in paths)
        with zipfile.ZipFile(next(directory.glob("*.whl"))) as wheel:
            wheel.extractall(directory, [name for name in wheel.namelist() if name.startswith(needed)])
        yield from ([directory / root / path for path in paths] for paths in inventories)


def random_inventory(seed):
    """Writes an inventory with randomly nested groups, and random values that resemble numbers and Python literals."""
    rng = random.Random(seed)
    directory = CACHE / "random" / str(seed)
    (directory / "group_vars").mkdir(parents=True, exist_ok=True)
    number = ["0", "0", "1", "7", "9", "30", ".", ".", "_", "e", "e+", "-", "+", ":", "0x1", "0b1", "0o"]
    literal = ["1", "'a'", "'", '"', ",", ",", " ", "[", "]", "(", ")", "{'k':1}", "True", "None", "\\", "n", "r", "#"]

    def word(parts):
        return "".join(rng.choices(parts, k=rng.randint(1, 5)))

    def names():
        return [f"v{index}" for index in rng.sample(range(40), 10)]

    lines = ["values", "[ungrouped:vars]"]
    lines += [f"ini{index}={word(rng.choice([number, literal]))}" for index in range(2000)]
    scalars = [text for text in (word(number) for _ in range(1000)) if text != "-" and not text.endswith(":")]
    (directory / "group_vars/ungrouped").write_text("".join(f"yaml{n}: {text}\n" for n, text in enumerate(scalars)))
    groups = rng.sample("abcdefghijKL", 12)
    for index, group in enumerate(groups):
        lines += [f"[{group}]", f"h[{rng.randint(0, 3)}:9:{rng.randint(2, 5)}] {names()[0]}=host-{group}"]
        lines += [f"[{group}:children]", *(child for child in groups[index + 1:] if rng.random() < 0.15)]
        lines += [f"[{group}:vars]", f"ansible_group_priority={rng.randint(0, 2)}"]
        lines += [f"{name}={group}" for name in names()]
    for group in ["all", *rng.sample(groups, 4)]:
        (directory / "group_vars" / group).write_text("".join(f"{name}: file-{group}\n" for name in names()))
    (directory / "hosts").write_text("\n".join(lines))
    return [directory / "hosts"]


def unwrap(value):
    """Unwraps a JSON object that Ansible marks as unsafe text. Returns None for a value encrypted with Vault."""
    return None if "__ansible_vault" in value else value.get("__ansible_unsafe", value)


def read_with_ansible(path, playbook=None):
    """Runs `ansible-inventory`, and returns its result in the format of listing.rs. Saves the output as list.json."""
    if path.suffix == ".json" and '"_meta"' in path.read_text():
        # Ansible accepts JSON with a `_meta` key only as the output of an inventory script, so create such a script.
        shutil.copyfile(path, CACHE / "script.json")
        path = CACHE / "script"
        path.write_text('#!/bin/sh\nexec cat "$0.json"\n')
        path.chmod(0o755)
    (CACHE / "ansible.cfg").write_text("[inventory]\nany_unparsed_is_failed = true\n")
    result = subprocess.run(
        [TOOLS / "ansible-inventory", "--list", "-i", path, *(["--playbook-dir", playbook] if playbook else [])],
        env={"PATH": os.environ["PATH"], "HOME": CACHE, "LC_ALL": "C.UTF-8", "ANSIBLE_CONFIG": CACHE / "ansible.cfg"},
        cwd=CACHE, input="", capture_output=True, text=True,
    )
    if result.returncode:
        return {"error": result.stderr.strip()}
    (CACHE / "list.json").write_text(result.stdout)
    groups = json.loads(result.stdout, object_hook=unwrap)
    variables = groups.pop("_meta")["hostvars"]

    def members(name):
        group = groups.get(name, {})
        return sorted(set(group.get("hosts", [])).union(*map(members, group.get("children", []))))

    if not members("all"):
        return {"error": "no hosts"}
    return {
        "hosts": {host: variables.get(host, {}) for host in members("all")},
        "groups": {name: members(name) for name in groups if members(name)},
    }


def read_with_mesos_iac(*paths):
    return json.loads(subprocess.check_output([TARGET / "debug/examples/clusters", "dump-inventory", *paths]))


def compare(ours, theirs):
    """Yields the outcome of each comparison, with a description if there is a difference."""
    if "error" in ours and "error" in theirs:
        yield "invalid or empty in both", ours["error"]
        return
    if "error" in ours or "error" in theirs:
        yield "MISMATCH", f"mesos-iac: {ours.get('error', 'accepted')}\nAnsible: {theirs.get('error', 'accepted')}"
        return
    for group in sorted(ours["groups"] | theirs["groups"]):
        left, right = (side["groups"].get(group) for side in (ours, theirs))
        yield ("equal groups", None) if left == right else ("MISMATCH", f"group {group}: {left}, Ansible {right}")
    for host in sorted(ours["hosts"].keys() & theirs["hosts"].keys()):
        sides = ours["hosts"][host], theirs["hosts"][host]
        for name in sorted(sides[0] | sides[1]):
            # Compare the values as JSON text, because Python treats 1, 1.0 and True as equal.
            left, right = (json.dumps(side[name], sort_keys=True) if name in side else "missing" for side in sides)
            note = ours.get("notes", {}).get(host, {}).get(name, {})
            if left != right and not note.get("is_special"):
                yield "MISMATCH", f"{note.get('at', host)}: {name}: {left}, Ansible {right}"
            elif note["difference"]:
                outcome = "equal unless read as text (reported)" if left == right else "different (reported)"
                yield outcome, f"{os.path.relpath(note['at'])}: {name}: {note['difference']}"
            else:
                yield "equal templates or encrypted values" if note["is_unsupported"] else "equal values", None


def summary(counts):
    return ", ".join(f"{count} {outcome}" for outcome, count in sorted(counts.items()))


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("inventories", nargs="*", type=pathlib.Path, help="files or directories; default: public ones")
    parser.add_argument("--random", type=int, default=0, metavar="N", help="compare N generated inventories")
    parser.add_argument("--record", action="store_true", help="compare samples/, and save Ansible's results in answers/")
    options = parser.parse_args()
    if not (TOOLS / "pip").exists():
        subprocess.run([sys.executable, "-m", "venv", TOOLS.parent], check=True)
    pip("install", ANSIBLE)
    subprocess.run(["cargo", "build", "--quiet", "--example", "clusters"], cwd=HERE, check=True)

    samples = sorted((HERE / "samples").iterdir()) if options.record else []
    inventories = [[path.absolute()] for path in options.inventories + samples]
    inventories += map(random_inventory, range(options.random))
    total = collections.Counter()
    for paths in inventories or public_inventories():
        ours, theirs = read_with_mesos_iac(*paths), read_with_ansible(*paths)
        if paths[0] in samples:
            (HERE / "answers" / f"{paths[0].stem}.json").write_text(json.dumps(theirs, indent=1) + "\n")
        results = list(compare(ours, theirs))
        # Ansible's JSON output is itself an inventory, so check that mesos-iac reads the same values from it. Skip
        # output that contains NaN or Infinity, which is not valid JSON.
        if "error" not in theirs and not any(word in json.dumps(theirs) for word in (": NaN", "Infinity")):
            exported = compare(read_with_mesos_iac(CACHE / "list.json"), theirs)
            results += [result for result in exported if result[0] == "MISMATCH"]
        counts = collections.Counter(outcome for outcome, _ in results)
        print(f"{os.path.relpath(paths[0])}: {summary(counts)}")
        for outcome, text in dict.fromkeys(results + [("warning", text) for text in ours.get("warnings", [])]):
            if text:
                print(f"  {outcome}: {text}".replace("\n", "\n    "))
        total += counts + collections.Counter(inventories=1)
    print(f"total: {summary(total)}")
    if not inventories and total["inventories"] - total["invalid or empty in both"] < 10:
        sys.exit("fewer than ten public inventories were compared")
    return 1 if total["MISMATCH"] else 0


if __name__ == "__main__":
    sys.exit(main())
