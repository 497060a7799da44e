"""Makes one function of the observing code raise, in every process of a run that has this folder in PYTHONPATH.

PLANTED names it as MODULE:FUNCTION:LINE. Without a name nothing raises, and all functions are logged instead. Each
process appends the name of a planted or logged function to the file PLANTED_CALLS when it first calls it.
"""

import ast
import builtins
import os
import sys
from importlib.machinery import PathFinder, SourceFileLoader

PACKAGES = (
    "swarmproof.load.script.",
    "swarmproof.load.locust_adapter.http_clients.raised_blocks",
    "swarmproof.load.locust_adapter.task_counts",
    "swarmproof.load.locust_adapter.task_lists",
    "swarmproof.load.process.measuring.",
    "swarmproof.load.process.output.",
    "swarmproof.client.recording.",
    "swarmproof.core.script_objects",
    "swarmproof.records.measurements.latency.recorded_counts",
    "swarmproof.records.measurements.sender",
    "swarmproof.records.measurements.task_times",
    "swarmproof.records.service.",
    "swarmproof.load.tracking.",
)
#: These record nothing. They evaluate the script's values, so their exceptions are the script's, and fail its request.
FOR_THE_SCRIPT = {f"swarmproof.client.recording.{name}" for name in ("check_answers", "expectations", "failures")}
#: The guards themselves, and the record of an attempt, which the script's ledger blocks read.
NOT_OBSERVING = {"swarmproof.load.tracking.internal_errors", "swarmproof.load.tracking.call_outcomes"}
#: These share a package with the observing code, but not all their functions run within a guard.
UNGUARDED = {
    "swarmproof.client.recording.start_requests",
    *(f"swarmproof.load.tracking.{name}" for name in ("hidden_failures", "recorder", "request_watches")),
    *(f"swarmproof.load.process.measuring.{name}" for name in ("available_memory", "memory_forecast", "progress")),
    "swarmproof.load.process.output.metrics_options",
}
LEFT_OUT = FOR_THE_SCRIPT | NOT_OBSERVING | UNGUARDED
#: This one calls the script's task, so no guard may enclose it.
AROUND_THE_SCRIPT = "execute_task"
#: These record nothing either. The script's early import calls them, and may fail: Locust then repeats that check.
FOR_LIMIT_NAMES = ("limitable_tasks", "whole_tasks")
PLANTED = os.environ.get("PLANTED", "")
called = set()


def enter(name):
    if name not in called:
        called.add(name)
        descriptor = os.open(os.environ["PLANTED_CALLS"], os.O_WRONLY | os.O_APPEND | os.O_CREAT)
        os.write(descriptor, f"{name}\n".encode())
        os.close(descriptor)
    return name == PLANTED


def first_block(function):
    """Return the function's body, or that of a guard with which it begins, since nothing can fail before that."""
    first = function.body[-1] if len(function.body) == 1 else function.body[ast.get_docstring(function) is not None]
    is_guard = isinstance(first, ast.Try) and any("internal_errors." in ast.unparse(one) for one in first.handlers)
    return first.body if is_guard else function.body


class Loader(SourceFileLoader):
    def get_code(self, fullname):
        tree = ast.parse(self.get_source(fullname))
        for node in ast.walk(tree):
            left_out = FOR_LIMIT_NAMES if fullname.endswith(".task_lists") else (AROUND_THE_SCRIPT,)
            is_ours = isinstance(node, ast.FunctionDef) and node.name not in left_out
            if is_ours and PLANTED in ("", name := f"{fullname}:{node.name}:{node.lineno}"):
                statement = ast.parse(f"if planted_enter({name!r}): raise AttributeError('planted')").body[0]
                first_block(node).insert(0, ast.increment_lineno(statement, node.lineno - 1))
        return compile(tree, self.path, "exec")


class Finder:
    @staticmethod
    def find_spec(name, path=None, _target=None):
        is_wanted = name == PLANTED.partition(":")[0] if PLANTED else name.startswith(PACKAGES)
        if is_wanted and name not in LEFT_OUT and (spec := PathFinder.find_spec(name, path)):
            spec.loader = Loader(name, spec.origin)
            return spec
        return None


builtins.planted_enter = enter
sys.meta_path.insert(0, Finder)
