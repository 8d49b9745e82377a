"""Compiles render.rs with the templates of a repository, and runs it."""
import json
import os
import pathlib
import shutil
import subprocess
import sys

HERE = pathlib.Path(__file__).resolve().parent
KEYWORDS = set("""abstract as async await become box break const continue do dyn else enum extern final fn for gen if impl in
    let loop macro match mod move mut override priv pub ref return static struct trait try type typeof unsafe unsized use
    virtual where while yield""".split())


def build_product(target):
    """Builds mesos-iac. Returns the path of its command, and the options with which rustc finds its library."""
    if prebuilt := os.environ.get("MESOS_IAC_PREBUILT"):
        command, library = (pathlib.Path(path).resolve() for path in prebuilt.split(os.pathsep))
        return command, ["-L", f"dependency={library.parent}", "--extern", f"mesos_iac={library}"]

    # An example and `--workspace` select the features of `cargo test --workspace`, so its libraries are reused.
    # `--quiet` would hide a build of several minutes, and a wait for the lock of another Cargo process.
    build = ["cargo", "build", "--workspace", "--bin", "mesos-iac", "--example", "nginx_workers", f"--target-dir={target}",
             "--message-format=json-render-diagnostics"]
    command, options = None, ["-L", f"dependency={target}/debug/deps"]
    for message in map(json.loads, subprocess.check_output(build, cwd=HERE.parents[2]).splitlines()):
        options += [f"-L{path}" for path in message.get("linked_paths", [])]
        if message["reason"] == "compiler-artifact" and message["target"]["name"] == "mesos_iac":
            options += ["--extern", f"mesos_iac={message['filenames'][0]}"]
        if message.get("executable") and message["target"]["name"] == "mesos-iac":
            command = message["executable"]
    return command, options


def function_of(number, template):
    values = "".join(f', {"r#" * (name in KEYWORDS)}{name} = passed["{name}"].clone()' for name, _ in template["passed"])
    return (f"fn template_{number}(host: &HostView<'_>, passed: &Passed) -> Result<Content> "
            f"{{ template!({json.dumps(template['path'], ensure_ascii=False)}, ..{values}).render(host) }}")


def compile_program(templates, root, workspace, options):
    """Compiles a program with one line for each template. Returns the first error of each template by its number."""
    table = ", ".join(f"({number}, template_{number})" for number in templates)
    lines = [*(function_of(*one) for one in templates.items()), f"const TEMPLATES: &[(usize, Render)] = &[{table}];"]
    (workspace / "templates.rs").write_text("\n".join(lines))
    shutil.copy(HERE / "render.rs", workspace)
    command = ["rustc", "--edition=2024", "--cap-lints=allow", "--error-format=json", "--out-dir", workspace,
               workspace / "render.rs", *options]
    # The repository is the root of the crate. The directory of this script selects the toolchain.
    result = subprocess.run(command, cwd=HERE, env=os.environ | {"CARGO_MANIFEST_DIR": root}, capture_output=True, text=True)
    messages = [json.loads(line) for line in result.stderr.splitlines() if line.startswith("{")]
    errors, numbers = {}, list(templates)
    for message in messages:
        for span in message["spans"]:
            while span["expansion"] and not span["file_name"].endswith("/templates.rs"):
                span = span["expansion"]["span"]
            if span["file_name"] == str(workspace / "templates.rs") and span["line_start"] <= len(numbers):
                errors.setdefault(numbers[span["line_start"] - 1], message["message"])
    if result.returncode and not errors:
        sys.exit(f"cannot compile render.rs:\n{''.join(message['rendered'] for message in messages) or result.stderr}")
    return errors


def with_secrets(value, secrets):
    """Replaces each reference to a secret with its text."""
    if isinstance(value, dict):
        texts = [text for reference, text in secrets if reference == value]
        return texts[0] if texts else {key: with_secrets(item, secrets) for key, item in value.items()}
    return [with_secrets(item, secrets) for item in value] if isinstance(value, list) else value


def run(cases, workspace, options):
    """Adds `actual` or `error` to each case. A template that Ansible cannot render is only compiled."""
    templates = dict(enumerate(cases["templates"]))
    while errors := compile_program(templates, cases["root"], workspace, options):
        for number, error in errors.items():
            templates.pop(number)["error"] = error
    templates = {number: case for number, case in templates.items() if "expected" in case}
    variables = [case for case in cases["variables"] if "expected" in case]
    (workspace / "job.json").write_text(json.dumps(cases | {"templates": templates, "variables": variables}))
    subprocess.run([workspace / "render", workspace], cwd=cases["root"], env=os.environ | cases["secrets"], check=True)
    results = json.loads((workspace / "results.json").read_text())
    for case, result in zip([*templates.values(), *variables], results, strict=True):
        if "Err" in result:
            case["error"] = result["Err"]
            continue
        text, secrets = result["Ok"]
        case["actual"] = text if "path" in case else json.dumps(with_secrets(json.loads(text), secrets))
        case["has_secret"] = bool(secrets)
