"""Completes next steps with what a check does not know: the way of running, a log's path, and where calls wait."""

import re
from collections.abc import Collection, Iterable, Sequence
from pathlib import Path
from typing import Final

from swarmproof.core.details import WITH_OPTION
from swarmproof.core.listing import name_some
from swarmproof.core.message import GENERATOR_LOG, RUN_LOGS, SEE_EXAMPLES, SEE_REQUESTS, SERVER_LOG, WORKER_LOG
from swarmproof.core.portable.text import shell_command
from swarmproof.judge.answers import Decision
from swarmproof.judge.finding import Finding
from swarmproof.judge.kinds.own_words import OwnWords
from swarmproof.judge.kinds.spelling import spell_options
from swarmproof.judge.kinds.table import kind_of
from swarmproof.judge.questions import LIMITS, RECOVERY
from swarmproof.records.derived.reach import Server
from swarmproof.records.run.invocation import Way
from swarmproof.report.advice.suggestions import NOTHING_TO_FIX
from swarmproof.report.causes.overload import explained_steps
from swarmproof.report.causes.search import causes_of
from swarmproof.report.causes.slowest import with_slowest
from swarmproof.report.contents import Contents
from swarmproof.report.hops.advice import advice_for
from swarmproof.report.topics.commands import capacity_arguments, plan_source, try_arguments
from swarmproof.report.topics.servers import servers_of_findings

#: The start of `TRY`, of what `try_repeatedly` returns, and of the other commands that need the run's plan or records.
_COMMAND: Final = re.compile(r'`swarmproof (try|explore|capacity|check|mark)(?: "outage")?(?=`| --repeat | --at )')
#: The keys and tables of a plan that advice names, and for which there is no option.
PLAN_KEY: Final = re.compile(r"\brecovery_within_s\b|\bslowdown_factor\b|\bwarm_up\b|\[load(?:\.\w+)?\]")
#: How the folders of Locust's processes begin.
_FOLDERS: Final = {GENERATOR_LOG: "locust", WORKER_LOG: "locust-worker"}
_LOGS_NAMED: Final = 5


def completed(steps: Iterable[str], contents: Contents, details: str = WITH_OPTION) -> list[str]:
    """Return steps that can be followed as they are written, in the way of running that made the run."""
    own = OwnWords(_names_in(contents))
    return [_completed_step(step, contents, details, own) for step in steps]


def _completed_step(step: str, contents: Contents, details: str, own: OwnWords) -> str:
    findings = _findings_with(step, contents)
    servers = servers_of_findings(findings, contents) or []
    concerned = _concerned(findings, servers, contents)
    step = with_slowest(_following_from_waiting(step, contents, own), contents)
    step = own.replace(SERVER_LOG, _log_of_outside(servers), own.replace(WITH_OPTION, details, step))
    if not contents.failure_examples:
        step = own.replace(SEE_EXAMPLES, SEE_REQUESTS, own.replace(f"{SEE_EXAMPLES}, or run ", "run ", step))
    if not _has_plan_file(contents):
        step = own.replace("`claims`", "--claims", step)
        if key := own.search(PLAN_KEY, step):
            step += f" ({key[0]} {_where_key_belongs(contents)})"
    step = _with_log_paths(spell_options(step, contents.info, own), concerned, contents, own)
    return own.replace(_COMMAND, lambda found: f"{found[0]} {shell_command(_arguments(found[1], contents))}", step)


def _names_in(contents: Contents) -> set[str]:
    """Return the user's names that advice can mention."""
    store, decision = contents.latency.whole_run, contents.result.decision
    names = {*contents.request_names, *store.tasks.names(), *store.evidence.load.classes, *contents.stored.ledgers}
    names.update(metric.name for metric in store.metrics.all())
    names.update(fault.target for fault in contents.faults)
    for cause in decision.findings if decision else ():
        names.update(found.subject for found in (cause, *cause.consequences))
    return names | {str(contents.run.path)}


def steps_of(decision: Decision, contents: Contents) -> list[str]:
    """Return the steps to complete. The advice for `waiting` is a step by itself if no problem's step is about it."""
    step, advice = _advised(decision, contents)
    return decision.next_steps + [advice] * (bool(advice) and not step)


def with_overload(steps: Sequence[str], contents: Contents) -> list[str]:
    """Put the advice for an overload in the place of the search for a slow request, or else at the end.

    A step stays if the line `waiting` turns it into advice about a service.
    """
    if not (advice := causes_of(contents).overload.advice) or (decision := contents.result.decision) is None:
        return list(steps)
    advised, for_service = _advised(decision, contents)
    replaced = explained_steps(contents, decision) - ({advised} if for_service else set())
    kept = [advice if step in replaced else step.removeprefix(NOTHING_TO_FIX).removeprefix("; ") for step in steps]
    return list(dict.fromkeys(filter(None, [*kept, advice])))


def _advised(decision: Decision, contents: Contents) -> tuple[str, str]:
    """Return the step of the problem that the line `waiting` is about, and the advice that follows from that line."""
    if (waiting := causes_of(contents).waiting) is None:
        return "", ""
    steps = [finding.next_step for finding in waiting.findings]
    return next((step for step in decision.next_steps if step in steps), ""), advice_for(waiting)


