"""The commands that repeat a run or try its tasks. They are meant for the directory in which it was started."""

import math
import tomllib
from collections.abc import Collection, Sequence
from pathlib import Path
from typing import Final

from swarmproof.core.portable.text import shell_command
from swarmproof.core.redaction import HIDDEN
from swarmproof.core.redaction.options import without_option_values
from swarmproof.core.units import NS_PER_S
from swarmproof.judge.kinds.spelling import own_flag
from swarmproof.judge.limit_language.limits import Limit, stored_limits
from swarmproof.records.run.invocation import FormOption, Way
from swarmproof.records.run.run_info import PlannedLoad, RunInfo, StoredPlan
from swarmproof.records.run_directory import PLAN_TOML
from swarmproof.report.contents import Contents
from swarmproof.report.numbers import some

#: The options that are left out of a typed command. Those in `_SWITCHES` take no value.
_USERS: Final = ("-u", "--users", "-r", "--spawn-rate")
_RUN_TIME: Final = ("-t", "--run-time")
_HOST: Final = ("-H", "--host")
_WEB_SWITCHES: Final = ("--web", "--headless", "--headful", "--autostart", "--class-picker", "--web-login")
_WEB: Final = (*_WEB_SWITCHES, "--web-host", "--web-port", "-P", "--web-base-path", "--autoquit")
_LOAD_SWITCHES: Final = (
    *("--master", "--enable-rebalancing", "--only-summary", "--print-stats", "--reset-stats", "--csv-full-history"),
    *("--json", "--engine", "--busy-poll", "--details"),
)
#: What `swarmproof try` ignores or refuses, or would overwrite.
_OF_LOAD: Final = (
    *(*_USERS, *_RUN_TIME, *_WEB, *_LOAD_SWITCHES, "--processes", "--master-bind-host", "--master-bind-port"),
    *("--master-host", "--master-port", "--expect-workers", "--expect-workers-max-wait", "--exit-code-on-error"),
    *("--csv", "--html", "--json-file", "--logfile", "--junit-xml", "--run-dir", "--metrics-port", "--metrics-host"),
    *("--rate", "--arrivals", "--iterations", "--depth", "--threshold", "--tolerate", "--performance-report"),
    "--split-by",
    *("--label", "--metrics-wait"),
)
_SWITCHES: Final = frozenset({*_WEB_SWITCHES, *_LOAD_SWITCHES})
#: The fields of the start form that are options of `swarmproof run` itself. It takes the others with -o.
_OF_RUN: Final = ("rate", "arrivals", "iterations", "threshold")


def repeat_command(contents: Contents) -> str:
    """Return the command that runs the same test again, or "" if it is unknown. A test of the web UI runs headless."""
    info, way = contents.info, contents.info.way
    words = list(info.load.arguments if way is Way.LOCUST else info.arguments)
    if not (words or way is Way.MAIN_JOB or info.invocation.is_web or info.invocation.way == Way.LOCUST):
        if not (name := info.plan if isinstance(info.plan, str) else info.name):
            return ""
        words, way = ["run", name], Way.RUN
    if way is Way.PYTHON and info.invocation.is_plan_stored:
        words[1:2] = [str(contents.run.file(PLAN_TOML))]
    added: list[str] = []
    if info.invocation.is_web:
        words, added = _without_form(words, info), _form_arguments(info)
    if way.is_locust:  # a run directory can be used only once
        return shell_command(_masked(["locust", *_without(words, {"--run-dir"}), *added], info))
    seed = own_flag("--seed", info)
    has_seed = any(word.partition("=")[0] in (seed, "--swarmproof-seed") for word in words)
    if info.seed is not None and not has_seed and way is not Way.ELECTION_TEST:
        added += [seed, str(info.seed)]
    end = words.index("--") if "--" in words else len(words)  # the rest goes to the script
    return shell_command(_masked(["swarmproof", *words[:end], *added, *words[end:]], info))


