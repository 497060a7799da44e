"""Examples of failures beside the services' log lines, as the report and the live page show them."""

import contextlib
import math
from collections import defaultdict
from collections.abc import Iterable, Sequence
from dataclasses import replace
from datetime import UTC, datetime
from typing import Any, Final

from swarmproof.core.units import NS_PER_S, NS_PER_US
from swarmproof.core.yielding import interruptible
from swarmproof.records.derived.reach import FaultReach
from swarmproof.records.examples.logs import ExampleLogs
from swarmproof.records.examples.selection import words_of
from swarmproof.records.examples.stored import MAX_EXAMPLES, PRIVATE_EXAMPLES, Example
from swarmproof.records.run.faults import FaultPeriod, FaultRecord
from swarmproof.records.run_directory import RunDirectory
from swarmproof.records.service.interruptions import Interruption, InterruptionEnd, InterruptionKind
from swarmproof.records.service.routes import route_of
from swarmproof.report.failures import cut
from swarmproof.report.numbers import duration
from swarmproof.report.topics.services import log_text

_TITLE_CHARS: Final = 110


def examples_view(
    run: RunDirectory,
    examples: Sequence[Example],
    logs: ExampleLogs,
    start_ns: int,
    interruptions: Iterable[Interruption] | None = None,
) -> dict[str, Any]:
    """Return a `note`, and the `groups` of examples with one reason.

    With the `interruptions` of a finished run, the group that was seen last after a fault comes first. Without them new
    groups come last, because the live page updates its list in place.
    """
    groups = defaultdict[object, list[Example]](list)
    for example in interruptible(_without_passing_redirects(examples, interruptions)):
        exchange = example.exchange
        reply = "" if example.is_redirect else exchange.comparable
        words = words_of(f"{example.operation} {exchange.error}", 0), words_of(reply)
        groups[exchange.status, example.is_after_heal, words].append(example)
    ordered = list(groups.values())
    if interruptions is not None:
        ordered.sort(key=lambda group: -max(example.at_ns if example.fault else 0 for example in group))
    note = (
        f"After {MAX_EXAMPLES} examples, a run keeps only failures that last." if len(examples) >= MAX_EXAMPLES else ""
    )
    if run.file(PRIVATE_EXAMPLES).exists():
        note = f"Logs are private, so the examples are only in {PRIVATE_EXAMPLES} in the run directory."
    return {
        "note": note,
        "groups": [
            {
                "title": _title(first),
                "reason": cut(
                    ("" if first.is_exception or first.is_redirect else first.exchange.reason) or first.exchange.error,
                    _TITLE_CHARS,
                ),
                "examples": [_example_view(example, logs, start_ns) for example in interruptible((first, *others))],
            }
            for first, *others in ordered
        ],
    }


def within_reach(
    examples: Sequence[Example], logs: ExampleLogs, reach: FaultReach, faults: Sequence[FaultRecord]
) -> tuple[list[Example], ExampleLogs]:
    """Return the examples without a fault that cannot reach them, and the logs without those of other servers."""
    kept, its_logs = [], dict(logs)
    for example in interruptible(examples):
        reaching = reach.faults_of_name(faults, example.operation)
        is_unreached = len(reaching) < len(faults) and example.fault not in map(_title_of, reaching)
        kept.append(replace(example, fault="", is_after_heal=False) if is_unreached else example)
        if servers := reach.servers_behind([example.operation]):
            members = {name for server in servers for name in server.member_names}
            its_logs[example.at_ns] = {
                name: lines for name, lines in logs.get(example.at_ns, {}).items() if name in members
            }
    return kept, its_logs


def _title_of(fault: FaultRecord) -> str:
    return FaultPeriod.of(fault).title


def _without_passing_redirects(
    examples: Sequence[Example], interruptions: Iterable[Interruption] | None
) -> list[Example]:
    """A healthy page may redirect now and then. Until the end shows what has lasted, only a fault makes it suspect."""
    if interruptions is None:
        return [example for example in examples if example.fault or not example.is_redirect]
    since_s = defaultdict[str, float](lambda: math.inf)
    for row in interruptible(interruptions):
        if row.kind is InterruptionKind.REDIRECT and row.ending is not InterruptionEnd.SERVED:
            route = route_of(row.name)
            since_s[route] = min(since_s[route], row.first_s)
    return [
        example
        for example in examples
        if not example.is_redirect or example.at_ns / NS_PER_S >= since_s[route_of(example.operation)]
    ]


def _title(example: Example) -> str:
    title = example.operation if example.is_exception else f"{example.operation} {example.exchange.status}".strip()
    return f"{title}, after the fault" if example.is_after_heal else title


def _example_view(example: Example, logs: ExampleLogs, start_ns: int) -> dict[str, Any]:
    exchange, when = example.exchange, f"{(example.at_ns - start_ns) / NS_PER_S:.1f} s"
    with contextlib.suppress(ValueError, OverflowError, OSError):
        when += f" ({datetime.fromtimestamp(example.time, UTC):%H:%M:%S} UTC)"
    facts = [
        ("time", f"{when}, after {duration(example.took_ns / NS_PER_US)}" if example.took_ns else when),
        ("after the end of" if example.is_after_heal else "during", example.fault),
        ("preceding request" if example.is_exception else "request", exchange.request),
        ("status", exchange.status),
        ("exception" if example.is_exception else "error", exchange.error),
        *exchange.ids,
    ]
    return {
        "facts": [fact for fact in facts if fact[1]],
        "reply": exchange.reply,
        "logs": [(service, log_text(lines, start_ns)) for service, lines in logs.get(example.at_ns, {}).items()],
    }
