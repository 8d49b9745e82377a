"""Imports an Ansible project, turns its `write:` comments into code, and runs the compiled program."""
import collections
import json
import os
import pathlib
import re
import shutil
import subprocess
import sys
from types import SimpleNamespace

HERE = pathlib.Path(__file__).resolve().parent
Project = collections.namedtuple("Project", "root playbook inventory extra_vars")


def execute(command, directory, statuses=(0,), **variables):
    result = subprocess.run(command, cwd=directory, env=os.environ | variables, capture_output=True, text=True)
    if result.returncode not in statuses:
        sys.exit(f"{command[0]} {command[1]} exits with {result.returncode}:\n{result.stdout}{result.stderr}")
    return result


def rustc(directory, *options):
    """Compiles the program. Returns whether that succeeds, and the messages."""
    command = ["rustc", "--edition=2024", "--crate-name=imported", "--error-format=json", "src/main.rs", *options]
    result = execute(command, directory, (0, 1), CARGO_MANIFEST_DIR=str(directory), CARGO_PKG_NAME=directory.name)
    return result.returncode == 0, [json.loads(line) for line in result.stderr.splitlines() if line.startswith("{")]


def find_flaws(directory, options):
    """Returns the complaints of rustfmt, of the compiler and of the tests about the unchanged import."""
    is_built, messages = rustc(directory, "--test", "-o", "program", *options)
    results = [execute(["rustfmt", "--edition=2024", "--check", "src/main.rs"], directory, (0, 1))]
    if is_built:
        results.append(execute(["./program"], directory, (0, 101), INSTA_WORKSPACE_ROOT=str(directory), INSTA_UPDATE="no"))

    # The tests rightly fail while a step is undecided. The output of `check` has those findings.
    failures = [one.stdout + one.stderr for one in results if one.returncode and "[undecided-import]" not in one.stdout]
    return [message["rendered"] for message in messages] + failures


def add_probes(path, actual):
    """Adds calls of probe.rs to a role, and keeps its line numbers. Returns the role and task of each line with a template."""
    lines, calls, task = path.read_text().split("\n"), {}, None
    owner = actual.owners[path.stem] = re.match(r"// Imported from (.*) of the Ansible project", lines[0])[1]
    for index, line in enumerate(lines):
        if "fn declare(" in line:
            lines[index] += f' let host = &_cx.host(); crate::probe::role(host, r#"{owner}"#);'
        elif found := re.match(r" +// (?:\| )*([^ :]+:\d+)(: |$)", line):
            task = found[1]
        elif found := re.match(r" +//[| ]+(call `template!.*)", line):
            actual.obstacles[owner, task] = f"no `write:` line: {found[1]}"
        elif found := re.match(r" +//[| ]+write: file\(.*?\)\.content\((.*)\)$", line):
            lines[index] = f'crate::probe::task(host, r#"{owner}"#, r#"{task}"#, &|item, src| {found[1]}.render(host));'
            calls[f"src/roles/{path.name}", index + 1] = (owner, task)
    path.write_text("\n".join(lines))
    return calls


def compile_with_probes(directory, options, actual):
    """Compiles the program without the templates that the compiler rejects, and records their errors."""
    calls = {}
    for path in directory.glob("src/roles/*.rs"):
        if path.name != "mod.rs":
            calls |= add_probes(path, actual)
    shutil.copy(HERE / "probe.rs", directory / "src")
    with open(directory / "src/main.rs", "a") as main:
        main.write("mod probe;\n")

    while True:
        is_built, messages = rustc(directory, "--cap-lints=allow", "-o", "program", *options)
        if is_built:
            return

        rejected = {}
        for message in messages:
            for span in message["spans"]:
                while span["expansion"]:
                    span = span["expansion"]["span"]
                if (span["file_name"], span["line_start"]) in calls:
                    rejected.setdefault((span["file_name"], span["line_start"]), message["message"])
        if not rejected:
            sys.exit(f"cannot compile the import:\n{''.join(message['rendered'] for message in messages)}")

        for (name, number), error in rejected.items():
            actual.obstacles[calls.pop((name, number))] = f"compiler: {error}"
            lines = (directory / name).read_text().split("\n")
            lines[number - 1] = ""
            (directory / name).write_text("\n".join(lines))


def modules_of_step(directory, path, number):
    """Returns the modules of the roles in the step at a line of formatted code, with the roles that those use."""
    lines = path.read_text().split("\n")[:number]
    depth = len(lines[-1]) - len(lines[-1].lstrip())
    start = max(index for index, line in enumerate(lines) if re.match(rf" {{0,{depth}}}\w", line))

    modules, pending = set(), ["\n".join(lines[start:])]
    while pending:
        for module in set(re.findall(r"(?:roles|super)::(\w+)::", pending.pop())) - modules:
            modules.add(module)
            pending.append((directory / f"src/roles/{module}.rs").read_text())
    return modules


def find_undecided(directory, actual):
    """Returns a finding of `undecided-import` for each role that contains the reported step, or is a part of it."""
    undecided = {}
    for finding in re.split(r"\n(?=\S)", actual.findings):
        if "undecided-import" in finding and (place := re.search(r"declared at (src/\S+\.rs):(\d+)", finding)):
            path = directory / place[1]
            for module in (modules_of_step(directory, path, int(place[2])) | {path.stem}) & actual.owners.keys():
                undecided.setdefault(actual.owners[module], finding.split("\n")[0])
    return undecided


def check(directory):
    result = execute(["./program", "check", "--deny-warnings"], directory, range(4))
    return result.stdout + result.stderr


def run(project, expected, directory, command, options):
    """Returns the uses of roles, the result of each of Ansible's templates in each use, and all reported problems."""
    shutil.rmtree(directory, ignore_errors=True)
    execute([command, "import", "ansible", project.root, "--into", directory, "--playbook", project.playbook, "--inventory",
             project.inventory, *(f"--extra-vars={pair}" for pair in project.extra_vars)], directory.parent, (0, 3))
    actual = SimpleNamespace(flaws=find_flaws(directory, options), owners={}, obstacles={}, uses=collections.Counter(),
                             texts=collections.defaultdict(list))
    compile_with_probes(directory, options, actual)

    actual.fresh_findings = check(directory)
    (directory / "facts.json").write_text(json.dumps({"format": 1, "cluster": directory.name, "hosts": expected["facts"]}))
    actual.findings = check(directory)
    actual.undecided = find_undecided(directory, actual)

    cases = [case | {"src": case["src"].replace(str(project.root), str(directory))} for case in expected["templates"]]
    (directory / "cases.json").write_text(json.dumps(cases))
    output = execute(["./program", "check"], directory, range(4), PROBE="cases.json").stdout
    (directory / "program").unlink()

    # `playbook_dir` and `role_path` differ by design.
    for event in map(json.loads, re.findall(r"^probe (.*)", output.replace(str(directory), str(project.root)), re.M)):
        if "case" in event:
            actual.texts[event["case"]].append(event["result"])
        else:
            actual.uses[event["host"], event["owner"]] += 1
    return actual
