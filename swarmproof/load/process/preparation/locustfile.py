"""Applies a plan's hosts and run time to a user's locustfile, and rejects what it cannot run before any load."""

import contextlib
import re
from collections.abc import Callable
from dataclasses import replace
from typing import Any, Final

import gevent
from locust import events
from locust.env import Environment
from locust.runners import WorkerRunner

from swarmproof.core.details import wants_details
from swarmproof.load.control.environment_state import COMMANDER
from swarmproof.load.locust_adapter.environment.parts import options_of, runner_of
from swarmproof.load.locust_adapter.listeners import after_listeners
from swarmproof.load.options.further_hosts import address_of
from swarmproof.load.options.plan_context import IS_HOST_FIXED, PlanContext
from swarmproof.load.options.profiles import profile_of
from swarmproof.load.options.run_settings import RunSettings
from swarmproof.load.process.preparation.hosts import (
    UnknownPort,
    hosts_by_class,
    is_http,
    point_at_targets,
    separate_ports,
)
from swarmproof.load.startup.destination import describe_hosts
from swarmproof.load.startup.script_output import announce_host
from swarmproof.records.run.load_kinds import EARLY_END
from swarmproof.records.run.observations import Observation, append_observation

#: A shape may sleep in `tick`, which must not prolong the load.
_LAST_TICK_WITHIN_S: Final = 0.1


def apply_plan_at_init(context: PlanContext, refuse: Callable[[str], None]) -> None:
    """Call `apply_plan` at Locust's `init` event, and pass the resulting hosts on to the workers."""

    @events.init.add_listener  # type: ignore[untyped-decorator]
    def on_init(environment: Environment, **_: Any) -> None:
        apply_plan(environment, context, refuse, announce_host)
        options = environment.parsed_options
        hosts = {user.__name__: user.host for user in environment.user_classes}
        replace(RunSettings.of(options), hosts=hosts, ports=separate_ports(environment)).store(options)


def announce_destination(context: PlanContext) -> None:
    """Say where the load goes before any setup runs, and again if a listener or the start form changes that.

    A list of several of the plan's own targets would repeat the lines of their start, so it is a detail.
    """
    first: dict[str, str] | None = None
    latest = ""

    def announce(environment: Environment, **_: Any) -> None:
        nonlocal first, latest
        hosts = hosts_by_class(environment)
        first = hosts if first is None else first
        addresses = set(hosts.values())
        if len(addresses) > 1 and addresses <= set(context.listed_addresses) and not (latest or wants_details()):
            return
        if (line := describe_hosts(hosts, context.host_source if hosts == first else "")) != latest:
            announce_host(latest := line)

    after_listeners(events.init, announce)
    after_listeners(events.test_start, announce)


def apply_plan(
    environment: Environment,
    context: PlanContext,
    refuse: Callable[[str], None],
    say: Callable[[str], None] = lambda line: None,
) -> None:
    """Set the hosts of this process's user classes, and `say` what changed; `refuse` what cannot run."""
    worker = isinstance(environment.runner, WorkerRunner)
    IS_HOST_FIXED.set(environment, context.is_host_fixed)
    if (
        context.is_host_fixed
        and context.addresses
        and not worker
        and environment.host not in (None, "", *context.addresses)
    ):
        refuse("Locust's own settings name a host, which may not lead to the target; set it in [load] or with --host")
    try:
        announce = (lambda line: None) if worker else say
        pids = () if worker else context.target_pids  # a worker gets the master's hosts with its users
        replaced = point_at_targets(environment, context.addresses, context.links, announce, pids)
        if replaced:
            options = environment.parsed_options
            replace(RunSettings.of(options), replaced_hosts=replaced).store(options)
    except UnknownPort as error:
        refuse(str(error))
    unaddressed = (one for one in environment.user_classes if _lacks_host(one) and not address_of(one, environment))
    without = [] if worker or environment.host else [one.__name__ for one in unaddressed]
    if without and environment.web_ui is None:
        remedy = "set one with --host, in [load] or in the class"
        if names := " and of ".join(context.portless_targets):
            remedy = (
                f"the command of {names} has no {{port}}, so its address is unknown; "
                "pass it {port}, or set the target's `port` or the `host` of [load]"
            )
        refuse(f"no host for {' and '.join(without)}: {remedy}")
    for host in {environment.host or one.host for one in environment.user_classes if is_http(one)}:
        if host and "://" not in host:
            refuse(f"the host {host} has no scheme: write http://{host}")
        elif host and re.match(r"https?://([\w.]+:\d+,)+[\w.]+:\d+(/|$)", host):
            refuse(
                f'an HTTP user takes one address, not {host}; in [load] set host = "http://{{NAME.host}}:{{NAME.port}}"'
            )
    is_endless = any(not group.is_finite for group in profile_of(environment).groups)
    if is_endless and not (worker or context.has_end or environment.shape_class):
        refuse("the locustfile has no load shape and no run time is set; set one, such as -t 60s")
    if environment.shape_class and not worker and environment.web_ui is None and options_of(environment).run_time:
        _end_in_time(environment)


def _end_in_time(environment: Environment) -> None:
    """End a load shape when the run time is over. Locust itself ignores `-t` while a shape runs."""

    run_time_s = options_of(environment).run_time

    def end() -> None:
        if not (greenlet := runner_of(environment).shape_greenlet):
            return
        extension, shape = COMMANDER.require(environment), environment.shape_class
        if extension.run and extension.timer.has_started and not _has_ended(shape):
            text = (
                f"the run time of {run_time_s:g} s ended the load before the shape {type(shape).__name__} had ended; "
                "any later stages did not run"
            )
            step = "raise the run time or leave it out to run the whole shape, or add --tolerate early-end"
            append_observation(extension.run, Observation(EARLY_END, "", text, next_step=step))
        greenlet.kill(block=False)  # Locust waits for it, and then ends the load

    @environment.events.test_start.add_listener  # type: ignore[untyped-decorator]
    def on_test_start(**_: Any) -> None:
        COMMANDER.require(environment).timer.after(run_time_s, end)


def _has_ended(shape: Any) -> bool:
    """Ask the shape once more: Locust asks only once a second, and it may end together with the run time."""
    with contextlib.suppress(Exception), gevent.Timeout(_LAST_TICK_WITHIN_S, False):
        return shape.tick() is None
    return False


def _lacks_host(user_class: Any) -> bool:
    """Whether it needs a host and has none; a user that fires its events by hand may need none."""
    return user_class.host is None and (is_http(user_class) or hasattr(user_class, "client_class"))
