"""The report's contents for simulated users."""

from dataclasses import replace
from pathlib import Path

from swarmproof.judge.checks.availability import liveness
from swarmproof.judge.public_check import as_check
from swarmproof.judge.verdict import Verdict
from swarmproof.records.run_directory import RunDirectory
from swarmproof.report.contents import Contents


def contents_of(crowd):
    case = crowd.case()
    contents = Contents(RunDirectory(Path("missing")), crowd.facts, latency=case.latency)
    contents.faults += [replace(fault, effect_ns=fault.requested_ns) for fault in case.faults]
    contents.use_verdict(Verdict([as_check(liveness.assess(case))]))
    return contents
