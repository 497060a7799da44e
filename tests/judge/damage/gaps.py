"""Evidence that was never recorded, or whose recording stopped early. Unlike damage, it leaves well-formed files.

Each source of evidence is a list of gaps. A gap edits a run, whose list of files is then made anew.
"""

import json
from collections.abc import Callable
from functools import partial
from pathlib import Path
from typing import Any, NamedTuple

from tests.judge.damage.damages import as_stored, read_stream, write_stream

_WITH_USERS = ("worker-", "standalone-")


class Gap(NamedTuple):
    name: str
    make: Callable[[Path], None]


def _cut_or_absent(name: str, keep: Callable[[float, Path], None]) -> list[Gap]:
    return [Gap(f"no {name}", partial(keep, 0)), Gap(f"the first third of the {name}", partial(keep, 1 / 3))]


def _first(records: list[Any], share: float) -> list[Any]:
    return records[: int(len(records) * share)]


def _of_users(run: Path, *folders: str, only_largest: bool) -> list[Path]:
    paths = [path for folder in folders for path in run.glob(f"{folder}/*") if path.name.startswith(_WITH_USERS)]
    return [max(paths, key=lambda path: path.stat().st_size)] if only_largest else paths


def _latencies(share: float, run: Path, *, of_one: bool = False) -> None:
    (run / "merged-latency.msgpack").unlink(missing_ok=True)
    for path in _of_users(run, "latency", only_largest=of_one):
        write_stream(path, _first(as_stored(path), share))


def _history(share: float, run: Path, *, of_one: bool = False) -> None:
    for path in _of_users(run, "operations", "events", only_largest=of_one):
        header, *records = as_stored(path)
        write_stream(path, [header, *_first(records, share)])


def _remove_history(run: Path) -> None:
    _of_users(run, "operations", "events", only_largest=True)[0].unlink()


def _final_reads(share: float, run: Path) -> None:
    for path in [*run.glob("operations/*"), *run.glob("events/*")]:
        header, *records = read_stream(path)
        calls = (record for record in records if record[0] == 0)
        final = [call[1] for call in calls if (call[7] & 2 if path.parent.name == "operations" else call[8])]
        if gone := set(final) - set(_first(final, share)):
            write_stream(path, [header, *(record for record in records if record[1] not in gone)])


def _delays(share: float, run: Path) -> None:
    """The follower's reader stopped answering during the load."""
    for path in run.glob("events/*"):
        records = read_stream(path)
        answers = (record[4] for record in records[1:] if record[0] == 1)
        readings = [answer for answer in answers if isinstance(answer, dict) and answer.get("delays")]
        for reading in readings:
            reading["delays"] = _first(reading["delays"], share)
        if readings:
            write_stream(path, records)


def _edit_lines(name: str, edit: Callable[[list[Any]], list[Any]], run: Path) -> None:
    lines = [json.loads(line) for line in (run / name).read_text().splitlines()]
    (run / name).write_text("".join(json.dumps(line) + "\n" for line in edit(lines)))


def _samples(share: float, run: Path) -> None:
    _edit_lines("resources.jsonl", lambda lines: _first(lines, share), run)


def _samples_of_shop(share: float, run: Path) -> None:
    def edit(lines: list[Any]) -> list[Any]:
        for line in lines[len(_first(lines, share)) :]:
            del line["services"]["shop"]
        return lines

    _edit_lines("resources.jsonl", edit, run)


def _faults_without(key: str) -> Callable[[Path], None]:
    """Each line is the fault's record so far, so this keeps those from before `key` was set."""
    return partial(_edit_lines, "faults.jsonl", lambda lines: [line for line in lines if not line[key]])


def _edit_facts(edit: Callable[[dict[str, Any]], object], run: Path) -> None:
    facts = json.loads((run / "run.json").read_text())
    edit(facts)
    (run / "run.json").write_text(json.dumps(facts))


def _undecide_invariants(facts: dict[str, Any]) -> None:
    """Each one is recorded before the load, without an outcome."""
    facts["invariants"] = [{"name": entry["name"]} for entry in facts["invariants"]]


def _remove_end(facts: dict[str, Any]) -> None:
    for key in ("end_ns", "unexpected_deaths", "final_reads", "ending"):
        del facts[key]


LATENCIES = _cut_or_absent("latencies", _latencies)
LATENCIES += _cut_or_absent("latencies of one process", partial(_latencies, of_one=True))
HISTORY = [*_cut_or_absent("history", _history), Gap("no file of one history", _remove_history)]
HISTORY += _cut_or_absent("history of one process", partial(_history, of_one=True))
FINAL_READS = _cut_or_absent("final reads", _final_reads)
DELAYS = _cut_or_absent("delays", _delays)
MEMORY = [*_cut_or_absent("samples", _samples), *_cut_or_absent("samples of one service", _samples_of_shop)]
MEMORY += [Gap("no file of samples", lambda run: (run / "resources.jsonl").unlink())]
FAULTS = [Gap("no faults", _faults_without("id")), Gap("no effect of the fault", _faults_without("took_effect"))]
HEALS = [Gap("no end of the fault", _faults_without("healed_ns"))]
TRAFFIC = [Gap("no traffic", lambda run: (run / "traffic.json").unlink())]
INVARIANTS = [Gap("no outcome of an invariant", partial(_edit_facts, _undecide_invariants))]
#: The supervisor's last look at the services.
END = [Gap("no end of the run", partial(_edit_facts, _remove_end))]
