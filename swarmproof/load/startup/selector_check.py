"""Describes the imported script for `Selectable`, and checks a test's thresholds with it."""

import ast
import re
from collections.abc import Collection, Iterable, Iterator, Mapping
from contextlib import suppress
from pathlib import Path
from typing import Any

from locust.env import Environment

from swarmproof.judge.checks.performance.selectable import PlannedLoad, Selectable
from swarmproof.judge.limit_language.limits import Limit, split_limits, stored_limits
from swarmproof.judge.limit_language.selector_syntax import KEY_PATTERN, parse_selector
from swarmproof.load.locust_adapter.environment.parts import available_classes, options_of
from swarmproof.load.locust_adapter.task_lists import limitable_tasks
from swarmproof.load.options.own import own_option
from swarmproof.load.options.plan_context import PLAN_CONTEXT
from swarmproof.load.options.profiles import load_options, profile_of
from swarmproof.load.startup.used_files import user_modules
from swarmproof.records.loads.profile import LoadProfile
from swarmproof.records.loads.resolution import LoadOptions
from swarmproof.records.run.run_info import RunInfo, read_run_info
from swarmproof.records.run_directory import RunDirectory, RunDirectoryError


def selectable_in(
    classes: Iterable[Any], shapes: Mapping[str, Any], tags: Collection[str] = (), excluded: Collection[str] = ()
) -> Selectable:
    tasks = {user_class.__name__: sorted(limitable_tasks(user_class, tags, excluded)) for user_class in classes}
    keys = sorted({kind for file in user_modules().values() for kind in kinds_in_texts(file)})
    rates = {name: str(shape.stages) for name, shape in shapes.items() if hasattr(shape, "ends_with_rate")}
    return Selectable(tasks, keys, rates)


def kinds_in_texts(file: Path) -> Iterator[str]:
    """A request named "task:send" could have a threshold in earlier releases, and names are known only once sent."""
    with suppress(OSError, SyntaxError, ValueError):
        source = file.read_bytes()
        if re.search(rf"{KEY_PATTERN}:".encode(), source):
            for node in ast.walk(ast.parse(source)):
                if isinstance(node, ast.Constant) and isinstance(node.value, str):
                    yield from re.findall(rf"^{KEY_PATTERN}(?=:)|(?<=[\s,]){KEY_PATTERN}(?=:(?!\s))", node.value)


def why_selector_is_unmatched(
    environment: Environment,
    given: str,
    chosen: Collection[str] = (),
    form: tuple[LoadProfile, LoadOptions] | None = None,
) -> str:
    """Return the refusal of a threshold in `given` or in the plan whose selector fits nothing of this test, or "".

    `form` is the load that the start form asks for.
    """
    options = options_of(environment)
    info = _run_info(options)
    limits = stored_limits(split_limits(given)) + stored_limits(info.thresholds)
    selecting = [limit for limit in limits if isinstance(limit, Limit) and parse_selector(limit.operation)]
    if not selecting:
        return ""
    profile, settings = form or (profile_of(environment), load_options(environment))
    classes = {one.__name__: one for one in environment.user_classes} | available_classes(environment)
    if not chosen:
        with_load = (group.name for group in profile.class_groups)  # Locust drops those without weight
        chosen = [*environment.user_classes_by_name, *with_load]
    shapes = dict(environment.available_shape_classes or {})
    selectable = selectable_in(classes.values(), shapes, options.tags or (), options.exclude_tags or ())
    plan = PLAN_CONTEXT.get(environment)
    load = PlannedLoad(profile.groups, settings.shape, plan.warm_up_s if plan else 0.0, settings.run_time_s)
    has_stages = profile.groups and not settings.is_rehearsal
    return selectable.refusal(selecting, chosen, load if has_stages else None, info.stored_plan.prometheus.queries)


def _run_info(options: Any) -> RunInfo:
    if folder := own_option(options, "run_dir"):
        with suppress(RunDirectoryError, OSError):  # only a supervisor has written run.json by now
            return read_run_info(RunDirectory(Path(folder)))
    return RunInfo()
