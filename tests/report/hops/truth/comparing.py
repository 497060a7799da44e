"""Runs a case, and computes each figure twice: from hops.jsonl, and from the service's log."""

import time
from collections.abc import Sequence
from pathlib import Path
from typing import NamedTuple

from swarmproof.records.hops import HopRow, read_hops
from swarmproof.report.hops.figures import HopMeans
from tests.report.hops.truth.cases import Case
from tests.support.real_runs import RealRun, count_in

#: The compared seconds begin after the first, in which the users connect.
SETTLING_S, COMPARED_S = 1.5, 6.0


class Call(NamedTuple):
    sent_s: float
    begun_s: float
    answered_s: float


class Figures(NamedTuple):
    calls_per_s: float
    replies_per_s: float
    unanswered: float
    oldest_s: float
    #: A log shows it only for gunicorn's sync workers, which accept a connection when they begin its call.
    unaccepted: float | None


class Compared(NamedTuple):
    service: str
    recorded: Figures
    logged: Figures
    #: By how much the queue grows in a row. A row's last reading is at its end, so it leads the mean.
    growth: float
    callers: set[str]
    rows: Sequence[HopRow]


def compare(case: Case, folder: Path) -> list[Compared]:
    served = count_in(folder / "app.log")
    with RealRun(folder) as run:
        run.start(case.plan(folder), "--tolerate=lag", users=case.users, workers=case.workers, until_stopped=True)
        run.after(1, served)
        run.hold(SETTLING_S)
        begin_s, offset_s = time.monotonic(), time.time() - time.monotonic()
        if case.is_paused:
            run.fault("pause app", for_s=COMPARED_S / 2)
        run.hold(COMPARED_S)
        end_s = time.monotonic()
        (folder / "relief").touch()
        # Longer than the kernel waits between its attempts to connect, within a run of this length.
        run.hold(9 if case.backlog < case.users else 1)
        run.wait_for(lambda: _calls(folder / "app.log", offset_s)[-1].sent_s > end_s + 0.5, "the end of the queue")
        record = read_hops(run.stop().directory)
    assert record
    assert not record.layout.unavailable, record
    rows = [row for row in record.rows if begin_s <= row.begin_ns / 1e9 and row.end_ns / 1e9 <= end_s]
    means, found = HopMeans(rows), []
    for service in ("nginx", "app") if case.nginx else ("app",):
        is_sync = service == "app" and case.server == "sync"
        calls, period = _calls(folder / f"{service}.log", offset_s), (rows[0].begin_ns / 1e9, rows[-1].end_ns / 1e9)
        logged = _logged(calls, *period)
        logged = logged if is_sync else logged._replace(unaccepted=None)
        growth = abs(logged.calls_per_s - logged.replies_per_s) * max(row.length_s for row in rows)
        recorded = Figures(*(getattr(means.into(service), name) for name in Figures._fields))
        callers = {hop.caller for hop, figures in means.hops.items() if hop.callee == service and figures.calls_per_s}
        found.append(Compared(service, recorded, logged, growth, callers, rows))
    return found


def _calls(log: Path, offset_s: float) -> list[Call]:
    return [Call(*(float(word) - offset_s for word in line.split())) for line in log.read_text().split("\n")[:-1]]


def _logged(calls: Sequence[Call], begin_s: float, end_s: float) -> Figures:
    def share(from_s: float, until_s: float) -> float:
        return max(min(until_s, end_s) - max(from_s, begin_s), 0) / (end_s - begin_s)

    return Figures(
        sum(begin_s < call.sent_s <= end_s for call in calls) / (end_s - begin_s),
        sum(begin_s < call.answered_s <= end_s for call in calls) / (end_s - begin_s),
        sum(share(call.sent_s, call.answered_s) for call in calls),
        max(min(call.answered_s, end_s) - call.sent_s for call in calls if call.answered_s > begin_s),
        sum(share(call.sent_s, call.begun_s) for call in calls),
    )
