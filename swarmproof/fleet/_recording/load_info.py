"""What run.json says of a load."""

import sys
import time
from pathlib import Path
from typing import Any

from swarmproof.fleet._recording.generator_health import Health
from swarmproof.own_options import own_option
from swarmproof.records._versions import versions
from swarmproof.records.evidence import Evidence
from swarmproof.records.latency import LatencyStore
from swarmproof.redaction import redact_data


def scenario_of(options: Any) -> str:
    """The name of the (first) locustfile, without its ending."""
    name = getattr(options, "locustfile", "") or "locust"
    return Path(str(name).split(",", maxsplit=1)[0]).stem


def describe_load(environment: Any, role: str, start_ns: int, clock: list[int], rate: str) -> dict[str, Any]:
    """When it begins. `start_ns` is of the monotonic clock that `clock` is a reading of."""
    options = environment.parsed_options
    return {
        "locustfile": scenario_of(options),
        "users": options.num_users,
        "spawn_rate": options.spawn_rate,
        "host": redact_data(environment.host),
        "role": role,
        "start_ns": start_ns,
        "start_time": time.time(),
        "clock": clock,
        "rate": rate,
        "versions": versions(),
        "arguments": without_secrets(sys.argv[1:]),
    }


def kernel_times(options: Any, health: Health) -> dict[str, Any]:
    """Whether the kernel said when replies came, for those who insisted on it (`--receive-times kernel`)."""
    return {"kernel_times": health.knows_unread} if own_option(options, "receive_times", "") == "kernel" else {}


def evidence_of(store: LatencyStore) -> dict[str, Any]:
    """What the processes know of themselves, and what was unanswered when the users were stopped."""
    found = store.evidence
    waits = store.unanswered()
    unanswered = {
        "count": sum(count for count, _ in waits.values()),
        "longest_s": max((longest_us for _, longest_us in waits.values()), default=0) / 1e6,
        "operations": {name: {"count": count, "longest_s": us / 1e6} for name, (count, us) in waits.items()},
    }
    return {
        "user_errors": user_errors(found),
        "idle_users": dict(found.idle),
        "refused_by_this_machine": dict(found.refused),
        "unanswered": unanswered,
    }


def user_errors(evidence: Evidence) -> list[dict[str, Any]]:
    """What the scenario's own code raised, the most frequent first."""
    return [
        {**place._asdict(), "message": raised.message, "count": raised.count}
        for place, raised in sorted(evidence.raised.items(), key=lambda item: -item[1].count)
    ]


def without_secrets(arguments: list[str]) -> list[str]:
    """A command line with the values of passwords, tokens and keys left out."""
    return list(redact_data(arguments))