def repeat_notes(contents: Contents, command: str) -> list[str]:
    """Return what a repetition needs besides the `command` that `repeat_command` has returned."""
    info, invocation = contents.info, contents.info.invocation
    notes = [f"Put the secret in place of {HIDDEN}."] * (HIDDEN in command)
    if workers := _workers(info):
        notes.append(f"It waits for {some(workers, 'worker')}, started as before.")
    if invocation.variables:
        notes.append(f"Set {', '.join(invocation.variables)} as in env= of run_plan.")
    if sum(not fault.is_scheduled_load for fault in contents.faults) > (info.planned_faults or 0):
        notes.append("Faults that were injected by hand are not repeated.")
    return notes


def _workers(info: RunInfo) -> int:
    """The web UI starts a test with the workers that are there."""
    expected = info.invocation.expected_workers
    if expected and info.invocation.is_web:
        return max(len(info.load.worker_counts) - info.stored_plan.load.workers, 1)
    return expected


def _masked(words: Sequence[str], info: RunInfo) -> list[str]:
    return without_option_values(words, info.invocation.secret_flags)


def _without(words: Sequence[str], flags: Collection[str], switches: Collection[str] = _SWITCHES) -> list[str]:
    """Return a command line without these options and their values, whether written `-u 5`, `-u5` or `--users=5`."""
    kept, is_value = [], False
    for word in words:
        flag = word.partition("=")[0] if word.startswith("--") else word[:2]
        if is_value:
            is_value = False
        elif flag in flags:
            is_value = word == flag and flag not in switches
        else:
            kept.append(word)
    return kept


def _without_form(words: Sequence[str], info: RunInfo) -> list[str]:
    """Return a command line without the web UI, and without what its start form has replaced."""
    flags = {*_WEB, *_USERS, *_RUN_TIME, *(_HOST if _form_host(info) else ())}
    flags.update(["--expect-workers"] * (_workers(info) != info.invocation.expected_workers))
    return _without(_without_form_options(words, info), flags)


def _without_form_options(words: Sequence[str], info: RunInfo) -> list[str]:
    kept = [word for word in words if word not in info.invocation.classes]
    for option in info.invocation.form_options:
        # `swarmproof run` has put its thresholds into the plan, and the form adds to those.
        if info.way.is_locust or _name_in_run(option) != "threshold":
            kept = _without(kept, option.flags, option.flags if option.is_switch else ())
    return kept


def _form_host(info: RunInfo) -> str:
    """The addresses of a plan's targets last only as long as the run."""
    return "" if info.targets else info.invocation.form_host


def _form_arguments(info: RunInfo) -> list[str]:
    load, invocation = info.load, info.invocation
    words = ["--headless"] * info.way.is_locust
    if not load.has_shape and (load.profile.common or not load.profile):
        words += ["-u", f"{load.users or 1:.0f}", "-r", f"{load.spawn_rate or 1:g}"]
    if run_time_s := _run_time_s(info):
        words += ["-t", f"{run_time_s}s"]
    if host := _form_host(info):
        words += ["-H", host]
    if (workers := _workers(info)) != invocation.expected_workers:
        words += ["--expect-workers", str(workers)]
    # Before the other options, of which one may take any number of values.
    words += invocation.chosen_classes
    for option in invocation.form_options:
        words += option.words if info.way.is_locust else _for_run(option)
    return words


def _run_time_s(info: RunInfo) -> int:
    """Return the run time of the form, or how long the load ran until it was stopped; 0 if it needs none."""
    load = info.load
    run_time_s = load.run_time_s or 0.0
    if not (run_time_s or load.has_shape or load.is_complete) and load.start_ns and load.end_ns:
        run_time_s = (load.end_ns - load.start_ns) / NS_PER_S
    # A run time that ends before a fault is refused. The main job fits its fault to the run time.
    is_too_short = info.way is not Way.MAIN_JOB and any((one.due_s or 0) >= run_time_s for one in info.schedule or ())
    return 0 if is_too_short else math.ceil(run_time_s)


def _name_in_run(option: FormOption) -> str:
    """Return the name of the option if `swarmproof run` has it too, or ""."""
    name = "".join(option.flags[:1]).removeprefix("--").removeprefix("swarmproof-")
    return name if option.is_own and name in _OF_RUN else ""


def _for_run(option: FormOption) -> list[str]:
    if _name_in_run(option):
        return [] if list(option.values) in ([""], ["0"]) else list(option.words)
    name = "".join(option.flags[:1]).lstrip("-")
    return [word for value in option.values for word in ("-o", f"{name}={value}")]


