"""Finds the variables and the loop of the task that renders a template."""
import re

from ansible.template import trust_as_template

MODULES = ["template", "ansible.builtin.template", "ansible.legacy.template"]
# The filters that turn the argument of each kind of loop into its items.
LOOPS = {"loop": "list", "with_list": "list", "with_items": "flatten(levels=1)", "with_dict": "dict2items",
         "with_flattened": "flatten", "with_community.general.flattened": "flatten"}


def tasks_in(value, inherited):
    """Yields each task with its variables and those of its blocks."""
    for task in value if isinstance(value, list) else []:
        if isinstance(task, dict):
            variables = inherited | (task["vars"] if isinstance(task.get("vars"), dict) else {})
            yield task, variables
            for part in ("block", "rescue", "always"):
                yield from tasks_in(task.get(part), variables)


def template_tasks(loader, files):
    """Returns the source, the task and the variables of each task of the module `template`."""
    found = []
    for path in files:
        try:
            content = loader.load_from_file(str(path), trusted_as_template=True)
        except Exception:
            continue
        for task, variables in tasks_in(content, {}):
            for arguments in (task[module] for module in MODULES if module in task):
                found.append((str(arguments.get("src") if isinstance(arguments, dict) else arguments), task, variables))
    return found


def find_task(tasks, template, known):
    """Returns the task whose source names a template: directly, through a variable, or with a computed part."""
    names = ["/".join(template.parts[start:]) for start in range(-min(6, len(template.parts)), 0)]
    for name in names:
        for source, *task in tasks:
            texts = [source, *(known[word] for word in re.findall(r"\w+", source) if isinstance(known.get(word), str))]
            if any(re.search(rf"(?<![\w.-]){re.escape(name)}(?![\w.-])", text) for text in texts):
                return task
    for source, *task in tasks:
        pattern = re.sub(r"{{.*?}}", "*", source)
        if pattern.strip("*/") not in ("", ".j2") and template.match(pattern):
            return task
    return {}, {}


def task_values(task, variables, prefix):
    """Returns the unevaluated values that a task adds, in order, and the variables that these need.

    The names of the latter start with `prefix`.
    """
    for keyword in (keyword for keyword in LOOPS if keyword in task):
        name = (task.get("loop_control") or {}).get("loop_var", "item")
        first = trust_as_template(f"{{{{ {prefix}loop | {LOOPS[keyword]} | select | first }}}}")
        # The loop may need variables of the task, and the other variables may need the item.
        before = {key: value for key, value in variables.items() if key in str(task[keyword])}
        return before | {name: first} | variables, {f"{prefix}loop": task[keyword]}
    return variables, {}
