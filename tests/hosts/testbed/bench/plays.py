#!/usr/bin/env python3
"""Compares the processor time of `import ansible --into` for 40 plays with that for 4, and fails above a ratio of 12.

usage: plays.py COMMAND    COMMAND is a built `mesos-iac`; prints the best of 3 rounds
"""
import resource
import subprocess
import sys
import tempfile
from pathlib import Path

BUDGET = 12
ROUNDS = 3


def variables(value):
    return "".join(f"setting_{number}: {value}\n" for number in range(100))


def write_project(root, count):
    """Writes plays that all have the same ten hosts and the same names of variables, so that each pair overlaps."""
    files = {"hosts": "[web]\nweb-[01:10]\n", "site.yml": "", "roles/base/defaults/main.yml": variables("base")}
    for name in (f"app{number}" for number in range(count)):
        files["site.yml"] += f"- hosts: web\n  vars_files: [vars/{name}.yml]\n  roles: [{{role: {name}, setting_0: passed}}]\n"
        files[f"vars/{name}.yml"] = variables(name)
        files[f"roles/{name}/defaults/main.yml"] = variables("default")
        files[f"roles/{name}/vars/paths.yml"] = f"data_dir: /srv/{name}\n"
        files[f"roles/{name}/meta/main.yml"] = "dependencies: [base]\n"
        files[f"roles/{name}/tasks/main.yml"] = f"- include_vars: paths.yml\n- template: src=app.j2 dest=/etc/{name}\n"
        files[f"roles/{name}/templates/app.j2"] = "{{ data_dir }} {{ setting_0 }} {{ setting_1 }}\n"

    for path, text in files.items():
        (root / path).parent.mkdir(parents=True, exist_ok=True)
        (root / path).write_text(text)


def processor_time():
    usage = resource.getrusage(resource.RUSAGE_CHILDREN)
    return usage.ru_utime + usage.ru_stime


def measure(command, count):
    with tempfile.TemporaryDirectory() as place:
        write_project(Path(place, "project"), count)
        start = processor_time()
        result = subprocess.run([command, "import", "ansible", f"{place}/project", "--into", f"{place}/imported"],
                                capture_output=True, text=True)
        if result.returncode:
            sys.exit(result.stdout + result.stderr)
        return processor_time() - start


def main():
    if len(sys.argv) != 2:
        sys.exit(__doc__)
    few, many = (min(measure(sys.argv[1], count) for _ in range(ROUNDS)) for count in (4, 40))
    print(f"4 plays: {few:.2f} s; 40 plays: {many:.2f} s; ratio: {many / few:.1f}; budget: {BUDGET}")
    return int(many > BUDGET * few)


if __name__ == "__main__":
    sys.exit(main())
