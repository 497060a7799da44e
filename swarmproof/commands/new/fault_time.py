"""When a generated plan injects its fault. The locustfile is read, not run."""

import ast
from contextlib import suppress
from pathlib import Path
from typing import Any, Final, NamedTuple

from swarmproof.commands.new.run_time import is_call_of, nodes_of
from swarmproof.judge.outages.deadline import RECOVERY_BOUND_S
from swarmproof.records.loads.fault_delays import last_to_start
from swarmproof.records.loads.load import LoadError
from swarmproof.records.loads.profile import LoadProfile
from swarmproof.records.loads.resolution import DeclaredClass, LoadOptions, resolve
from swarmproof.records.loads.wording import describe_start

_USUAL_S: Final = 10.0
#: The `restart_after` of the generated plans.
_DOWN_S: Final = 2.0
#: A class gets this long for its first writes. If it needs longer, the run delays the fault.
_WRITING_S: Final = 1.0


class FaultTime(NamedTuple):
    #: The key `at` of the fault.
    line: str = f'at = "{_USUAL_S:g}s"'
    warning: str = ""


def fault_time(locustfile: Path) -> FaultTime:
    """Put the fault after the start of the last class, if the script has a ledger which that class may fill."""
    nodes = nodes_of(locustfile)
    profile = _profile_in(nodes).at_earliest()
    late = last_to_start(profile)
    at_s = late.start_s + _WRITING_S
    if at_s <= _USUAL_S or not any(is_call_of(node, "Ledger", "Resource") for node in nodes):
        return FaultTime()
    if profile.length_s is None or at_s + _DOWN_S + RECOVERY_BOUND_S <= profile.length_s:
        return FaultTime(f'at = "{at_s:g}s"  # after {late.name} has started, so that its writes are at risk')
    warning = (
        f"{late.name} starts {describe_start(late)}, too late for a fault and its recovery to follow; "
        "if it makes the first writes to a ledger, start it earlier or make the load longer"
    )
    return FaultTime(f"# Check: {warning}.\n{FaultTime().line}", warning)


def _profile_in(nodes: list[ast.AST]) -> LoadProfile:
    """Return an empty profile if the loads are invalid."""
    constants = {
        ast.unparse(line.targets[0]): line.value
        for module in nodes[:1]
        for line in ast.iter_child_nodes(module)
        if isinstance(line, ast.Assign)
    }
    classes = []
    for user in (node for node in nodes if isinstance(node, ast.ClassDef)):
        loads = [node for node in ast.walk(user) if is_call_of(node, "Load")]
        if loads or any(_is_task(node) for node in user.body):
            classes.append(DeclaredClass(name=user.name, load=_arguments(loads[0], constants) if loads else {}))
    try:
        return resolve(classes, LoadOptions())
    except LoadError, TypeError, ValueError:
        return LoadProfile()


def _arguments(call: ast.Call, constants: dict[str, ast.expr]) -> dict[str, Any]:
    """Return the arguments that are literals, or constants of the module. The run finds out about the others."""
    arguments = {}
    for keyword in call.keywords:
        with suppress(ValueError, TypeError):
            arguments[str(keyword.arg)] = ast.literal_eval(constants.get(ast.unparse(keyword.value), keyword.value))
    return arguments


def _is_task(node: ast.stmt) -> bool:
    decorators = node.decorator_list if isinstance(node, ast.FunctionDef) else []
    return any(ast.unparse(decorator).partition("(")[0].rpartition(".")[2] == "task" for decorator in decorators)