def _following_from_waiting(step: str, contents: Contents, own: OwnWords) -> str:
    """Put the advice in the place of a search in the log. How to decide or to accept the result stays."""
    if not step or (decision := contents.result.decision) is None:
        return step
    advised, advice = _advised(decision, contents)
    if not advice or step != advised:
        return step
    return "; ".join([advice, *(part for part in own.split("; ", step) if not own.search(SERVER_LOG, part))])


def _arguments(command: str, contents: Contents) -> list[str]:
    info, directory = contents.info, contents.run.path
    if command in ("check", "mark"):
        return ["--run"] * (command == "mark") + [str(directory)]
    if command == "capacity":
        return capacity_arguments(info, directory)
    return try_arguments(info, directory) if command == "try" else [plan_source(info, directory)]


def _has_plan_file(contents: Contents) -> bool:
    """Whether the user has a plan to edit. A dict of `run_plan` counts, and so does the plan of a search's step."""
    info = contents.info
    if info.way.is_locust:
        return False
    if info.origin.file:
        return not info.origin.file.endswith(".py")
    return info.invocation.is_plan_stored or not info.invocation.way  # earlier releases may not have recorded the file


def _where_key_belongs(contents: Contents) -> str:
    source = plan_source(contents.info, contents.run.path)
    if contents.info.way is Way.MAIN_JOB and contents.info.invocation.is_plan_stored:
        return "belongs in locustfiles/main.toml"
    if source.endswith(".py") and "," not in source:
        return f"needs a plan file, which `{shell_command(['swarmproof', 'new', 'plan', source])}` writes"
    return "needs a plan file"


def _with_log_paths(step: str, concerned: set[str], contents: Contents, own: OwnWords) -> str:
    """Replace the words for a log with its path. They stay if the run has no such log."""
    if "log" not in step:
        return step
    folder = contents.run.nodes_dir
    sizes = {log.parent.name: log.stat().st_size for log in folder.glob("*/log") if log.is_file()}
    members = sizes.keys() & {member.name for target in contents.info.targets for member in target.members}
    concerned = members & concerned or members
    step = own.replace("nodes/NAME/log", SERVER_LOG, step)  # in the verdicts of releases up to 0.5.0
    if sizes:
        step = own.replace(RUN_LOGS, f"the logs in {folder}", step)
    for words, prefix in _FOLDERS.items():
        if names := [name for name in sizes.keys() - members if name.startswith(prefix)]:
            step = own.replace(words, _paths(folder, names), step)
    if not concerned:
        return step
    written = [name for name in concerned if sizes[name]]
    # The only log with content need not be that of the service at fault.
    where = _paths(folder, written) if len(written) == len(concerned) else f"the logs in {folder}"
    labels = {contents.info.node_label(name) for name in concerned}
    if len(labels) == 1 and labels != concerned:  # the folder has the name of a node, which the plan lacks
        where = f"the log of {min(labels)} ({where})"
    forms = SERVER_LOG, "the application's log", *(f"the log of {name}" for name in concerned | labels)
    pattern = rf"(?:{'|'.join(map(re.escape, sorted(forms, key=len, reverse=True)))})(?![\w-])"
    return own.replace(re.compile(pattern), where if written else _own_logs(labels), step)


def _own_logs(names: Collection[str]) -> str:
    """A service that prints nothing may write a log elsewhere."""
    if len(names) > 1:
        return "any log files that the services write (their console output was empty)"
    return f"any log file that {min(names)} writes (its console output was empty)"


def _paths(folder: Path, names: Collection[str]) -> str:
    """A shell expands the braces."""
    if len(names) > _LOGS_NAMED:
        return f"the logs in {folder}"
    listed = ",".join(sorted(names))
    return str(folder / (f"{{{listed}}}" if len(names) > 1 else listed) / "log")


def _log_of_outside(servers: Sequence[Server]) -> str:
    """Return the words for `SERVER_LOG`. The run has no log of a server that it did not start."""
    addresses = sorted({address for server in servers for address in server.addresses})
    if not addresses:
        return SERVER_LOG
    outside = f"the log of the server at {name_some(addresses)}"
    return f"{SERVER_LOG} and {outside}" if any(server.target for server in servers) else outside


def _findings_with(step: str, contents: Contents) -> list[Finding]:
    """Return the findings whose next step is this one, if it is about a log."""
    answers = contents.result.decision.answers.values() if contents.result.decision else ()
    steps = ((found, found.next_step or kind_of(found.kind).remedy) for answer in answers for found in answer.findings)
    return [found for found, its_step in steps if "log" in its_step and its_step in step]


def _concerned(findings: Sequence[Finding], servers: Sequence[Server], contents: Contents) -> set[str]:
    """Return the processes that these findings are about."""
    members = {member.name for target in contents.info.targets for member in target.members}
    of_servers = {name for server in servers for name in server.member_names}
    return members & {found.subject for found in findings} or of_servers or _members_with_waits(findings, contents)


def _members_with_waits(findings: Sequence[Finding], contents: Contents) -> set[str]:
    """Return the processes of the service that the `waiting` line names, if it is about one of these findings."""
    waiting = causes_of(contents).waiting
    if not (waiting and any(finding.question in (RECOVERY, LIMITS) for finding in findings)):
        return set()
    targets = (target for target in contents.info.targets if target.name == waiting.service)
    return {member.name for target in targets for member in target.members}
