"""Finds the backlogs whose server was killed. Its kernel goes on sending what was queued, so they look alive."""

from collections.abc import Iterator, Sequence
from dataclasses import replace

from swarmproof.core.yielding import interruptible
from swarmproof.judge.outages.affected import Clients
from swarmproof.judge.outages.detection import RELAPSE_S
from swarmproof.judge.outages.subjects import Requests
from swarmproof.judge.outages.users.fates import FaultWindow
from swarmproof.records.service.interruptions import Interruption, InterruptionKind


def with_dead_backlogs(requests: Requests, windows: Sequence[FaultWindow]) -> Iterator[Interruption]:
    """Yield the interruptions. A backlog counts as old messages from such a kill on, and is otherwise left out."""
    for row in interruptible(requests.interruptions):
        if row.kind is not InterruptionKind.BACKLOG:
            yield row
        elif kill := next((window.impact for window in windows if _has_cut(window, row, requests)), None):
            at_s = kill.begin_s
            yield replace(row, kind=InterruptionKind.OLD_MESSAGES, first_s=at_s, noticed_s=at_s, last_noticed_s=at_s)


def _has_cut(window: FaultWindow, row: Interruption, requests: Requests) -> bool:
    """Whether it ended every server that the row's class connected to, long before the row's last read.

    An end that was seen before the outage was over has its own row of old messages.
    """
    impact = window.impact
    is_read_late = max(impact.injected_s + RELAPSE_S, window.over_s) < row.last_s
    if not (impact.fault.ends_nodes and row.first_s < impact.begin_s and is_read_late):
        return False
    clients, ports = Clients(requests.info.to_json(), ()), requests.latency.evidence.load.classes[row.class_name].ports
    return bool(ports) and all(clients.hit_all_behind(impact.fault, [f":{port}"]) for port in ports)
