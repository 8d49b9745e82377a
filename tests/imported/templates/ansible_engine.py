"""Loads ansible-core, and holds every change to it: for safety, for a repeatable order of sets, and for speed."""
import collections
import copy
import functools
import os
import warnings

import ansible.playbook.role
from ansible._internal._templating import _jinja_bits
from ansible._internal._templating._engine import TemplateEngine
from ansible._internal._templating._lazy_containers import _AnsibleLazyTemplateMixin, _LazyValue
from ansible.parsing.dataloader import DataLoader
from ansible.parsing.vault import is_encrypted
from ansible.plugins.loader import filter_loader, init_plugin_loader, lookup_loader
from ansible.template import Templar, trust_as_template
from ansible.utils.display import Display

# Other lookups would run commands, write files or use the network on behalf of a foreign repository.
HARMLESS_LOOKUPS = {"dict", "flattened", "items", "list", "vars"}
FILE_LOOKUPS = {"file", "first_found", "template"}
SET_FILTERS = {"difference", "intersect", "symmetric_difference", "union"}

# Events since the caller has cleared this set: "refused" for a lookup, and "set" for a result in an arbitrary order.
EVENTS = set()


class Loader(DataLoader):
    """A loader whose lookups find only files below `directory`."""

    directory = None

    def path_dwim_relative_stack(self, paths, dirname, source, is_role=False):
        if source.startswith(("/", "~")):
            self.require_inside(os.path.expanduser(source))
        return self.require_inside(super().path_dwim_relative_stack(paths, dirname, source, is_role))

    def require_inside(self, path):
        if not os.path.realpath(path).startswith(f"{self.directory}/"):
            EVENTS.add("refused")
            raise PermissionError(f"{path} is outside the repository")
        return path

    def load_from_file(self, file_name, *rest, **named):
        with open(file_name, "rb") as file:
            return None if is_encrypted(file.read(64)) else super().load_from_file(file_name, *rest, **named)


def restrict_lookups():
    load = lookup_loader.get

    def get(name, *rest, loader=None, **named):
        if name.split(".")[-1] not in HARMLESS_LOOKUPS | (FILE_LOOKUPS if isinstance(loader, Loader) else set()):
            EVENTS.add("refused")
            return None
        return load(name, *rest, loader=loader, **named)

    lookup_loader.get = get


def ignore_plugins():
    """Keeps Ansible from running the plugins of a role or a playbook."""
    ansible.playbook.add_all_plugin_dirs = ansible.playbook.role.add_all_plugin_dirs = lambda _: None


def load_only_variables_of_roles():
    """Keeps Ansible from needing the dependencies and modules of a role."""
    role, load = ansible.playbook.role.Role, ansible.playbook.role.Role._load_role_yaml
    role._load_role_yaml = lambda self, part, **named: load(self, part, **named) if part in ("defaults", "vars") else None


def order_sets():
    """Sorts the result of a set filter by the order of its input, if Python's random hash of a text decides the order."""
    load = filter_loader.get

    def ordered(function):
        @functools.wraps(function)
        def call(environment, first, second):
            result = function(environment, first, second)
            items = [*first, *second]
            if len(result) > 1 and any(isinstance(item, str) for item in items):
                EVENTS.add("set")
                return sorted(result, key=items.index)
            return result

        return call

    def get(name, *rest, **named):
        plugin = load(name, *rest, **named)
        if plugin and name.split(".")[-1] in SET_FILTERS:
            plugin = copy.copy(plugin)
            plugin._function = ordered(plugin._function)
        return plugin

    filter_loader.get = get


class Variables(dict):
    """All variables of a host, which `speed_up` passes to templates as a `VariableView`."""

    def __deepcopy__(self, _):
        # The lookup `template` calls this. Templates only get copies of the values anyway.
        return Variables(self)


class VariableView(collections.UserDict):
    """The variables of one evaluation. Ansible would copy all of them, and this view copies those that are read."""

    def __init__(self, variables):
        self.data, self.read = variables, _AnsibleLazyTemplateMixin._try_create({})

    def __getitem__(self, name):
        if name not in self.read:
            dict.__setitem__(self.read, name, _LazyValue(self.data[name]))
        return self.read[name]


def speed_up():
    """Avoids a copy of all variables and a compilation for each expression. No value is cached."""
    flatten, compile_source, codes = _jinja_bits._flatten_and_lazify_vars, _jinja_bits.AnsibleEnvironment.compile, {}

    def view(variables):
        if isinstance(variables, Variables):
            return [VariableView(variables)]
        return [variables] if isinstance(variables, VariableView) else flatten(variables)

    def compile_once(self, source, *rest, **named):
        if not isinstance(source, str):
            return compile_source(self, source, *rest, **named)
        context = _jinja_bits._TemplateCompileContext.current(optional=True)
        key = (source, rest, *named.items(), self.lexer, context and context.escape_backslashes)
        if key not in codes:
            codes[key] = compile_source(self, source, *rest, **named)
        return codes[key]

    _jinja_bits._flatten_and_lazify_vars, _jinja_bits.AnsibleEnvironment.compile = view, compile_once
    # The filters of `ansible.utils` copy their arguments, and a list refers to its engine with all variables and files.
    TemplateEngine.__deepcopy__ = lambda self, _: self


def render(text, variables, search_path=(), loader=None):
    """Renders with the arguments that the module `template` uses."""
    templar = Templar(loader or DataLoader(), variables).copy_with_new_env(searchpath=[str(path) for path in search_path])
    result = templar.template(trust_as_template(text), escape_backslashes=False)
    return "" if result is None else str(result)


warnings.simplefilter("ignore")
Display().deprecated = Display().warning = Display().error_as_warning = lambda *_, **__: None
init_plugin_loader()
restrict_lookups()
ignore_plugins()
