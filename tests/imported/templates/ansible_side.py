"""Writes the inventory and the data files for a repository, and gets Ansible's values and texts from a real play."""
import collections.abc
import json
import re

import jinja2
from ansible._internal._templating._template_vars import generate_ansible_template_vars
from ansible.inventory.manager import InventoryManager
from ansible.playbook.play import Play
from ansible.playbook.task import Task
from ansible.template import Templar
from ansible.vars.hostvars import HostVars
from ansible.vars.manager import VariableManager
from ansible.vars.plugins import get_vars_from_path

import hosts
import passwords
from ansible_engine import EVENTS, Loader, Variables, load_only_variables_of_roles, order_sets, render, speed_up
from ansible_tasks import find_task, task_values, template_tasks

GUESSES = ["text", ["text"], {"name": "text", "key": "text", "value": {"name": "text"}}, 1]
MAX_GUESSED_NAMES = 30

load_only_variables_of_roles()
order_sets()
speed_up()


class Site:
    """A play that has all roles of a repository on all hosts, after facts have been gathered."""

    def __init__(self, repository, inventory_file):
        self.repository, self.loader = repository, Loader()
        self.loader.directory = repository.directory
        self.loader.set_basedir(str(repository.variables_directory))
        inventory = InventoryManager(self.loader, [str(inventory_file)])
        self.manager, self.host = VariableManager(self.loader, inventory), inventory.get_host(hosts.SUBJECT)
        self.manager.safe_basedir = True
        HostVars(inventory, self.manager, self.loader)
        for name in hosts.HOSTS:
            self.manager.set_host_facts(name, hosts.gathered_facts(name))
        play = {"hosts": "all", "roles": [str(role) for role in repository.roles]}
        self.play = Play.load(play, self.manager, self.loader)
        self.roles, self.views = dict(zip(repository.roles, self.play.roles, strict=True)), {}
        for role in repository.roles:
            for path in repository.system_files(role):
                self.include(self.read(path))

    def read(self, path):
        return self.loader.load_from_file(str(path), trusted_as_template=True) or {}

    def include(self, variables):
        """Has the effect of `include_vars` on all hosts."""
        self.views.clear()
        for host in hosts.HOSTS:
            for name, value in variables.items():
                self.manager.set_host_variable(host, name, value)

    def names_of(self, role):
        """Returns the names in the files of a role, or in `group_vars` for `None`."""
        if role:
            files = [self.roles[role].get_default_vars(), self.roles[role].get_vars(include_params=False)]
            files += map(self.read, self.repository.system_files(role))
        else:
            files = [get_vars_from_path(self.loader, self.loader.get_basedir(), self.host.get_groups(), "task")]
        return list(dict.fromkeys("".join(name) for file in files for name in file))

    def variables(self, role):
        """Returns the unevaluated variables of a task in a role, or in the play itself for `None`."""
        if role not in self.views:
            task = Task(role=self.roles[role]) if role else None
            variables = self.manager.get_vars(self.play, self.host, task)
            variables["ansible_search_path"] = [str(role)] * bool(role) + [str(self.repository.root)]
            if role:
                # The play above has paths, where a user's play has names.
                variables["role_name"] = variables["ansible_role_name"] = self.repository.role_names[role]
            self.views[role] = Variables(variables)
        return self.views[role]


class Refused(Exception):
    """The result depends on a lookup that the comparison does not allow."""


def checked(function, *arguments):
    """Calls Ansible. Also fails if an expression has ignored the refusal of a lookup."""
    EVENTS.clear()
    result = function(*arguments)
    if "refused" in EVENTS:
        raise Refused
    return result


def to_json(value):
    """Converts the types that JSON lacks."""
    if isinstance(value, collections.abc.Mapping):
        return dict(value)
    return value.isoformat() if hasattr(value, "isoformat") else list(value)


def find_passwords(site):
    """Returns the variables that contain passwords, and replacements for those that Ansible would generate.

    A variable that differs between roles is left out, because one included file overrides it for all of them.
    """
    values = collections.defaultdict(list)
    for role in [None, *site.roles]:
        for name in site.names_of(role):
            values[name].append(site.variables(role)[name])
    values = {name: first for name, (first, *others) in values.items() if all(other == first for other in others)}
    written = {name: value for name, value in values.items() if passwords.has_password(name, value)}
    return written, {name: f"s3cret-{name}" for name, value in values.items() if passwords.is_generated(name, value)}


def evaluate_variables(site, role, skipped):
    """Yields Ansible's value of each variable in the files of a role, as JSON."""
    variables = site.variables(role)
    templar = Templar(site.loader, variables)
    for name in (name for name in site.names_of(role) if name not in skipped):
        case = {"role": site.repository.role_names.get(role), "name": name}
        try:
            value = json.dumps(checked(templar.template, variables[name]), default=to_json)
        except Exception:
            yield case
        else:
            has_expression = passwords.has_expression(str(variables[name]))
            yield case | {"expected": value, "has_expression": has_expression, "has_set": "set" in EVENTS}


