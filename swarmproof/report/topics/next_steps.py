"""Completes next steps with what a check does not know: the way of running, the run's arguments, and a log's path."""

import re
from typing import Final

from swarmproof.core.message import SEE_EXAMPLES, SEE_REQUESTS
from swarmproof.core.portable.text import shell_command
from swarmproof.judge.kinds.spelling import spell_options
from swarmproof.records.run.invocation import Way
from swarmproof.report.contents import Contents
from swarmproof.report.topics.commands import plan_source, try_arguments

#: The start of `TRY`, of what `try_repeatedly` returns, and of the other commands that need the run's plan or records.
_COMMAND: Final = re.compile(r"`swarmproof (try|explore|check)(?=`| --repeat )")
#: The keys and tables of a plan that advice names, and for which there is no option.
PLAN_KEY: Final = re.compile(r"\brecovery_within_s\b|\bslowdown_factor\b|\bwarm_up\b|\[load(?:\.\w+)?\]")


def completed(step: str, contents: Contents) -> str:
    """Return a step that can be followed as it is written, in the way of running that made the run."""
    if SEE_EXAMPLES in step and not contents.failure_examples:
        step = step.replace(f"{SEE_EXAMPLES}, or run ", "run ").replace(SEE_EXAMPLES, SEE_REQUESTS)
    if not _has_plan_file(contents):
        step = step.replace("`claims`", "--claims")
        if key := PLAN_KEY.search(step):
            step += f" ({key[0]} needs a plan file{_how_to_get_plan(contents)})"
    step = spell_options(step, contents.info)
    return _COMMAND.sub(lambda found: f"{found[0]} {shell_command(_arguments(found[1], contents))}", step)


def _arguments(command: str, contents: Contents) -> list[str]:
    info, directory = contents.info, contents.run.path
    if command == "check":
        return [str(directory)]
    return try_arguments(info, directory) if command == "try" else [plan_source(info, directory)]


def _has_plan_file(contents: Contents) -> bool:
    """Whether the user has a plan to edit. A dict of `run_plan` counts, and so does the plan of a search's step."""
    info = contents.info
    if info.way.is_locust:
        return False
    if info.origin.file:
        return not info.origin.file.endswith(".py")
    return info.invocation.is_plan_stored or not info.invocation.way  # earlier releases may not have recorded the file


def _how_to_get_plan(contents: Contents) -> str:
    source = plan_source(contents.info, contents.run.path)
    if contents.info.way is Way.MAIN_JOB and contents.info.invocation.is_plan_stored:
        return f": edit this run's, and start `{shell_command(['swarmproof', 'run', source])}`"
    if source.endswith(".py") and "," not in source:
        return f", which `{shell_command(['swarmproof', 'new', 'plan', source])}` writes"
    return ""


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
