"""Refuses options that would have no effect on this test, such as a mistyped tag. A plain load test only warns.

A `Load` without an effect is always refused, because another load would be sent in its place. So is a
threshold on a class or task that the test does not have.
"""

import logging
from collections.abc import Iterator
from typing import TYPE_CHECKING, Any

from swarmproof.load.locust_adapter.environment.parts import available_classes, options_of
from swarmproof.load.locust_adapter.tags import unknown_tags
from swarmproof.load.locust_adapter.task_lists import why_task_hides_method
from swarmproof.load.options.own import is_planned, own_option
from swarmproof.load.process.preparation.unused_loads import why_load_is_unused
from swarmproof.load.process.processes.attached import EXTENSION
from swarmproof.load.process.verdicts.claims import needs_verdict
from swarmproof.load.startup.selector_check import why_selector_is_unmatched
from swarmproof.load.startup.settings import ERROR_PREFIX
from swarmproof.load.startup.target_options import why_options_misfit

if TYPE_CHECKING:
    from locust.env import Environment

logger = logging.getLogger("swarmproof.fleet")


def refuse_idle_options(environment: Environment, **_: Any) -> None:
    """A listener of `init`. It must be the last one, because the locustfile's may add tasks or set options."""
    parsed = environment.parsed_options
    if parsed is None or getattr(parsed, "worker", False) or EXTENSION.get(environment) is None:
        return
    if unused := why_load_is_unused(available_classes(environment).values()):
        raise SystemExit(f"{ERROR_PREFIX}{unused}")
    if misfit := why_options_misfit(environment, vars(parsed)):
        raise SystemExit(f"{ERROR_PREFIX}{misfit}")
    if hidden := next(filter(None, map(why_task_hides_method, environment.user_classes)), ""):
        raise SystemExit(f"{ERROR_PREFIX}{hidden}")
    if parsed.headless and (why := why_selector_is_unmatched(environment, own_option(parsed, "threshold") or "")):
        raise SystemExit(f"{ERROR_PREFIX}{why}")
    for sentence in idle_options(environment):
        if is_planned(parsed) or needs_verdict(environment):
            raise SystemExit(f"{ERROR_PREFIX}{sentence}")
        logger.warning("%s", sentence)


def idle_options(environment: Environment) -> Iterator[str]:
    """Yield one sentence for each option that was given and cannot have an effect."""
    parsed = options_of(environment)
    for flag, given in (("--tags", parsed.tags), ("--exclude-tags", parsed.exclude_tags)):
        yield from (f"{flag}: {sentence}" for sentence in unknown_tags(environment, given or ()))
    if own_option(parsed, "metrics_host", "127.0.0.1") != "127.0.0.1" and own_option(parsed, "metrics_port") == "":
        yield "--metrics-host has no effect without --metrics-port"
    if parsed.headless:  # the start form can still change the host and the options
        from swarmproof.load.startup.unread_options import without_effect  # its import adds to Locust's parser

        yield from without_effect(environment)
