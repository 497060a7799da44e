"""Synthetic runs of builds with given response times, failures and verdicts."""

from collections.abc import Mapping
from pathlib import Path

import numpy as np

from swarmproof.records.measurements.latency import FAILED, OK, LatencyLog, LatencyRecorder
from swarmproof.records.run_directory import RunDirectory
from swarmproof.report.contents import Contents
from swarmproof.report.reading import read_contents

S = 10**9
SHOP = {"GET /": 10, "GET /cart": 20, "POST /orders": 40}


def build(
    root: Path,
    number: int,
    times_ms: Mapping[str, float] = SHOP,
    *,
    seconds: int = 14,
    per_s: float = 6,
    fails: str = "",
    every: int = 3,
    hangs: str = "",
    lost: int | None = None,
    users: int = 20,
) -> Contents:
    """One in `every` requests named `fails` fails, and one named `hangs` takes 3 s. `lost` is for a ledger."""
    rng, run, recorder = (
        np.random.default_rng(number),
        RunDirectory.create(root / str(number), "shop"),
        LatencyRecorder(),
    )
    for name, time_ms in times_ms.items():
        for place, factor in enumerate(rng.lognormal(0, 0.1, int(seconds * per_s))):
            end_ns = 1000 * S + int(place * S / per_s)
            sent_ns = end_ns - (3 * S if name == hangs and place == 40 else int(time_ms * factor * 1e6))
            recorder.record(name, sent_ns, sent_ns, end_ns, FAILED if name == fails and place % every == 0 else OK)
    log = LatencyLog(run.latency_dir / "a.msgpack", "a")
    log.append(recorder.take())
    log.close()
    load = {"start_ns": 1000 * S, "end_ns": (1000 + seconds) * S, "users": users}
    facts = {"name": "shop", "start_time": 1.7e9 + 3600 * number, "labels": {"build": str(number)}, "load": load}
    run.write_json("run.json", facts)
    verdict = "invalid" if lost else "valid"
    counts = {"ledger": "orders", "acknowledged": 700, "acknowledged_writes": 700, "lost": lost, "lost_writes": lost}
    check = {"name": "ledger orders", "verdict": verdict, "reason": "the reply was SECRET", "evidence": counts}
    checks = [] if lost is None else [check]
    run.write_json("verdict.json", {"verdict": verdict, "summary": "the reply was SECRET", "checks": checks})
    return read_contents(run)
