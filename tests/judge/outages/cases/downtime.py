"""Simulated services whose outages are known."""

from swarmproof.judge.outages.costs import write_outages
from swarmproof.records.measurements import latency
from swarmproof.records.run.faults import append_fault
from swarmproof.records.run_directory import RUN_JSON, RunDirectory
from swarmproof.report.contents import Contents
from swarmproof.report.reading import read_contents
from tests.judge.outages.cases.curves import Curve, Load


def blocked(*periods: tuple[float, float]) -> Curve:
    return lambda at_s: next((end - at_s for begin, end in periods if begin <= at_s < end), 0) + 0.005


def analysed(load: Load, run: RunDirectory) -> Contents:
    run.write_json(RUN_JSON, load.facts)
    log = latency.LatencyLog(run.latency_dir / "w.msgpack", "w")
    log.append(load.recorder.take())
    log.close()
    for fault in load.faults:
        append_fault(run, fault)
    write_outages(run)
    return read_contents(run)
