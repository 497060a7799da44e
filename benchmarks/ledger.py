"""CPU time and peak memory of `swarmproof check` on a million ledger operations: `python -m benchmarks.ledger`.

Exit code 1 if a count is wrong or the budget is exceeded.
"""

import argparse
import random
import sys
import tempfile
import time
from collections import Counter
from concurrent.futures import ProcessPoolExecutor
from functools import partial
from pathlib import Path

from benchmarks.long_run import measure
from swarmproof.exit_codes import EXIT_INVALID
from swarmproof.records._entry_values import Values, values_of
from swarmproof.records.events import EventLog
from swarmproof.records.faults import FaultRecord, append_fault
from swarmproof.records.ledgers import LedgerLog, Reading
from swarmproof.records.operations import INFO, OK
from swarmproof.records.run_directory import RUN_JSON, VERDICT_JSON, RunDirectory
from swarmproof.report.ledgers import ledgers_of

BUDGET_CPU_S, VALUES_BUDGET_CPU_S, BUDGET_MB = 10, 15, 1000
WORKERS, CLIENTS, FAULTS = 4, 100, 10
DAMAGES = ("stale_reads", "came_back", "wrong_contents")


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


def generate_values(path: Path, operations: int) -> Counter[str]:
    """Write a run whose entries have three fields, and are changed, read and deleted. Returns the true counts.

    1% of the changes are indeterminate, and 0.2% of the entries each get one kind of damage.
    """
    run, chance = RunDirectory(path), random.Random(1)
    run.prepare()
    run.write_json(RUN_JSON, {"start_ns": time.monotonic_ns()})
    logs = [LedgerLog(EventLog(run.events_dir / f"w{n}.msgpack", f"w{n}"), "orders") for n in range(WORKERS)]
    table: dict[str, Values] = {}
    truth: Counter[str] = Counter()
    while operations > 0:
        log, ref = chance.choice(logs), f"r{chance.getrandbits(76):019x}"
        damage = chance.choice(DAMAGES) if chance.random() < 0.002 * len(DAMAGES) else ""
        row = {"state": "new", "note": chance.randbytes(6).hex(), "file": chance.randbytes(500)}
        log.end_write(log.begin_write(0, ref, values_of(row)), ref, OK, request="POST /orders -> 201")
        for _ in range(changes := chance.randint(1, 3)):
            older, is_open = dict(row), not damage and chance.random() < 0.01
            state = chance.choice([one for one in ("new", "paid", "sent") if one != row["state"]])
            change = chance.choice([{"state": state}, {"note": chance.randbytes(6).hex()}])
            values, request = values_of(change), f"PATCH /orders/{ref} -> {504 if is_open else 200}"
            log._end_edit(log._begin_edit(0, ref, values), ref, values, INFO if is_open else OK, request)
            row |= change
        if is_read := damage == "stale_reads" or (not damage and chance.random() < 0.5):
            log._saw(ref, values_of(older if damage else row), 0, "GET /orders/[id]")
        if is_deleted := damage == "came_back" or (not damage and chance.random() < 0.2):
            log._end_edit(log._begin_edit(0, ref, None), ref, None, OK, f"DELETE /orders/{ref} -> 204")
        if damage or not is_deleted:
            table[ref] = values_of(row | {"file": ""} if damage == "wrong_contents" else row)
        truth.update(filter(None, [damage, "acknowledged"]))
        if not damage and not is_read and not is_deleted and not is_open and changes == 1 and chance.random() < 0.015:
            table[ref] = values_of(older)
            truth["lost_edits"] += 1
        operations -= 1 + changes + is_read + is_deleted
    logs[0].proof(next(iter(table)))
    logs[0].end_read(logs[0].begin_read(), table, Reading(has_values=True), values=table)
    for log in logs:
        log.log.close()
    return truth


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--writes", type=int, default=1_000_000)
    writes = parser.parse_args().writes
    is_within_budget = True
    for name, make, budget_s in (
        ("refs", partial(generate, by_id=False), BUDGET_CPU_S),
        ("server ids", partial(generate, by_id=True), BUDGET_CPU_S),
        ("values", generate_values, VALUES_BUDGET_CPU_S),
    ):
        # In another process, because a child's peak memory starts at its parent's.
        with tempfile.TemporaryDirectory() as folder, ProcessPoolExecutor(1) as pool:
            truth = pool.submit(make, Path(folder), writes).result()
            cpu_s, peak_mb = measure(["-m", "swarmproof", "check", folder], EXIT_INVALID)
            found = ledgers_of(RunDirectory.open(folder).read_json(VERDICT_JSON))["orders"]
        print(f"{name:12}{cpu_s:6.1f} s of CPU {peak_mb:6.0f} MB  {dict(truth)}", flush=True)
        if wrong := {what: found[what] for what, count in truth.items() if found[what] != count}:
            sys.exit(f"the verdict has other counts: {wrong}")
        is_within_budget &= cpu_s <= budget_s and peak_mb <= BUDGET_MB
    if not is_within_budget:
        sys.exit(f"the check may take {BUDGET_CPU_S} s, or {VALUES_BUDGET_CPU_S} s with values, and {BUDGET_MB} MB")


if __name__ == "__main__":
    main()
