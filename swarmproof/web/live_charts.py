"""The series and outage bands of the live page, from the same timelines and functions as the report's."""

from collections.abc import Mapping, Sequence
from typing import Any, Final

from swarmproof.core.intervals import joined
from swarmproof.core.units import NS_PER_S
from swarmproof.core.yielding import interruptible
from swarmproof.judge.outages.charts import COLUMNS, PERIODS, Chart, periods_cell, time_axis
from swarmproof.judge.outages.impact import find_outages
from swarmproof.judge.outages.periods import Period
from swarmproof.judge.outages.request_timeline import Timeline
from swarmproof.judge.outages.subjects import Requests
from swarmproof.records.measurements.latency import LatencyStore
from swarmproof.records.run.faults import FaultRecord
from swarmproof.records.run.run_info import RunInfo
from swarmproof.web.monitoring.page_work import BackgroundResults

#: More points than this on a time axis show nothing more; each point of a longer run covers several seconds.
MAX_POINTS: Final = 300

_Rows = dict[int, dict[str, str]]
_Series = tuple[range, dict[str, list[float | None]]]


class LiveCharts:
    """Caches what the page has drawn of one run's `store`. `until_s` is the first second that is not complete yet."""

    def __init__(self, store: LatencyStore) -> None:
        self.store = store
        self.background = BackgroundResults()
        self._chart = Chart()

    def series(self, zero_s: float, until_s: int | None) -> _Series:
        """Return the time axis and the series of all requests. `until_s` is None once the load has ended."""
        line = Timeline(self.store, None, end_s=until_s)

        def read() -> _Series:
            axis = time_axis(line, MAX_POINTS, until_s)
            # Each new width reads the whole run again, so widths double.
            axis = range(axis.start, axis.stop, 1 << (axis.step - 1).bit_length())
            return axis, self._chart.series(line, axis, zero_s)

        inputs = zero_s, until_s, line.end_s, line.outcomes()
        found = self.background.get("series", inputs, read, is_incremental=True)
        return found or (range(0), {column: [] for column in COLUMNS})

    def outage_rows(self, faults: Sequence[FaultRecord], facts: Mapping[str, Any], until_s: int | None) -> _Rows:
        """Return the outage periods so far by fault id, as outages.csv will have them."""
        return self._outages(faults, facts, until_s)[0]

    def unplanned_outages(
        self, faults: Sequence[FaultRecord], facts: Mapping[str, Any], until_s: int | None
    ) -> list[Period]:
        """Return the periods so far of the outages that no fault caused, in seconds of the monotonic clock."""
        return self._outages(faults, facts, until_s)[1]

    def _outages(
        self, faults: Sequence[FaultRecord], facts: Mapping[str, Any], until_s: int | None
    ) -> tuple[_Rows, list[Period]]:
        faults = [fault for fault in faults if until_s is None or fault.requested_ns < until_s * NS_PER_S]

        def find() -> tuple[_Rows, list[Period]]:
            found = find_outages(Requests(self.store, RunInfo.from_json(facts), until_s), faults)
            impacts = interruptible(found.impacts)
            rows = {impact.fault.id: {PERIODS: periods_cell(impact.downtime)} for impact in impacts}
            return rows, joined((one.begin_s, one.end_s) for one in found.unplanned if not one.is_doubtful)

        return self.background.get("outages", (faults, until_s, self.store.outcomes()), find) or ({}, [])
