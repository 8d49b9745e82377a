"""Runs a playbook with Ansible's own scheduler and variables, in one process, and without a connection or a module."""
import collections
import json
import os
import pathlib
import sys
from types import SimpleNamespace

import ansible_engine
import hosts
from ansible import context
from ansible._internal._task import TaskContext
from ansible.executor.playbook_executor import PlaybookExecutor
from ansible.executor.task_executor import TaskExecutor
from ansible.executor.task_queue_manager import TaskQueueManager
from ansible.executor.task_result import _RawTaskResult
from ansible.inventory.manager import InventoryManager
from ansible.parsing import mod_args
from ansible.parsing.dataloader import DataLoader
from ansible.playbook.role import Role
from ansible.plugins.loader import action_loader, connection_loader, get_plugin_loader_namespace, strategy_loader
from ansible.plugins.strategy import StrategyBase
from ansible.template import Templar
from ansible.utils.context_objects import CLIArgs
from ansible.vars.manager import VariableManager

ACTIVE_MODULES = {"include_role", "include_tasks", "include_vars", "set_fact", "template"}
LOOP_LOOKUPS = {"indexed_items", "nested", "sequence", "subelements", "together"}
# Name of an added first task, which reveals each use of a role, even if the role skips all of its own tasks.
ROLE_MARKER = "start of a role in the comparison"
# The result of every other module: success on an empty host.
EMPTY_RESULT = {"rc": 0, "stdout": "", "stdout_lines": [], "stderr": "", "content": "", "files": [], "stat": {"exists": False}}
NO_CONNECTION = SimpleNamespace(_shell=SimpleNamespace(tmpdir=None))

RESULTS = {"roles": collections.defaultdict(collections.Counter), "templates": [], "failures": [], "no_ops": 0}
# The number of the running use, for each host and object of a role.
USES = {}


def place_of(part):
    return os.path.relpath(part.get_path()) if part.get_path() else ""


def module_of(task):
    return task.action.removeprefix("ansible.builtin.").removeprefix("ansible.legacy.")


class Loader(ansible_engine.Loader):
    """A loader that fails for an encrypted file, as a run without the password does."""

    load_from_file = DataLoader.load_from_file


class Executor(TaskExecutor):
    """An executor that keeps Ansible's loops, and replaces the part that connects to a host."""

    ansible_managed = None

    def _execute_internal(self, templar, variables):
        task, module = self._task, module_of(self._task)
        if not task._resolve_conditional(task.when, variables):
            return {"changed": False, "skipped": True}
        if self._loop_eval_error:
            raise self._loop_eval_error
        if task.name == ROLE_MARKER:
            return self.record_role()
        if module not in ACTIVE_MODULES:
            RESULTS["no_ops"] += 1
            return {"changed": False, "failed": False} | EMPTY_RESULT

        self._calculate_delegate_to(templar, variables)
        templar.available_variables = variables
        task.post_validate(templar=templar)
        arguments = task.args.copy()
        if module == "include_tasks":
            return {"include": arguments.pop("_raw_params"), "include_args": arguments}
        if module == "include_role":
            return {"include_args": arguments}

        result = self.run_action(module, templar, variables)
        variables.update(result.get("ansible_facts", {}))
        return {"changed": False} | result

    def record_role(self):
        counts, role = RESULTS["roles"][self._host.name], self._task._role
        directory = os.path.relpath(role._role_path)
        USES[self._host.name, id(role)] = counts[directory]
        counts[directory] += 1
        # A task that runs would keep Ansible from repeating a shared dependency.
        return {"changed": False, "skipped": True}

    def run_action(self, module, templar, variables):
        action = action_loader.get(f"ansible.builtin.{module}", task=self._task, connection=NO_CONNECTION, loader=self._loader,
                                   play_context=self._play_context, templar=Templar._from_template_engine(templar))
        action._early_needs_tmp_path = action._remove_tmp_path = lambda *_: False

        # The action `template` passes its text to the action `copy`.
        def load_copy(_, task, **__):
            return SimpleNamespace(run=lambda **_: self.record_template(task.args["src"], templar, variables))

        action._shared_loader_obj = SimpleNamespace(action_loader=SimpleNamespace(get=load_copy))
        defaults = {"ansible_managed": self.ansible_managed} if self.ansible_managed else {}
        return action.run(task_vars=defaults | variables)

    def record_template(self, rendered, templar, variables):
        task, role = self._task, self._task._role
        item = templar.template(variables.get(variables.get("ansible_loop_var")))
        RESULTS["templates"].append({
            "host": self._host.name, "owner": os.path.relpath(role._role_path) if role else place_of(task.get_play()),
            "use": USES.get((self._host.name, id(role))), "task": place_of(task), "src": task.args["src"],
            "item": json.loads(json.dumps(item, default=str)), "text": pathlib.Path(rendered).read_bytes().decode(),
        })
        return {}


