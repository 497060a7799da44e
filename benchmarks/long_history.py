"""CPU time and peak memory of everything that reads a long history of keys: `python -m benchmarks.long_history`.

Each run is generated: 10,000 puts, gets, cas and appends a second, a kill every five minutes, and final reads. Each
step is a separate process. Exit code 1 if a step exceeds 1 GB, its time is not linear, or a count is wrong.
"""

import argparse
import random
import sys
import tempfile
from concurrent.futures import ProcessPoolExecutor
from pathlib import Path
from typing import Final

import msgpack

from benchmarks.long_run import STEPS, measure
from swarmproof.core.units import NS_PER_S
from swarmproof.records.histories.operations import COMPLETE, FLAG_FINAL, FORMAT_VERSION, INVOKE, MAGIC
from swarmproof.records.integrity.file_list import write_file_list
from swarmproof.records.measurements.latency import OK, LatencyLog, LatencyRecorder
from swarmproof.records.run.faults import FaultRecord, append_fault
from swarmproof.records.run_directory import RUN_JSON, VERDICT_JSON, RunDirectory

BUDGET_MB: Final = 1_000
#: How much the time for each operation may grow from one size to the next.
BUDGET_GROWTH: Final = 1.5
_RATE, _CLIENTS, _START_S, _KILL_EVERY_S = 10_000, 100, 1_000, 300
_STEP_NS: Final = NS_PER_S // _RATE
#: For even and for odd keys.
_OPS: Final = (("put", "get", "get", "cas"), ("append", "append", "get"))


def generate(run: RunDirectory, operations: int, keys: int, claim: str, *, loses_all: bool) -> int:
    """Write a run whose last operations are the final reads. Return the number of writes."""
    run.prepare()
    rng, pack, latency = random.Random(1), msgpack.Packer().pack, LatencyRecorder()
    log = LatencyLog(run.latency_dir / "worker-1.msgpack", "worker-1")
    values: list[str | None] = [None] * keys
    writes, of_users, start_ns = 0, operations - keys, _START_S * NS_PER_S
    with (run.operations_dir / "worker-1.msgpack").open("wb") as file:
        file.write(pack([MAGIC, FORMAT_VERSION, "worker-1", 0, 0]))
        for number in range(operations):
            is_final = number >= of_users
            key = number - of_users if is_final else rng.randrange(keys)
            op = "get" if is_final else rng.choice(_OPS[key % 2])
            call_ns = start_ns + number * _STEP_NS + is_final * NS_PER_S
            return_ns = call_ns + (_CLIENTS - 1) * _STEP_NS
            before, written = None if is_final and loses_all else values[key], None if op == "get" else f"v{number};"
            if written:
                writes += 1
                values[key] = (before or "") + written if op == "append" else written
            expect, ok = (before, True) if op == "cas" else (None, None)
            flags = FLAG_FINAL * is_final
            file.write(pack([INVOKE, number, number % _CLIENTS, op, f"k{key}", written, expect, flags, 1, call_ns]))
            file.write(pack([COMPLETE, number, "ok", return_ns, None if written else before, ok, None, 1, 1, ""]))
            if not is_final:
                latency.record(f"kv {op}", call_ns, call_ns, return_ns, OK)
                if number % _RATE == 0 or number == of_users - 1:
                    log.append(latency.take())
    log.close()
    for number, at_s in enumerate(range(5, of_users // _RATE - 15, _KILL_EVERY_S), 1):
        fault = FaultRecord(number, "kill", "follower", "n2", elapsed_s=at_s, took_effect=True)
        fault.requested_ns = fault.effect_ns = start_ns + at_s * NS_PER_S
        fault.healed_ns = fault.requested_ns + NS_PER_S
        append_fault(run, fault)
    load = {"start_ns": start_ns, "end_ns": start_ns + of_users * _STEP_NS, "users": _CLIENTS}
    run.write_json(RUN_JSON, {"load": load, "claims": claim, "claims_stated": True, "lists_records": True})
    return writes


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--operations", type=int, nargs="+", default=[300_000, 1_000_000])
    parser.add_argument("--per-key", type=int, default=100, help="operations on each key")
    parser.add_argument("--claim", default="linearizable")
    parser.add_argument("--lose-all", action="store_true", help="the final reads find nothing")
    options = parser.parse_args()
    print("| operations | step | CPU s | µs each | peak MB |\n|---|---|---|---|---|")
    previous_us: dict[str, float] = {}
    holds = True
    for operations in options.operations:
        with tempfile.TemporaryDirectory() as folder:
            run, keys = RunDirectory(Path(folder)), max(1, operations // options.per_key)
            with ProcessPoolExecutor(1) as pool:  # the steps would inherit this process's peak memory
                writes = pool.submit(
                    generate, run, operations, keys, options.claim, loses_all=options.lose_all
                ).result()
            for step in ("outages", "check", "report"):
                cpu_s, peak_mb = measure([*STEPS[step], folder], int(options.lose_all and step == "check"))
                each_us = cpu_s * 1e6 / operations
                print(f"| {operations:,} | {step} | {cpu_s:.1f} | {each_us:.1f} | {peak_mb:.0f} |", flush=True)
                holds &= peak_mb <= BUDGET_MB and each_us <= BUDGET_GROWTH * previous_us.get(step, each_us)
                previous_us[step] = each_us
                if step == "outages":
                    write_file_list(run)
            verdict = run.read_json(VERDICT_JSON)
        evidence = next(check for check in verdict["checks"] if check["name"] == "durability")["evidence"]
        found = verdict["operations"], evidence["acknowledged_writes"], evidence["lost_writes"]
        if found != (expected := (operations, writes, writes * options.lose_all)):
            sys.exit(f"operations, writes and lost writes are {found} instead of {expected}")
    if not holds:
        sys.exit(f"each step must take linear time and at most {BUDGET_MB} MB")


if __name__ == "__main__":
    main()
