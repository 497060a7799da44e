"""CPU time and peak memory of `swarmproof check` on a million ledger operations: `python -m benchmarks.ledger`.

Exit code 1 if a count is wrong or the budget is exceeded. `--against COMMIT` compares the row `values` with that of
another commit; each version judges records that it has written itself.

The generated run has four workers, and some writes are indeterminate, lost or duplicated. The row `values` also has
overlapping edits, deletions and reads of entries with three fields.
"""

import argparse
import json
import os
import random
import statistics
import subprocess
import sys
import sysconfig
import tempfile
import time
from collections import Counter
from collections.abc import Callable, Iterator
from concurrent.futures import ProcessPoolExecutor
from functools import partial
from pathlib import Path
from unittest import mock

from benchmarks.long_run import measure
from swarmproof.core.exit_codes import EXIT_INVALID
from swarmproof.records.histories.attempts import Delivery
from swarmproof.records.histories.block_traces import BlockTrace, StoredAttempt
from swarmproof.records.histories.entry_values import Values, values_of
from swarmproof.records.histories.events import EventLog
from swarmproof.records.histories.ledgers import LedgerLog, Reading
from swarmproof.records.histories.operations import INFO, OK
from swarmproof.records.integrity.file_list import write_file_list
from swarmproof.records.run.faults import FaultRecord, append_fault
from swarmproof.records.run_directory import RUN_JSON, VERDICT_JSON, RunDirectory
from swarmproof.report.ledgers import ledgers_of
from swarmproof.report.stored_verdict import StoredVerdict

BUDGET_CPU_S, VALUES_BUDGET_CPU_S, BUDGET_MB = 10, 15, 1000
WORKERS, CLIENTS, FAULTS = 4, 100, 10
DAMAGES = ("stale_reads", "came_back", "wrong_contents", "lost_edits")
#: The shares of entries with each damage, of changes that a second one or a read overlaps, and of unanswered requests.
DAMAGED, RACED, READ_MEANWHILE, INDETERMINATE = 0.002, 0.1, 0.1, 0.01

ROOT = Path(__file__).resolve().parents[1]
GENERATE = """import json, pathlib, sys
from benchmarks.ledger import generate_values
print(json.dumps(generate_values(pathlib.Path(sys.argv[1]), int(sys.argv[2]))))"""

Row = dict[str, str | bytes]


def _trace(method: str, path: str, status: str) -> BlockTrace:
    code = 504 if status != OK else 201 if method == "POST" else 200
    return BlockTrace([StoredAttempt(method, path, Delivery.ANSWERED, code)])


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
        request = _trace("POST", f"/customers/{ref}/orders", status)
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
    write_file_list(run)
    return truth


def generate_values(path: Path, operations: int) -> Counter[str]:
    """Write a run whose entries have three fields, and are changed, read and deleted. Returns the true counts."""
    run, chance = RunDirectory(path), random.Random(1)
    run.prepare()
    run.write_json(RUN_JSON, {"start_ns": time.monotonic_ns()})
    logs = [LedgerLog(EventLog(run.events_dir / f"w{n}.msgpack", f"w{n}"), "orders") for n in range(WORKERS)]
    store = _Store(logs, chance)
    lives = [store.life() for _ in range(CLIENTS)]
    while lives:
        place = chance.randrange(len(lives))
        if (made := next(lives[place], None)) is not None:
            operations -= made
        else:
            lives[place : place + 1] = [store.life()] if operations > 0 else []
    logs[0].proof(next(iter(store.table)))
    logs[0].end_read(logs[0].begin_read(), store.table, Reading(has_values=True), values=store.table)
    for log in logs:
        log.log.close()
    write_file_list(run)
    return store.truth


class _Store:
    """Each step goes through a random worker. The generators yield how many operations they have made since."""

    def __init__(self, logs: list[LedgerLog], chance: random.Random) -> None:
        self._logs, self._chance = logs, chance
        self.table: dict[str, Values] = {}
        self.truth: Counter[str] = Counter()

    def life(self) -> Iterator[int]:
        chance, log = self._chance, self._chance.choice(self._logs)
        ref, client = f"r{chance.getrandbits(76):019x}", chance.randrange(CLIENTS)
        damage = chance.choice(DAMAGES) if chance.random() < DAMAGED * len(DAMAGES) else ""
        row: Row = {"state": "new", "note": chance.randbytes(6).hex(), "file": chance.randbytes(500)}
        status = OK if damage else self._status()
        request = _trace("POST", "/orders", status)
        log.end_write(log.begin_write(client, ref, values_of(row)), ref, status, request=request)
        self.truth["acknowledged"] += status == OK
        yield 1
        for _ in range(0 if damage else chance.randint(1, 3)):
            yield from self._edit(ref, client, row)
        older = dict(row)
        if damage:  # it has one acknowledged edit, so that the count is certain
            row["note"] = "last"
            self._begin(ref, client, {"note": "last"})(OK)
            self.truth[damage] += 1
            yield 1
        if damage == "stale_reads" or (not damage and chance.random() < 0.5):
            self._saw(ref, older)
            yield 1
        if damage == "came_back" or (not damage and chance.random() < 0.2):
            self._begin(ref, client, None)(OK if damage else self._status())
            yield 1
            if not damage:
                return
        self.table[ref] = values_of({"lost_edits": older, "wrong_contents": row | {"file": ""}}.get(damage, row))

    def _edit(self, ref: str, client: int, row: Row) -> Iterator[int]:
        """One change, or two at once that take effect in either order. A read may come at any point between."""
        chance = self._chance
        changes: list[Row] = [
            chance.choice([{"state": chance.choice(("new", "paid", "sent"))}, {"note": chance.randbytes(6).hex()}])
            for _ in range(1 + (chance.random() < RACED))
        ]
        pending = [(change, self._status(), self._begin(ref, client, change)) for change in changes]
        chance.shuffle(pending)
        states = [dict(row)]
        for change, status, _ in pending:
            if status == OK or chance.random() < 0.5:
                row |= change
                states.append(dict(row))
        if is_read := chance.random() < READ_MEANWHILE:
            self._saw(ref, chance.choice(states))
        for _, status, end in pending:
            end(status)
        yield len(changes) + is_read

    def _status(self) -> str:
        return INFO if self._chance.random() < INDETERMINATE else OK

    def _begin(self, ref: str, client: int, change: Row | None) -> Callable[[str], None]:
        """Begin a change or a deletion. Returns the function that ends it with a status."""
        log, values = self._chance.choice(self._logs), values_of(change) if change else None
        number, method = log.begin_edit(client, ref, values), "PATCH" if change else "DELETE"
        return lambda status: log.end_edit(number, ref, values, status, _trace(method, f"/orders/{ref}", status))

    def _saw(self, ref: str, row: Row) -> None:
        self._chance.choice(self._logs).saw(ref, values_of(row), 0, "GET /orders/[id]")


