"""Reads the load profile of a test from Locust's environment."""

from collections.abc import Iterator

from locust.env import Environment
from locust.runners import WorkerRunner

from swarmproof.load.locust_adapter.environment.parts import available_classes
from swarmproof.load.locust_adapter.task_lists import why_endless, why_no_visits, why_unschedulable
from swarmproof.load.options.own import own_option
from swarmproof.load.options.plan_context import PLAN_CONTEXT
from swarmproof.load.options.run_settings import RunSettings
from swarmproof.records.loads.load import LoadError
from swarmproof.records.loads.profile import LoadProfile
from swarmproof.records.loads.resolution import DeclaredClass, LoadOptions, declared_class, load_warnings, resolve
from swarmproof.records.rates import unit_warnings


def inspected_class(user_class: type) -> DeclaredClass:
    """As `declared_class`, with the obstacles in the class's tasks."""
    return declared_class(user_class) | DeclaredClass(
        why_unschedulable=why_unschedulable(user_class),
        why_endless=why_endless(user_class),
        why_no_visits=why_no_visits(user_class),
    )


def load_options(environment: Environment) -> LoadOptions:
    parsed, shape = environment.parsed_options, environment.shape_class
    plan = PLAN_CONTEXT.get(environment)
    shape_ends_with_rate = getattr(shape, "ends_with_rate", False)
    return LoadOptions(
        rate=str(own_option(parsed, "rate") or "").strip(),
        rate_counts=own_option(parsed, "rate_counts"),
        iterations=own_option(parsed, "iterations", 0) or 0,
        run_time_s=getattr(parsed, "run_time", None),
        stop_timeout_s=environment.stop_timeout or 0.0,
        engine=own_option(parsed, "engine", False),
        depth=own_option(parsed, "depth", 1),
        shape=type(shape).__name__ if shape else "",
        has_other_end=not shape and (plan is None or plan.has_end),
        holds_last_stage=not shape_ends_with_rate if shape else bool(plan and plan.holds_last_stage),
        overrides=plan.class_loads if plan else {},
        last_deadline_s=plan.last_deadline_s if plan else 0.0,
        other_classes=tuple(available_classes(environment)),
        is_rehearsal=bool(plan and plan.is_rehearsal),
    )


def checked_profile(environment: Environment) -> LoadProfile:
    """Return the profile of the test that is starting. A worker has it from its master. Raises LoadError."""
    if isinstance(environment.runner, WorkerRunner):
        return LoadProfile.from_json(RunSettings.of(environment.parsed_options).profile)
    classes = dict.fromkeys([*environment.user_classes, *_weightless_classes(environment)])
    return resolve(list(map(inspected_class, classes)), load_options(environment))


def rate_warnings(environment: Environment) -> Iterator[str]:
    """Warn of the stages of `--rate` and of each `Load` that seem to lack a unit."""
    options = load_options(environment)
    yield from unit_warnings(options.rate)
    yield from load_warnings(map(declared_class, environment.user_classes), options.overrides)


def _weightless_classes(environment: Environment) -> list[type]:
    """Return the classes that the command line chose, but Locust has removed."""
    parsed, available = environment.parsed_options, available_classes(environment)
    chosen = () if getattr(parsed, "class_picker", False) else getattr(parsed, "user_classes", None) or available
    return [one for name, one in available.items() if name in chosen and declared_class(one).is_weightless]


def profile_of(environment: Environment) -> LoadProfile:
    """As `checked_profile`, but empty for an invalid load, which the scheduler refuses."""
    try:
        return checked_profile(environment)
    except LoadError:
        return LoadProfile()
