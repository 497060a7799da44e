"""Synthetic runs to compare."""

import random
from pathlib import Path

from swarmproof.records.measurements.latency import LatencyLog, LatencyRecorder
from swarmproof.records.run_directory import RunDirectory

S = 10**9


def loaded_run(
    root: Path, seed: int, *, mean_ms: float = 2.0, seconds: int = 30, per_s: int = 150, name: str = "demo"
) -> RunDirectory:
    """A run of one operation whose times are exponential around `mean_ms`."""
    rng = random.Random(seed)
    run = RunDirectory.create(root, name)
    recorder = LatencyRecorder()
    for second in range(seconds):
        for place in range(per_s):
            end_ns = (1000 + second) * S + place * S // per_s
            took_ns = int(rng.expovariate(1 / mean_ms) * 1_000_000) + 200_000
            recorder.record("envelope echo", end_ns - took_ns, end_ns - took_ns, end_ns)
    log = LatencyLog(run.latency_dir / "a.msgpack", "a")
    log.append(recorder.take())
    log.close()
    facts = {"name": name, "seed": seed, "start_ns": 1000 * S, "end_ns": 2000 * S, "start_time": 1.7e9 + seed}
    run.write_json("run.json", facts | {"plan": {"load": {"users": 20}, "seed": seed}, "versions": {"python": "3.12"}})
    run.write_json("verdict.json", {"verdict": "valid", "summary": "all is well", "checks": []})
    return run
