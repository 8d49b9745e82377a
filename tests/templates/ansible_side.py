"""Renders templates with ansible-core, and collects their variables from the roles. `compare.py` imports this."""
import collections.abc
import re
import warnings

import jinja2
import jinja2.meta
from ansible.parsing.dataloader import DataLoader
from ansible.plugins.loader import init_plugin_loader, lookup_loader
from ansible.template import Templar, trust_as_template
from ansible.utils.display import Display

# Other lookups would run commands, write files or use the network on behalf of a foreign repository.
HARMLESS_LOOKUPS = {"dict", "flattened", "items", "list", "vars"}
UNDEFINED = object()

ADDRESS = {"address": "192.0.2.7", "interface": "eth0", "gateway": "192.0.2.1", "netmask": "255.255.255.0",
           "network": "192.0.2.0", "prefix": "24", "macaddress": "02:00:00:00:00:07"}
FACTS = {
    "hostname": "web1", "fqdn": "web1.example.org", "domain": "example.org", "architecture": "x86_64",
    "distribution": "Debian", "distribution_release": "bookworm", "distribution_version": "12.5",
    "distribution_major_version": "12", "os_family": "Debian", "system": "Linux", "kernel": "6.1.0-18-amd64",
    "pkg_mgr": "apt", "service_mgr": "systemd", "memtotal_mb": 7940, "processor_vcpus": 4, "processor_cores": 2,
    "processor_count": 1, "virtualization_role": "guest", "virtualization_type": "kvm", "local": {}, "mounts": [],
    "interfaces": ["lo", "eth0"], "default_ipv4": ADDRESS, "default_ipv6": {}, "eth0": {"ipv4": ADDRESS},
    "all_ipv4_addresses": ["192.0.2.7"], "all_ipv6_addresses": [], "selinux": {"status": "disabled"},
    "python": {"executable": "/usr/bin/python3", "version": {"major": 3}}, "python_version": "3.11.2",
}
HOST = {"inventory_hostname": "web1", "inventory_hostname_short": "web1", "ansible_facts": FACTS,
        **{f"ansible_{name}": value for name, value in FACTS.items()}}
INVENTORY = {**HOST, "hostvars": {"web1": HOST}, "groups": {"all": ["web1"]}, "group_names": [], "play_hosts": ["web1"],
             "ansible_managed": "Ansible managed"}

warnings.simplefilter("ignore")
Display().deprecated = Display().warning = Display().error_as_warning = lambda *_, **__: None
init_plugin_loader()
LOADER = DataLoader()
load_lookup = lookup_loader.get
lookup_loader.get = lambda name, *rest, **named: (
    load_lookup(name, *rest, **named) if name.split(".")[-1] in HARMLESS_LOOKUPS else None)


def render(text, variables, search_path=()):
    """Renders with the arguments that the module `template` uses."""
    templar = Templar(LOADER, variables).copy_with_new_env(searchpath=[str(path) for path in search_path])
    result = templar.template(trust_as_template(text), escape_backslashes=False)
    return "" if result is None else str(result)


def search_path_of(template):
    role = next((parent.parent for parent in template.parents if parent.name == "templates"), template.parent)
    return [role / "templates", role, template.parent / "templates", template.parent]


def names_in(template, search_path, seen):
    """Returns all names in a template and in its includes. Raises an error if Jinja cannot parse it."""
    text = template.read_text()
    delimiters = dict(re.findall(r"(\w+_string) *: *['\"](.*?)['\"]", text.split("\n")[0])) if text[:8] == "#jinja2:" else {}
    tree = jinja2.Environment(extensions=["jinja2.ext.do", "jinja2.ext.loopcontrols"], **delimiters).parse(text)
    names = {node.name for node in tree.find_all(jinja2.nodes.Name) if node.ctx == "load"}
    for name in set(jinja2.meta.find_referenced_templates(tree)) - seen - {None}:
        seen.add(name)
        for path in [directory / name for directory in search_path if (directory / name).is_file()][:1]:
            names |= names_in(path, search_path, seen)
    return names


