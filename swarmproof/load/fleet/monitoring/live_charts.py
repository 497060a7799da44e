"""The series and outage bands of the live page, from the same timelines and functions as the report's."""

import time
from collections.abc import Mapping, Sequence
from typing import Any, Final

import gevent

from swarmproof.core.intervals import joined
from swarmproof.core.units import NS_PER_S
from swarmproof.judge.outages.charts import PERIODS, Chart, periods_cell, time_axis
from swarmproof.judge.outages.impact import Outages
from swarmproof.judge.outages.periods import Period
from swarmproof.judge.outages.request_timeline import Timeline
from swarmproof.judge.outages.subjects import Requests
from swarmproof.load.fleet.load_control.time_slices import PAUSE_S
from swarmproof.records.measurements.latency import LatencyStore
from swarmproof.records.run.faults import FaultRecord
from swarmproof.records.run.run_info import RunInfo

#: More points than this on a time axis show nothing more; each point of a longer run covers several seconds.
MAX_POINTS: Final = 300
#: This process may generate the load. Finding outages reads the whole run, so it may take only this share of its time.
_MAX_SHARE: Final = 0.02
#: After this much work, the users get a turn.
_SLICE_S: Final = 0.002


class LiveCharts:
    """Caches what the page has drawn of one run's `store`. `until_s` is the first second that is not complete yet."""

    def __init__(self, store: LatencyStore) -> None:
        self.store = store
        self._chart = Chart(self._pause)
        self._slice_ends = 0.0
        self._rows: dict[int, dict[str, str]] = {}
        self._unplanned: list[Period] = []
        self._rows_of: object = None
        self._rows_fresh_until = 0.0

    def series(self, zero_s: float, until_s: int | None) -> tuple[range, dict[str, list[float | None]]]:
        """Return the time axis and the series of all requests. `until_s` is None once the load has ended."""
        line = Timeline(self.store, None, end_s=until_s)
        axis = time_axis(line, MAX_POINTS, until_s)
        self._slice_ends = time.monotonic() + _SLICE_S
        return axis, self._chart.series(line, axis, zero_s)

    def outage_rows(
        self, faults: Sequence[FaultRecord], facts: Mapping[str, Any], until_s: int | None
    ) -> dict[int, dict[str, str]]:
        """Return the outage periods so far by fault id, as outages.csv will have them."""
        self._find_outages(faults, facts, until_s)
        return self._rows

    def unplanned_outages(
        self, faults: Sequence[FaultRecord], facts: Mapping[str, Any], until_s: int | None
    ) -> list[Period]:
        """Return the periods so far of the outages that no fault caused, in seconds of the monotonic clock."""
        self._find_outages(faults, facts, until_s)
        return self._unplanned

    def _find_outages(self, faults: Sequence[FaultRecord], facts: Mapping[str, Any], until_s: int | None) -> None:
        faults = [fault for fault in faults if until_s is None or fault.requested_ns < until_s * NS_PER_S]
        inputs = faults, until_s, self.store.outcomes()
        if inputs != self._rows_of and time.monotonic() >= self._rows_fresh_until:
            self._rows_of, self._rows_fresh_until, began = inputs, float("inf"), time.process_time()
            try:
                found = Outages(Requests(self.store, RunInfo.from_json(facts), until_s, self._pause), faults)
            finally:
                self._rows_fresh_until = time.monotonic() + (time.process_time() - began) / _MAX_SHARE
            self._rows = {impact.fault.id: {PERIODS: periods_cell(impact.downtime)} for impact in found.impacts}
            self._unplanned = joined((one.begin_s, one.end_s) for one in found.unplanned if not one.is_doubtful)

    def _pause(self) -> None:
        if time.monotonic() >= self._slice_ends:
            gevent.sleep(PAUSE_S)
            self._slice_ends = time.monotonic() + _SLICE_S
