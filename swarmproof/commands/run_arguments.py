"""The command line of `swarmproof run`, which may also be one of `locust`."""

import os
from collections.abc import Callable, Mapping, Sequence, Set
from pathlib import Path
from typing import Final

from swarmproof.load.startup.arguments import SCRIPT_FIRST, SHARED, Question, SortedArguments
from swarmproof.supervisor.api.execution import OpenedPlan, is_plan, open_plan
from swarmproof.supervisor.api.locust_settings import settings_for
from swarmproof.supervisor.launcher.argument_check import check_arguments
from swarmproof.supervisor.launcher.scenarios import find_locustfiles, is_built_in
from swarmproof.supervisor.plan.built_in import built_in_plans
from swarmproof.supervisor.plan.early_environment import early_environment
from swarmproof.supervisor.plan.for_locustfile import LOCUSTFILE_SUFFIX

_LONG_NAMES: Final = {"-u": "users", "-r": "spawn-rate", "-t": "run-time", "-H": "host"}


def read_arguments(
    words: Sequence[str],
    run_options: Mapping[str, int],
    opener: Callable[[str], OpenedPlan] = open_plan,
    *,
    is_run: bool = True,
) -> SortedArguments:
    """Sort the words between swarmproof and Locust; `for_run` begins with the plan. Raises PlanError or TargetError."""
    words = list(words)
    foreign = _foreign(words, run_options)
    at = _place_of_plan(words, foreign)
    given = {_LONG_NAMES.get(word[:2]) or word.partition("=")[0][2:] for word in words if word.startswith("-")}
    if at is None:
        settings = ["locustfile", *settings_for(None, given, is_run=is_run)]
        answer = check_arguments(Question(words, dict(run_options), settings=settings))
        # A folder may have the name of a built-in plan.
        answer.for_run.insert(0, answer.locustfiles + ("/" if answer.locustfiles in built_in_plans() else ""))
        answer.launch["may_be_endless"] = True
        return answer
    name = words.pop(at)
    _, plan, _, beside = opener(name)
    files = find_locustfiles(plan.load.locustfile, beside)
    flags = {word.partition("=")[0] for word in words if word.startswith("-")} - SHARED
    user_files = [file for file in files if not is_built_in(file)]
    answer = SortedArguments(words, launch={"unchecked_flags": sorted(flags)} if flags and user_files else {})
    if len(foreign) > 1 or _needs_check(flags, user_files):
        question = Question(
            words,
            dict(run_options),
            ",".join(map(str, files)),
            is_built_in=all(map(is_built_in, files)),
            has_plan=is_plan(name),
            plan_options=plan.load.locust_options,
            settings=settings_for(plan if is_plan(name) else None, given, is_run=is_run),
        )
        answer = check_arguments(question, early_environment(plan))
    answer.for_run.insert(0, name)
    return answer


def _foreign(words: list[str], run_options: Mapping[str, int]) -> list[int]:
    """The positions of the words that are not options of `swarmproof run` or their values."""
    found, at = [], 0
    while at < len(words):
        word = words[at]
        flag = word.partition("=")[0] if word.startswith("--") else word[:2]
        if flag not in run_options:
            found.append(at)
        elif flag == word and run_options[flag] and at + 1 < len(words):
            at += 1
            if flag in ("-o", "--option") and "=" in words[at]:  # argparse would take `--depth=8` for an option
                words[at] = words[at].lstrip("-")
        at += 1
    return found


def _place_of_plan(words: Sequence[str], foreign: Sequence[int]) -> int | None:
    """None for a command line of Locust: it has -f, or leaves the locustfile to Locust's settings."""
    places = [at for at in foreign if words[at] not in ("--headless", "--")]
    if not places:
        return None
    first = words[places[0]]
    has_file = any(words[at].startswith(("-f", "--locustfile")) for at in places)
    if not first.startswith("-"):
        is_class = first.isidentifier() and first not in built_in_plans() and not os.path.exists(first)
        return None if is_class and (has_file or first[0].isupper()) else places[0]
    files = (
        at
        for at in places
        if words[at].endswith((LOCUSTFILE_SUFFIX, ".toml")) and words[at][0] != "-" and words[at - 1] != "--config"
    )
    return None if has_file else next(files, None)


def _needs_check(flags: Set[str], user_files: Sequence[Path]) -> bool:
    """Whether to import the locustfile before the run, to sort these options of `swarmproof run`."""
    if any(flag.startswith(("-o", "--option")) for flag in flags):
        return True
    if user_files and flags & SCRIPT_FIRST:
        return True
    # The other flags go to swarmproof in any case, with a warning if the script defines them too. The text only
    # decides when that is found out: here, or from Locust's parser when the load begins.
    return bool(flags) and any("add_argument" in file.read_text("utf-8", "replace") for file in user_files)