def is_template(path):
    try:
        text = path.read_text()
        header = text.split("\n")[0] if text.startswith("#jinja2:") else ""
        delimiters = dict(re.findall(r"(\w+_string) *: *['\"](.*?)['\"]", header))
        jinja2.Environment(extensions=["jinja2.ext.do", "jinja2.ext.loopcontrols"], **delimiters).parse(text)
    except (jinja2.TemplateSyntaxError, UnicodeDecodeError):
        return False
    return True


class TemplateCase:
    """A template with the values that its task passes."""

    def __init__(self, site, path, tasks, prefix):
        self.site, self.path, self.role = site, path, site.repository.role_of(path)
        self.values, self.helpers = task_values(*find_task(tasks, path, site.variables(self.role)), prefix)
        self.guesses = {}

    def variables(self):
        """Evaluates the passed values in order, as render.rs does. Drops those that Ansible cannot evaluate."""
        variables = Variables(self.site.variables(self.role) | self.helpers | self.guesses)
        for name, value in list(self.values.items()):
            try:
                variables[name] = checked(Templar(self.site.loader, variables).template, value)
            except Exception:
                self.values = {key: item for key, item in self.values.items() if key != name}
        return variables

    def render(self):
        variables = self.variables()
        variables.update(generate_ansible_template_vars(self.path.name, str(self.path), "/out", "ansible_managed" not in variables))
        places = [*variables["ansible_search_path"], str(self.path.parent)]
        search_path = [directory for place in places for directory in (f"{place}/templates", place)]
        return checked(render, self.path.read_bytes().decode(), variables, search_path, self.site.loader)

    def render_with_guesses(self):
        """Gives undefined names a value, because a playbook would set them. Returns None if Ansible still fails."""
        while True:
            try:
                return self.render()
            except Exception as error:
                name = next(iter(re.findall(r"'([A-Za-z_]\w*)' is undefined", str(error))), None)
            # A guess for a fact would hide that mesos-iac lacks the fact.
            is_new = name and not name.startswith("ansible_") and name not in self.site.variables(self.role) | self.guesses
            if is_new and len(self.guesses) < MAX_GUESSED_NAMES:
                self.guesses[name] = GUESSES[0]
                continue
            last = next(reversed(self.guesses), None)
            if "refused" in EVENTS or last is None or self.guesses[last] == GUESSES[-1]:
                return None
            self.guesses[last] = GUESSES[GUESSES.index(self.guesses[last]) + 1]

    def drop_unused_values(self, expected):
        """Keeps only the values that change the text. A user would not pass the others."""
        for name in reversed(list(self.values)):
            before, self.values = self.values, {key: value for key, value in self.values.items() if key != name}
            try:
                is_unused = self.render() == expected
            except Exception:
                is_unused = False
            if not is_unused:
                self.values = before


def render_templates(site, secrets, data):
    """Yields Ansible's text of each template. Adds the values that it is passed to the variables in `data`."""
    repository = site.repository
    tasks = {role: template_tasks(site.loader, repository.task_files(role)) for role in repository.roles}
    for number, path in enumerate(filter(is_template, repository.templates)):
        prefix = f"template{number}_"
        template = TemplateCase(site, path, tasks.get(repository.role_of(path), []), prefix)
        case = {"path": repository.relative(path), "role": repository.role_names.get(template.role), "passed": []}
        if (expected := template.render_with_guesses()) is not None:
            case |= {"expected": expected, "guessed": len(template.guesses), "has_set": "set" in EVENTS}
            template.drop_unused_values(expected)
            passed = template.guesses | template.values
            case["passed"] = [[name, f"{prefix}value_{name}"] for name in passed]
            data |= {variable: secrets.hide(name, passed[name]) for name, variable in case["passed"]}
            data |= secrets.hide("", template.helpers if template.values else {})
        yield case


def collect(repository, workspace):
    """Writes the files that render.rs reads into `workspace`. Returns the cases with Ansible's results."""
    (workspace / "inventory.ini").write_text(hosts.inventory(repository.groups()))
    (workspace / "facts.json").write_text(hosts.facts_file())
    site, secrets, data = Site(repository, workspace / "inventory.ini"), passwords.Secrets(), {}
    written, generated = find_passwords(site)
    site.include(written | generated)
    variables = [case for role in [None, *site.roles] for case in evaluate_variables(site, role, generated)]
    templates = list(render_templates(site, secrets, data))
    passwords.write_variables(workspace / "passwords.yml", secrets.hide("", written | generated))
    passwords.write_variables(workspace / "tasks.yml", data)
    return {
        "root": str(repository.root), "host": hosts.SUBJECT, "variables_directory": repository.relative(repository.variables_directory),
        "roles": [repository.relative(role) for role in repository.roles],
        "included_files": [repository.relative(path) for role in repository.roles for path in repository.system_files(role)],
        "templates": templates, "variables": variables, "secrets": secrets.environment, "generated_passwords": len(generated),
        "unparsable": len(repository.templates) - len(templates),
    }