def plan_source(info: RunInfo, directory: Path = Path()) -> str:
    """Return the plan or script of a run in `directory`, as commands take it. PLAN stands for an unknown file."""
    origin = info.origin
    if info.way is Way.LOCUST:
        return info.load.locustfile_paths or "LOCUSTFILE"
    if origin.file:
        file = Path(origin.file)
        return str(file.relative_to(origin.cwd) if origin.cwd and file.is_relative_to(origin.cwd) else file)
    if info.invocation.is_plan_stored:
        return str(directory / PLAN_TOML)
    if info.way is Way.ELECTION_TEST and (name := info.name.removesuffix("-election")) in info.arguments:
        return name
    if info.name in info.arguments or (info.way is Way.SEARCH and info.stored_plan.target):  # a built-in plan
        return info.name
    return "PLAN" if info.stored_plan.target else info.stored_plan.load.locustfile


def try_arguments(info: RunInfo, directory: Path = Path()) -> list[str]:
    """Return the arguments of `swarmproof try` for the run in `directory`."""
    source, invocation = plan_source(info, directory), info.invocation
    words = [source, *(invocation.chosen_classes if invocation.classes else info.origin.classes)]
    changed = [option for option in invocation.form_options if not _is_of_load(option.flags, info)]
    if info.way.is_locust:
        if info.way is Way.LOCUST and info.load.host:  # the plan of the main job has its hosts
            words += ["-H", info.load.host]
        typed = _without_form_options(info.load.arguments if info.way is Way.LOCUST else info.arguments, info)
        if invocation.way:  # earlier releases did not record which of the words are classes
            words += _without(typed, {"-f", "--locustfile", *_HOST, *(own_flag(flag, info) for flag in _OF_LOAD)})
    else:
        words += _changes_to_plan(info, source)
        passed = info.origin.passed_without_outputs(*_WEB, "--expect-workers")
        words += _without_form_options(passed, info)
    return _masked(words + [word for option in changed for word in _for_run(option)], info)


def capacity_arguments(info: RunInfo, directory: Path = Path()) -> list[str]:
    """Return the arguments of `swarmproof capacity` for the same system. A plan's file has its own thresholds."""
    source = plan_source(info, directory)
    if info.way.is_locust:
        words = ["-H", info.load.host] if info.way is Way.LOCUST and info.load.host else []
    else:
        words = _changes_to_plan(info, source)
    for limit in stored_limits(info.all_thresholds) if source.endswith(".py") else ():
        if isinstance(limit, Limit) and _can_limit_search(limit):
            words += ["--threshold", str(limit)]
    return _masked([source, *words], info)


def _can_limit_search(limit: Limit) -> bool:
    is_of_part = limit.needs_a_fault or limit.is_without_faults or limit.stage or "stage:" in limit.left
    return limit.is_upper and (limit.statistic.is_ratio or limit.statistic.is_ordered) and not is_of_part


def _is_of_load(flags: Sequence[str], info: RunInfo) -> bool:
    return any(own_flag(flag, info) in flags for flag in _OF_LOAD)


def _changes_to_plan(info: RunInfo, source: str) -> list[str]:
    """Return the host and the options in which the run differed from its plan's file."""
    load, words = info.stored_plan.load, []
    written = PlannedLoad() if source == load.locustfile else _written_load(info)
    has_flag = any(word.startswith(_HOST) for word in info.arguments)
    if host := _form_host(info):
        words += ["-H", host]
    elif load.host and (has_flag or _is_replaced(written.host, load.host)):
        words += ["-H", load.host]
    for name, value in load.options.items():
        if _is_replaced(written.options.get(name), value):
            for item in value if isinstance(value, list) else [value]:
                words += ["-o", f"{name}={str(item).lower() if isinstance(item, bool) else item}"]
    return words


def _written_load(info: RunInfo) -> PlannedLoad:
    """Return the `[load]` of the plan's file, without the changes of the command line."""
    try:
        return StoredPlan.from_json(tomllib.loads(info.plan_text or "")).load
    except ValueError:
        return PlannedLoad()


def _is_replaced(written: object, used: object) -> bool:
    return written != used and "${" not in str(written)