def _check(folder: str, truth: dict[str, int], *flags: str) -> tuple[float, float]:
    """Return the CPU seconds and peak megabytes of `swarmproof check`. Exits if a count is wrong."""
    cost = measure([*flags, "-m", "swarmproof", "check", folder], EXIT_INVALID)
    found = ledgers_of(StoredVerdict.from_json(RunDirectory.open(folder).read_json(VERDICT_JSON)))["orders"]
    if wrong := {what: found[what] for what, count in truth.items() if found[what] != count}:
        sys.exit(f"the verdict has other counts: {wrong}")
    return cost


def _checks_by(source: Path, folder: Path, operations: int) -> Iterator[tuple[float, float]]:
    """Generate a run with the code in `source`, and yield the cost of one check after another."""
    flags = "-S", "-P"  # neither the installed checkout nor the current folder may be imported
    variables = {"PYTHONPATH": f"{source}{os.pathsep}{sysconfig.get_path('platlib')}", "PYTHONDONTWRITEBYTECODE": ""}
    command = [sys.executable, *flags, "-c", GENERATE, str(folder), str(operations)]
    truth = json.loads(subprocess.check_output(command, env=os.environ | variables))
    while True:
        with mock.patch.dict(os.environ, variables):
            cost = _check(str(folder), truth, *flags)
        yield cost


def compare(commit: str, operations: int, pairs: int) -> float:
    """Return the median ratio of this checkout's CPU time to that of `commit`."""
    with tempfile.TemporaryDirectory() as other, tempfile.TemporaryDirectory() as runs:
        archive = subprocess.check_output(["git", "archive", commit], cwd=ROOT)
        subprocess.run(["tar", "-x"], input=archive, cwd=other, check=True)
        versions, ratios = [], []
        for number, source in enumerate((Path(other), ROOT)):
            next(_checks_by(source, Path(runs, f"compiling-{number}"), 5000))
            versions.append(_checks_by(source, Path(runs, str(number)), operations))
        for _ in range(pairs):
            (then_s, then_mb), (now_s, now_mb) = map(next, versions)
            ratios.append(now_s / then_s)
            print(f"{commit} {then_s:5.1f} s {then_mb:4.0f} MB   now {now_s:5.1f} s {now_mb:4.0f} MB", flush=True)
    return statistics.median(ratios)


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--writes", type=int, default=1_000_000)
    parser.add_argument("--row", choices=("refs", "server ids", "values"), help="measure only this one")
    parser.add_argument("--against", metavar="COMMIT")
    parser.add_argument("--pairs", type=int, default=5, help="how often both are measured")
    arguments = parser.parse_args()
    if arguments.against:
        print(f"median ratio of CPU: {compare(arguments.against, arguments.writes, arguments.pairs):.2f}")
        return
    is_within_budget = True
    for name, make, budget_s in (
        ("refs", partial(generate, by_id=False), BUDGET_CPU_S),
        ("server ids", partial(generate, by_id=True), BUDGET_CPU_S),
        ("values", generate_values, VALUES_BUDGET_CPU_S),
    ):
        if arguments.row not in (None, name):
            continue
        # In another process, because a child's peak memory starts at its parent's.
        with tempfile.TemporaryDirectory() as folder, ProcessPoolExecutor(1) as pool:
            truth = pool.submit(make, Path(folder), arguments.writes).result()
            cpu_s, peak_mb = _check(folder, truth)
        print(f"{name:12}{cpu_s:6.1f} s of CPU {peak_mb:6.0f} MB  {dict(truth)}", flush=True)
        is_within_budget &= cpu_s <= budget_s and peak_mb <= BUDGET_MB
    if not is_within_budget:
        sys.exit(f"the check may take {BUDGET_CPU_S} s, or {VALUES_BUDGET_CPU_S} s with values, and {BUDGET_MB} MB")


if __name__ == "__main__":
    main()
