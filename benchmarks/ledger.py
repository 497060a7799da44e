"""CPU time and peak memory of `swarmproof check` on a run with a million ledger writes: `python -m benchmarks.ledger`.

Exit code 1 if a count is wrong or the budget is exceeded.
"""

import argparse
import random
import sys
import tempfile
import time
from collections import Counter
from concurrent.futures import ProcessPoolExecutor
from pathlib import Path

from benchmarks.long_run import measure
from swarmproof.exit_codes import EXIT_INVALID
from swarmproof.records.events import EventLog
from swarmproof.records.faults import FaultRecord, append_fault
from swarmproof.records.ledgers import LedgerLog, Reading
from swarmproof.records.operations import INFO, OK
from swarmproof.records.run_directory import RUN_JSON, VERDICT_JSON, RunDirectory
from swarmproof.report.ledgers import ledgers_of

BUDGET_CPU_S, BUDGET_MB = 10, 1000
WORKERS, CLIENTS, FAULTS = 4, 100, 10


def generate(path: Path, writes: int, by_id: bool) -> Counter[str]:
    """Write a run with 1% indeterminate, 0.1% lost and 0.1% duplicated writes. Returns the true counts."""
    run, chance = RunDirectory(path), random.Random(1)
    run.prepare()
    run.write_json(RUN_JSON, {"start_ns": time.monotonic_ns()})
    logs = [LedgerLog(EventLog(run.events_dir / f"w{n}.msgpack", f"w{n}"), "orders") for n in range(WORKERS)]
    table: list[str] = []
    truth: Counter[str] = Counter()
    for number in range(writes):
        log, ref = logs[number % WORKERS], f"r{chance.getrandbits(92):023x}"
        status, fate = INFO if chance.random() < 0.01 else OK, chance.random()
        copies = 0 if fate < 0.001 else 2 if fate < 0.002 else 1
        server_id = str(number) if by_id else None
        request = f'POST /orders {{"ref": "{ref}", "item": "book"}} -> {201 if status == OK else 504}'
        log.end_write(log.begin_write(number % CLIENTS, ref), ref, status, server_id=server_id, request=request)
        table += [server_id or ref] * copies
        truth["acknowledged"] += status == OK
        truth["lost"] += status == OK and not copies
        truth["duplicated"] += copies > 1
        if number % (writes // FAULTS + 1) == 1:
            now = time.monotonic_ns()
            append_fault(run, FaultRecord(number, "kill", "app", requested_ns=now, healed_ns=now, took_effect=True))
    chance.shuffle(table)
    logs[0].proof(table[0])
    logs[0].end_read(logs[0].begin_read(), table, Reading())
    for log in logs:
        log.log.close()
    return truth


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--writes", type=int, default=1_000_000)
    writes = parser.parse_args().writes
    is_within_budget = True
    for name, by_id in (("refs", False), ("server ids", True)):
        # In another process, because a child's peak memory starts at its parent's.
        with tempfile.TemporaryDirectory() as folder, ProcessPoolExecutor(1) as pool:
            truth = pool.submit(generate, Path(folder), writes, by_id).result()
            cpu_s, peak_mb = measure(["-m", "swarmproof", "check", folder], EXIT_INVALID)
            found = ledgers_of(RunDirectory.open(folder).read_json(VERDICT_JSON))["orders"]
        print(f"{name:12}{cpu_s:6.1f} s of CPU {peak_mb:6.0f} MB  {dict(truth)}", flush=True)
        if wrong := {what: found[what] for what, count in truth.items() if found[what] != count}:
            sys.exit(f"the verdict has other counts: {wrong}")
        is_within_budget &= cpu_s <= BUDGET_CPU_S and peak_mb <= BUDGET_MB
    if not is_within_budget:
        sys.exit(f"the check may take {BUDGET_CPU_S} s and {BUDGET_MB} MB")


if __name__ == "__main__":
    main()
