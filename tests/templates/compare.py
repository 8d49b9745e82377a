#!/usr/bin/env python3
"""Checks that mesos-iac and ansible-core render the same bytes from the templates in a directory of roles.

Each template is compiled with `#[derive(Template)]`. Both tools get the variables from the defaults of the roles. Prints
each rejected template with its error, and each difference. Fails if there is a difference. Without a directory, compares
the roles in the Python package `ansible`. Needs Python 3.11 with venv, and installs Ansible into target/templates.
"""
import argparse
import collections
import difflib
import json
import os
import pathlib
import subprocess
import sys

HERE = pathlib.Path(__file__).resolve().parent
TARGET = pathlib.Path(os.environ.get("CARGO_TARGET_DIR", HERE.parents[1] / "target")).resolve()
CACHE = TARGET / "templates"
PYTHON = CACHE / "venv/bin/python"
PACKAGES = ["ansible==12.3.0", "ansible-core==2.19.15", "netaddr==1.3.0"]
DEFAULT_COLLECTIONS = ["community/mongodb", "community/zabbix", "grafana/grafana"]


def enter_environment():
    """Runs this script again, with a Python that has Ansible."""
    if not PYTHON.exists():
        subprocess.run([sys.executable, "-m", "venv", PYTHON.parents[1]], check=True)
    subprocess.run([PYTHON, "-m", "pip", "--quiet", "--disable-pip-version-check", "install", *PACKAGES], check=True)
    # An empty configuration keeps Ansible from loading the plugins of the current directory.
    (CACHE / "ansible.cfg").write_text("")
    settings = {"ANSIBLE_CONFIG": str(CACHE / "ansible.cfg"), "LC_ALL": "C.UTF-8"}
    command = [PYTHON, "-B", __file__, *sys.argv[1:]]
    return subprocess.run(command, env=os.environ | settings, stdin=subprocess.DEVNULL).returncode


def record():
    from ansible_side import render

    answers = {}
    for line in (HERE / "cases.txt").read_text().split("\n"):
        if line and not line.startswith("# "):
            try:
                answers[line] = render(line.replace("¶", "\n"), json.loads((HERE / "variables.json").read_text()))
            except Exception:
                answers[line] = None
    (HERE / "answers.json").write_text(json.dumps(answers, indent=1, ensure_ascii=False) + "\n")


def library_options():
    """Builds mesos-iac, and returns the options with which rustc finds it."""
    # `--quiet` would hide a build of several minutes, and a wait for the lock of another Cargo process.
    build = ["cargo", "build", "--example", "clusters", f"--target-dir={TARGET}", "--message-format=json-render-diagnostics"]
    options = ["-L", f"dependency={TARGET}/debug/deps"]
    for message in map(json.loads, subprocess.check_output(build, cwd=HERE.parents[1]).splitlines()):
        options += [f"-L{path}" for path in message.get("linked_paths", [])]
        if message["reason"] == "compiler-artifact" and message["target"]["name"] == "mesos_iac":
            options += ["--extern", f"mesos_iac={message['filenames'][0]}"]
    return options


def compile_program(templates, options):
    """Compiles a program with one line for each template. Returns the first error of each template by its number."""
    lines = []
    for number, (path, names, *_) in templates.items():
        fields = sorted(names - {"_", "self", "Self", "super", "crate"})
        lines.append(f"case!({number}, {json.dumps(str(path), ensure_ascii=False)}, {', '.join('r#' + name for name in fields)});")
    (CACHE / "main.rs").write_text("\n".join([(HERE / "render.rs").read_text(), *lines, ""]))
    first_line = (HERE / "render.rs").read_text().count("\n") + 2
    command = ["rustc", "--edition=2024", "--cap-lints=allow", "--error-format=json", "main.rs", *options]
    result = subprocess.run(command, cwd=CACHE, capture_output=True, text=True)
    errors, numbers = {}, list(templates)
    for message in (json.loads(line) for line in result.stderr.splitlines() if line.startswith("{")):
        for span in message["spans"]:
            while span["expansion"] and span["line_start"] < first_line:
                span = span["expansion"]["span"]
            if span["line_start"] >= first_line:
                errors.setdefault(numbers[span["line_start"] - first_line], message["message"])
    if result.returncode and not errors:
        sys.exit(f"cannot compile {CACHE}/main.rs:\n{result.stderr}")
    return errors


def with_order(value):
    """Writes each map as a list of pairs, because the program would sort the keys of a JSON object."""
    if isinstance(value, dict):
        return {"pairs": [[key, with_order(item)] for key, item in value.items()]}
    return [with_order(item) for item in value] if isinstance(value, list) else value


def render_with_mesos_iac(templates, options):
    """Returns the output or the error of each template. A template that Ansible cannot render is only compiled."""
    errors = {}
    while found := compile_program({number: one for number, one in templates.items() if number not in errors}, options):
        errors |= found
    jobs = {number: {name: with_order(value) for name, value in variables.items()}
            for number, (_, _, variables, expected) in templates.items() if number not in errors and expected is not None}
    results = json.loads(subprocess.check_output([CACHE / "main"], input=json.dumps(jobs).encode()))
    return {number: {"Err": error} for number, error in errors.items()} | {int(key): results[key] for key in results}


def compare(directory, options):
    from ansible_side import collect

    templates, counts = dict(enumerate(collect(directory))), collections.Counter()
    results = render_with_mesos_iac(templates, options)
    for number, (path, _, _, expected) in templates.items():
        result, name = results.get(number, {}), path.relative_to(directory) if path.is_relative_to(directory) else path
        counts["templates"] += 1
        if "Err" in result:
            print(f"rejected: {name}: {result['Err']}")
            continue
        counts.update(accepted=1, compared=int("Ok" in result), same=int("Ok" in result and result["Ok"] == expected))
        if result.get("Ok", expected) != expected:
            lines = difflib.unified_diff(expected.split("\n"), result["Ok"].split("\n"), "Ansible", "mesos-iac", lineterm="")
            print(f"DIFFERENT: {name}", *list(lines)[:20], sep="\n    ")
    return counts


def summary(counts):
    share = lambda part, whole: f"{counts[part]} {part} ({100 * counts[part] / max(counts[whole], 1):.1f} %)"
    return (f"{counts['templates']} templates, {share('accepted', 'templates')}; Ansible renders {counts['compared']} "
            f"of those with the known variables, {share('same', 'compared')}")


def main():
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("directories", nargs="*", type=pathlib.Path, help="directories that contain roles")
    parser.add_argument("--record", action="store_true", help="save Ansible's results for cases.txt in answers.json")
    arguments = parser.parse_args()
    for directory in arguments.directories:
        if not directory.is_dir():
            parser.error(f"missing directory {directory}")
    if pathlib.Path(sys.prefix).resolve() != PYTHON.parents[1].resolve():
        return enter_environment()
    if arguments.record:
        return record()
    installed = next(PYTHON.parents[1].glob("lib/*/site-packages/ansible_collections"))
    total, options = collections.Counter(), library_options()
    for directory in arguments.directories or [installed / name for name in DEFAULT_COLLECTIONS]:
        counts = compare(directory.resolve(), options)
        print(f"{directory.name}: {summary(counts)}", flush=True)
        total += counts
    print(f"total: {summary(total)}")
    return int(total["same"] < total["compared"] or not total["compared"])


if __name__ == "__main__":
    sys.exit(main())
