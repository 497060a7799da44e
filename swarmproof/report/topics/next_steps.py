"""Completes next steps with what a check does not know: the arguments of `swarmproof try`, and the path of a log."""

import re
import tomllib
from pathlib import Path
from typing import Final

from swarmproof.core.message import SEE_EXAMPLES, SEE_REQUESTS
from swarmproof.core.portable.text import shell_command
from swarmproof.records.run.run_info import PlannedLoad, RunInfo, StoredPlan
from swarmproof.report.contents import Contents

#: The start of `TRY` and of what `try_repeatedly` returns.
_TRY: Final = re.compile(r"`swarmproof try(?=`| --repeat )")


def completed(step: str, contents: Contents) -> str:
    """Add the arguments of `swarmproof try`, which also takes the place of examples that the report does not have."""
    if SEE_EXAMPLES in step and not contents.failure_examples:
        step = step.replace(f"{SEE_EXAMPLES}, or run ", "run ").replace(SEE_EXAMPLES, SEE_REQUESTS)
    return _TRY.sub(lambda found: f"{found[0]} {shell_command(try_arguments(contents.info))}", step)


def try_arguments(info: RunInfo) -> list[str]:
    """Return the arguments for the directory where the run was started. PLAN stands for an unknown file."""
    load, origin = info.stored_plan.load, info.origin
    if not load.locustfile:  # plain Locust
        return [info.load.locustfile_paths or "LOCUSTFILE", *(["-H", info.load.host] if info.load.host else [])]
    written = _written_load(info)
    if origin.file:
        file = Path(origin.file)
        source = str(file.relative_to(origin.cwd) if origin.cwd and file.is_relative_to(origin.cwd) else file)
    elif info.name in info.arguments:  # a built-in plan
        source = info.name
    elif info.stored_plan.target:
        source = "PLAN"
    else:
        source, written = load.locustfile, PlannedLoad()
    words = [source, *origin.classes]
    has_flag = any(word.startswith(("-H", "--host")) for word in info.arguments)
    if load.host and (has_flag or _is_replaced(written.host, load.host)):
        words += ["-H", load.host]
    for name, value in load.options.items():
        if _is_replaced(written.options.get(name), value):
            for item in value if isinstance(value, list) else [value]:
                words += ["-o", f"{name}={str(item).lower() if isinstance(item, bool) else item}"]
    return words + origin.passed_without_outputs("--autostart", "--autoquit", "--expect-workers")


def _written_load(info: RunInfo) -> PlannedLoad:
    """Return the `[load]` of the plan's file, without the changes of the command line."""
    try:
        return StoredPlan.from_json(tomllib.loads(info.plan_text or "")).load
    except ValueError:
        return PlannedLoad()


def _is_replaced(written: object, used: object) -> bool:
    return written != used and "${" not in str(written)


def with_log_path(step: str, contents: Contents) -> str:
    """The step is unchanged if the run has no log of a service."""
    folder, decision = contents.run.nodes_dir, contents.result.decision
    stored = {log.parent.name for log in folder.glob("*/log")}
    names = stored & {member.name for target in contents.info.targets for member in target.members}
    if not (names and decision):
        return step
    findings = [finding for answer in decision.answers.values() for finding in answer.findings]
    name, *others = names & {finding.subject for finding in findings if finding.next_step == step} or names
    path = str(folder / ("*" if others else name) / "log")
    for placeholder in ("nodes/NAME/log", "the server's log", "the application's log"):
        step = step.replace(placeholder, path)
    return step if others else step.replace(f"the log of {name} ", f"{path} ")
