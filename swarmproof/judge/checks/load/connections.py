"""The held and dropped connections of a load: their observations, their figures and their summary."""

from collections import Counter
from collections.abc import Iterator
from typing import Any

from swarmproof.core.listing import name_some
from swarmproof.core.message import SEE_EXAMPLES, SERVER_LOG
from swarmproof.core.portable import system
from swarmproof.core.redaction import redact
from swarmproof.core.units import NS_PER_S
from swarmproof.judge.holding import holding_classes, peak_open
from swarmproof.judge.kinds import DROPPED_CONNECTION, NOT_HELD
from swarmproof.judge.verdict import grouped, plural
from swarmproof.records.measurements.connection_account import ConnectionAccount, DropCause
from swarmproof.records.measurements.latency import FAILED, LatencyStore
from swarmproof.records.measurements.load_account import ClassAccount
from swarmproof.records.measurements.roles import Role
from swarmproof.records.run.observations import Observation


def observations_of_connections(latency: LatencyStore) -> Iterator[Observation]:
    """The subject of a drop is its close code, so that a tolerance can name the expected one."""
    holding = holding_classes(latency)
    for name, account in sorted(latency.evidence.load.classes.items()):
        kind = NOT_HELD if name in holding else DROPPED_CONNECTION
        for cause, _ in drop_counts(account.connections):
            code, text = str(cause.code or ""), redact(f"a connection of {name} was dropped: {cause}")
            tolerance = system.quote(f"drops{{{code}}}") if code else "drops"
            step = f"look up those connections in {SERVER_LOG}; if that is expected, add --tolerate {tolerance}"
            for second, count in account.connections.drops[cause].items():
                yield Observation(kind, code, text, second * NS_PER_S, count=count, next_step=step)
        if name in holding:
            yield from _of_holding_class(latency, name, account)


def _of_holding_class(latency: LatencyStore, name: str, account: ClassAccount) -> Iterator[Observation]:
    for second, count in account.connections.abandoned.items():
        yield Observation(NOT_HELD, "", f"{name} gave up a connection after an error", second * NS_PER_S, count=count)
    peak, users = peak_open(account.connections), max(account.running.values(), default=0)
    attempts = (counts for row, counts in account.requests.items() if latency.evidence.role_of(row) is Role.CONNECT)
    if peak < users and any(counts[FAILED] for counts in attempts):
        text = f"at most {grouped(peak)} of {grouped(users)} {name} users were connected at once"
        step = SEE_EXAMPLES
        yield Observation(NOT_HELD, "", text, next_step=step)


def drop_counts(connections: ConnectionAccount) -> list[tuple[DropCause, int]]:
    """Return the number of drops for each cause, the most frequent first."""
    return Counter({cause: seconds.total() for cause, seconds in connections.drops.items()}).most_common()


def _code_counts(connections: ConnectionAccount) -> list[tuple[DropCause, int]]:
    """As `drop_counts`, but by close code alone. Drops without one are left out."""
    counts = Counter[DropCause]()
    for cause, count in drop_counts(connections):
        if cause.code is not None:
            counts[DropCause(cause.code, "")] += count
    return counts.most_common()


def connection_figures(connections: ConnectionAccount) -> dict[str, Any]:
    """Return the entry `connections` of a class in verdict.json."""
    return {
        "opened": connections.opened.total(),
        "peak": peak_open(connections),
        "held": connections.held,
        "dropped": connections.dropped.total(),
        "abandoned": connections.abandoned.total(),
        "drops": [
            {"code": cause.code, "reason": redact(cause.reason), "count": count}
            for cause, count in drop_counts(connections)
        ],
    }


def describe_connections(connections: ConnectionAccount, causes_named: int = 2, *, with_reasons: bool = True) -> str:
    """Such as `5 connections held, 13 dropped (13 × code 4403 token expired)`. A reason may be the server's text."""
    text = f"{plural(connections.held, 'connection')} held"
    if (peak := peak_open(connections)) < connections.held:
        text += f" (up to {grouped(peak)} at once)" if peak else " (each for under a second)"
    counts = drop_counts(connections) if with_reasons else _code_counts(connections)
    causes = [redact(f"{grouped(count)} × {cause}") for cause, count in counts]
    text += f", {grouped(connections.dropped.total()) if connections.drops else 'none'} dropped"
    text += f" ({name_some(causes, causes_named)})" * bool(causes)
    abandoned = connections.abandoned.total()
    return f"{text}, {grouped(abandoned)} given up by the client" if abandoned else text
