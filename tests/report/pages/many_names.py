"""A synthetic run with 200 request names, of which one is slow, one fails and one is very long."""

from pathlib import Path

from swarmproof.records.measurements.latency import FAILED, OK, LatencyRecorder, LatencyStore
from swarmproof.records.run.faults import FaultRecord
from swarmproof.records.run_directory import RunDirectory
from swarmproof.report.contents import Contents

S = 10**9
SLOW, FAILING, LONG = "GET /page/150", "GET /page/170", "GET /" + "w" * 195
NAMES = [*(f"GET /page/{number}" for number in range(199)), LONG]


def many_names(*, slow_s: float = 1.2, has_fault: bool = False) -> Contents:
    """Each name has a request a second for 20 s. The long name is the second slowest, and the rarest is `SLOW`."""
    recorder, store = LatencyRecorder(), LatencyStore(None, 1000 * S, 1022 * S)
    for place, name in enumerate(NAMES):
        took_ns = round(S * {SLOW: slow_s, LONG: 0.09}.get(name, 0.0005 + place / 10**5))
        for second in range(1000, 1019 if name == SLOW else 1020):
            sent_ns = second * S + place * 10**6
            recorder.record(name, sent_ns, sent_ns, sent_ns + took_ns, FAILED if name == FAILING else OK)
    store.add(recorder.take())
    contents = Contents(RunDirectory(Path("run")), {"title": LONG}, latency=store)
    if has_fault:
        times = {"requested_ns": 1008 * S, "effect_ns": 1008 * S, "healed_ns": 1014 * S}
        contents.faults.append(FaultRecord(1, "link", "db", took_effect=True, **times))
    return contents