def load_files(directories):
    for path in sorted(path for directory in directories for path in directory.rglob("*.y*ml")):
        try:
            yield LOADER.load_from_file(str(path), trusted_as_template=True)
        except Exception:
            continue


def variables_in(directories):
    return {name: value for file in load_files(directories) if isinstance(file, dict) for name, value in file.items()}


def evaluate(templar, value):
    """Returns plain data. Leaves out the parts that Ansible cannot evaluate."""
    if isinstance(value, str):
        try:
            value = templar.template(value)
        except Exception:
            return UNDEFINED
        if isinstance(value, str):
            return "".join(value)
    if isinstance(value, collections.abc.Mapping):
        return {str(key): item for key in value if (item := evaluate(templar, value[key])) is not UNDEFINED}
    if isinstance(value, (list, tuple)):
        return [item for part in value if (item := evaluate(templar, part)) is not UNDEFINED]
    return value if value is None or isinstance(value, (bool, int, float)) else str(value)


def tasks_in(value):
    if isinstance(value, list):
        for item in value:
            yield from tasks_in(item)
    elif isinstance(value, dict):
        yield value
        yield from tasks_in(value.get("block"))


def task_variables(tasks, template, known):
    """Returns the variables and the first loop item of the task that renders a template."""
    for task in tasks:
        if template.name not in str(task.get("template") or task.get("ansible.builtin.template")):
            continue
        variables = dict(task.get("vars") or {})
        loop = next((task[key] for key in task if key == "loop" or key.startswith("with_")), [])
        items = evaluate(Templar(LOADER, known | variables), loop)
        if isinstance(items, dict):
            items = [{"key": key, "value": value} for key, value in items.items()]
        while isinstance(items, list) and items:
            items = next((item for item in items if item), [])
        if items and items is not UNDEFINED:
            variables[(task.get("loop_control") or {}).get("loop_var", "item")] = items
        return variables
    return {}


def render_with_guesses(template, names, variables):
    """Gives undefined variables a value, because a playbook would set them. Returns None if Ansible still fails."""
    for guess in ("text", ["text"], {"name": "text", "key": "text", "value": {"name": "text"}}, 1):
        tried = dict(variables)
        while True:
            try:
                output = render(template.read_bytes().decode(), tried, search_path_of(template))
            except Exception as error:
                undefined = re.search(r"'(\w+)' is undefined", str(error))
                if not undefined or undefined[1] in tried or undefined[1] not in names:
                    break
                tried[undefined[1]] = guess
            else:
                variables.update(tried)
                return output
        if tried == variables:
            break
    return None


def collect(directory):
    """Yields the path, the names, the variables and Ansible's output of each template below `directory`."""
    files = {path.resolve() for path in directory.rglob("*") if path.is_file()}
    templates = sorted(path for path in files if "templates" in path.relative_to(directory).parts[:-1])
    shared = variables_in({path.resolve() for path in directory.rglob("defaults")}) | INVENTORY
    roles = {}
    for template in templates:
        role = search_path_of(template)[1]
        if role not in roles:
            tasks = [task for file in load_files([role / "tasks"]) for task in tasks_in(file)]
            roles[role] = shared | variables_in([role / "defaults"]) | variables_in([role / "vars"]), tasks
        try:
            names = names_in(template, search_path_of(template), set())
        except (jinja2.TemplateSyntaxError, UnicodeDecodeError):
            continue
        known, tasks = roles[role]
        known = known | task_variables(tasks, template, known)
        templar = Templar(LOADER, known)
        values = {name: evaluate(templar, known[name]) for name in sorted(names & known.keys())}
        variables = {name: value for name, value in values.items() if value is not UNDEFINED}
        yield template, names, variables, render_with_guesses(template, names, variables)