def run_task(strategy, host, task, variables, play_context):
    """Replaces the fork of a worker. A failed task counts as skipped, because it may need the result of a module."""
    own = task.copy(exclude_parent=True, exclude_tasks=True)
    own._parent = task._parent
    own.loop_control = task.loop_control.copy()
    no_queue = SimpleNamespace(send_callback=lambda *_: None)
    with TaskContext(own):
        result = Executor(host, own, dict(variables), play_context, strategy._loader, get_plugin_loader_namespace(), no_queue,
                          strategy._variable_manager).run()

    if result.get("failed"):
        if module_of(task) in ACTIVE_MODULES or task.name == ROLE_MARKER:
            failed = next((item for item in result.get("results", []) if item.get("failed")), result)
            RESULTS["failures"].append(f"{place_of(task)}: {module_of(task)}: {failed.get('msg')}")
        result = {"changed": False, "skipped": True}

    strategy._queued_task_cache[host.name, task._uuid] = {
        "host": host, "task": task, "task_vars": variables, "play_context": play_context}
    sent = _RawTaskResult(host=host, task=own, return_data=result, task_fields=own.dump_attrs()).as_wire_task_result()
    strategy._results.append(strategy._convert_wire_task_result_to_raw(sent))
    strategy._pending_results += 1


def replace_execution():
    load_part, run_meta, load_strategy = Role._load_role_yaml, StrategyBase._execute_meta, strategy_loader.get

    def load_with_marker(role, part, **named):
        data = load_part(role, part, **named)
        return [{"name": ROLE_MARKER, "debug": {}}, *(data or [])] if part == "tasks" else data

    def run_local_meta(strategy, task, *rest, **named):
        return [] if task._get_meta() == "reset_connection" else run_meta(strategy, task, *rest, **named)

    Role._load_role_yaml = load_with_marker
    StrategyBase._queue_task, StrategyBase._execute_meta = run_task, run_local_meta
    TaskQueueManager.load_callbacks = TaskQueueManager.send_callback = lambda *_, **__: None
    connection_loader.get = connection_loader.get_with_context = lambda *_, **__: sys.exit("Ansible needs a connection")
    strategy_loader.get = lambda _, *rest: load_strategy("linear", *rest)
    # A module does not run, so it may be missing.
    mod_args._get_action_context = lambda name, _: SimpleNamespace(resolved=True, redirect_list=[name], resolved_fqcn=name)
    ansible_engine.HARMLESS_LOOKUPS |= LOOP_LOOKUPS


def collect(project, ansible_managed):
    """Returns the hosts with their facts, the number of uses of their roles, and the text of each `template` task."""
    replace_execution()
    ansible_engine.order_sets()
    ansible_engine.speed_up()
    os.chdir(project.root)
    context.CLIARGS = CLIArgs({"extra_vars": project.extra_vars, "tags": ["all"], "forks": 1, "check": False, "diff": False,
                               "syntax": False, "start_at_task": None})
    Loader.directory, Executor.ansible_managed = project.root, ansible_managed

    loader = Loader()
    inventory = InventoryManager(loader, [str(project.root / project.inventory)])
    variables = VariableManager(loader, inventory, version_info={"full": "2.19.15", "major": 2, "minor": 19})
    addresses = {f"node{number}": f"192.0.2.{10 + number}" for number in range(1, len(inventory.hosts) + 1)}
    facts = {}
    for name, node in zip(inventory.hosts, addresses):
        variables.set_host_facts(name, hosts.gathered_facts(node, addresses))
        facts[name] = hosts.saved_facts(node, addresses)

    if status := PlaybookExecutor([str(project.root / project.playbook)], inventory, variables, loader, {}).run():
        sys.exit(f"Ansible ends the playbook with status {status}")
    return RESULTS | {"facts": facts}
