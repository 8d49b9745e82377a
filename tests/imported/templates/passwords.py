"""Finds passwords by their names, and writes values for mesos-iac with a `Secret` in the place of each."""
import collections.abc
import re

import yaml
from ansible.template import is_trusted_as_template

NAME = re.compile(r"(^|_)(\w*password|passwd|passphrase|(?<!proxy_)(?<!gi_)pass|token|api_?key)$", re.IGNORECASE)
SWITCHES = {"yes", "no", "true", "false", "on", "off"}
GENERATOR = re.compile(r"""lookup\(\s*['"](ansible\.builtin\.)?password['"]""")


def has_expression(text):
    return any(start in text for start in ("{{", "{%", "{#"))


def is_password(name, value):
    """Returns whether the name is that of a password or a token, and the value is plain text."""
    is_plain = isinstance(value, str) and value.strip() == value != "" and not has_expression(value)
    return is_plain and value.lower() not in SWITCHES and bool(NAME.search(str(name)))


def has_password(name, value):
    if isinstance(value, collections.abc.Mapping):
        return any(has_password(key, item) for key, item in value.items())
    return any(has_password("", item) for item in value) if isinstance(value, list) else is_password(name, value)


def is_generated(name, value):
    """Returns whether Ansible would generate this password, and store it in a file."""
    return bool(NAME.search(name) and isinstance(value, str) and GENERATOR.search(value))


class Unsafe(str):
    """A text that looks like an expression, but is none."""


yaml.SafeDumper.add_representer(Unsafe, lambda dumper, text: dumper.represent_scalar("!unsafe", str(text), style='"'))


class Secrets:
    """The passwords that have been replaced, by the names of their environment variables."""

    def __init__(self):
        self.environment = {}

    def hide(self, name, value):
        """Returns plain data that refers to a secret for each password. Expressions stay as they are."""
        if isinstance(value, collections.abc.Mapping):
            return {self.hide("", key): self.hide(key, item) for key, item in value.items()}
        if isinstance(value, list):
            return [self.hide("", item) for item in value]
        if is_password(name, value):
            variable = f"COMPARISON_SECRET_{len(self.environment)}"
            self.environment[variable] = "".join(value)
            return {"mesos_iac.secret": {"environment": variable}}
        if isinstance(value, str):
            return Unsafe(value) if has_expression(value) and not is_trusted_as_template(value) else "".join(value)
        # Ansible's values are subclasses that know their origin.
        return next((kind(value) for kind in (bool, int, float) if isinstance(value, kind)), value and str(value))


def write_variables(path, variables):
    path.write_text(yaml.safe_dump(variables, sort_keys=False, allow_unicode=True, width=2**20))
