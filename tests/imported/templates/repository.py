"""Finds the roles, templates, variable files and group names of a repository."""
import collections
import os
import pathlib
import re

YAML_SUFFIXES = {".yml", ".yaml"}
# The usual names of the files that `include_vars` selects for the system in hosts.py, from general to specific.
SYSTEM_FILES = ["debian", "debian-12", "debian_12", "bookworm", "debian-bookworm", "debian_bookworm"]
INVENTORY_DIRECTORIES = {"hosts", "inventory", "inventories"}
GROUP_USES = [r"""(?<![\w.])groups(?:\[|\.get\()['"](\w+)['"]""", r"(?<![\w./-])groups\.(\w+)\b(?!\()",
              r"""['"](\w+)['"] (?:not )?in (?:group_names|groups\b(?![.\[]))"""]


def list_files(directory):
    """Returns the files below a directory, without hidden ones and without links to other files."""
    files = []
    for parent, directories, names in os.walk(directory):
        directories[:] = [name for name in directories if not name.startswith(".")]
        files += [path for name in names if not (path := pathlib.Path(parent, name)).is_symlink()]
    return sorted(files)


def is_role(path):
    has_main = any(any((path / part).glob("main*")) for part in ("defaults", "vars", "tasks"))
    return not (path / "roles").is_dir() and (has_main or (path / "tasks").is_dir() and (path / "templates").is_dir())


class Repository:
    """A directory of roles. All paths are absolute."""

    def __init__(self, directory):
        self.directory, self.files = directory, list_files(directory)
        # Both tools run in `root`. A role gets its name from its directory, so a single role is used from outside.
        self.root = directory.parent if is_role(directory) else directory
        self.templates = [path for path in self.files if "templates" in path.relative_to(directory).parts[:-1]]
        parents = {parent for path in self.files for parent in path.parents if parent.is_relative_to(directory)}
        self.roles = [path for path in sorted(parents) if is_role(path)]
        self.role_names = self.name_roles()
        places = ["group_vars", "inventor*/group_vars", "inventor*/*/group_vars"]
        found = [path.resolve() for place in places for path in sorted(directory.glob(place))]
        self.variables_directory = found[0].parent if found else self.root

    def relative(self, path):
        return str(path.relative_to(self.root))

    def role_of(self, path):
        return next((parent for parent in path.parents if parent in self.roles), None)

    def name_roles(self):
        """Returns the name that a play uses for each role, such as `kubernetes/node`, or its path if that is ambiguous."""
        names = {role: re.sub(r"^(.*/)?roles/", "", self.relative(role)) for role in self.roles}
        counts = collections.Counter(names.values())
        return {role: name if counts[name] == 1 else self.relative(role) for role, name in names.items()}

    def system_files(self, role):
        files = [path for path in sorted(role.glob("vars/*")) if path.suffix in YAML_SUFFIXES]
        return [path for name in SYSTEM_FILES for path in files if path.stem.lower() == name]

    def task_files(self, role):
        return [path for path in list_files(role / "tasks") if path.suffix in YAML_SUFFIXES]

    def groups(self):
        """Returns the groups that the inventories, `group_vars`, templates and variables name."""
        names = {path.stem for path in self.variables_directory.glob("group_vars/[!.]*")}
        templates = set(self.templates)
        for path in self.files:
            if INVENTORY_DIRECTORIES & set(path.relative_to(self.directory).parts[:1]):
                names.update(re.findall(r"^\[(\w+)(?::children)?\]", path.read_text(errors="replace"), re.MULTILINE))
            if path in templates or path.suffix in YAML_SUFFIXES and {"defaults", "vars", "group_vars"} & set(path.parts):
                text = path.read_text(errors="replace")
                names.update(name for use in GROUP_USES for name in re.findall(use, text))
        return sorted(names - {"all", "ungrouped"})
