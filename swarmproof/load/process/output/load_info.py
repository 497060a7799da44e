"""Collects entries for the part `load` of run.json from Locust's options and the recorded latencies."""

import sys
import time
from typing import TYPE_CHECKING, Any

from swarmproof.core.redaction import redact_data
from swarmproof.load.control import fast_requests
from swarmproof.load.control.planned_times import stages_s
from swarmproof.load.locust_adapter.environment.parts import options_of
from swarmproof.load.options.own import own_option
from swarmproof.load.options.run_settings import RunSettings
from swarmproof.load.process.measuring.generator_health import GeneratorHealth
from swarmproof.load.process.measuring.load_options import load_options
from swarmproof.load.process.output.redacted_output import newest_parser
from swarmproof.load.script.user_errors import user_errors
from swarmproof.load.startup.run_directory import scenario_of
from swarmproof.records.measurements.evidence import TASKS_STARTED, TASKS_WITH_REQUEST
from swarmproof.records.measurements.latency import LatencyStore
from swarmproof.records.run.load_info import LoadInfo, Unanswered, UserError, Waiting
from swarmproof.records.run.versions import versions

if TYPE_CHECKING:
    from locust.env import Environment


def describe_load(environment: Environment, role: str, start_ns: int, clock: list[int], rate: str) -> dict[str, Any]:
    """Return the entries that are known when the load starts. `clock` is a reading of the clock of `start_ns`."""
    options, parser = options_of(environment), newest_parser()
    return LoadInfo(
        locustfile=scenario_of(options),
        locustfile_paths=redact_data(str(getattr(options, "locustfile", "") or "")),
        users=options.num_users,
        spawn_rate=options.spawn_rate,
        host=redact_data(environment.host),
        replaced_hosts=RunSettings.of(options).replaced_hosts or None,
        role=role,
        start_ns=start_ns,
        start_time=time.time(),
        clock=(clock[0], clock[1]),
        rate=rate,
        versions=versions(),
        arguments=without_secrets(sys.argv[1:]),
        options=load_options(parser, options) if parser else None,
        run_time_s=getattr(options, "run_time", None),
        stages_s=stages_s(environment),
        has_shape=environment.shape_class is not None,
        has_warm_up=RunSettings.of(options).is_warming_up,
        fast_requests=fast_requests.is_requested(options),
    ).to_json()


def kernel_times(options: Any, health: GeneratorHealth) -> dict[str, Any]:
    """With `--receive-times kernel`, return the entry that says whether the kernel timestamped the replies."""
    is_required = own_option(options, "receive_times", "") == "kernel"
    return LoadInfo(kernel_times=health.knows_unread if is_required else None).to_json()


def evidence_of(store: LatencyStore) -> dict[str, Any]:
    """Return the entries on the locustfile's exceptions, idle users, exhausted resources and unanswered requests."""
    waits = {name: Waiting(count=count, longest_s=us / 1e6) for name, (count, us) in store.unanswered().items()}
    started, with_request = (store.evidence.activity[key].total() for key in (TASKS_STARTED, TASKS_WITH_REQUEST))
    return LoadInfo(
        tasks_without_request=started - with_request if started else None,
        user_errors=[UserError.from_json(one) for one in user_errors(store.evidence)],
        idle_users=store.evidence.idle,
        refused_by_this_machine=store.evidence.refused,
        unanswered=Unanswered(
            count=sum(one.count for one in waits.values()),
            longest_s=max((one.longest_s for one in waits.values()), default=0.0),
            operations=waits,
        ),
    ).to_json()


def without_secrets(arguments: list[str]) -> list[str]:
    """Return a command line with the values of passwords, tokens and keys redacted."""
    return list(redact_data(arguments))
