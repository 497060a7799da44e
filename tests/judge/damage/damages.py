"""Seeded damage to a stored run. It edits the released file formats directly, not through the product's writers.

Each function returns a description of what it did, or "" if the run has nothing that it could damage.
"""

import json
import re
from collections.abc import Callable, Iterator
from pathlib import Path
from random import Random
from typing import Any

import msgpack

S = 1_000_000_000
#: A stretch without successes is this long. It lies at least a second from the end of the load.
STRETCH_S = 6
#: Everything else in a run directory is a record. These are rebuilt from the records, or are no evidence.
NOT_RECORDS = ("nodes", "fault-logs", "verdict.json", "counterexample.json", "report.html", "junit.xml")
NOT_RECORDS += ("latency.hlog", "requests.csv", "requests.json", "clusters.json")
NOT_RECORDS += ("classes.csv", "classes.json", "stages.csv", "stages.json", "ramp_parts.csv", "ramp_parts.json")
NOT_RECORDS += ("examples.jsonl", "example-logs.jsonl", "hops.jsonl", "slowest.jsonl", "split.json")

#: Where an invocation has its time, and where a completion has its answer.
_CALL, _ANSWER = -1, 4

Damage = Callable[[Path, Random], str]


def as_stored(path: Path) -> list[Any]:
    with path.open("rb") as file:
        return list(msgpack.Unpacker(file, strict_map_key=False))


def read_stream(path: Path) -> list[Any]:
    return list(_in_full(as_stored(path))) if path.parent.name == "events" else as_stored(path)


def _in_full(records: list[Any]) -> Iterator[Any]:
    """Replace the short forms of events with the long ones, which mean the same."""
    subjects = {}
    for record in records:
        match record:
            case [4, number, *subject]:
                subjects[number] = subject
            case [2, identity, client, number, value, call_ns]:
                yield [0, identity, client, *subjects[number][:3], value, *subjects[number][3:], call_ns]
            case [3, identity, return_ns, error]:
                yield [1, identity, "ok", return_ns, None, None, 1, error]
            case _:
                yield record


def write_stream(path: Path, records: list[Any]) -> None:
    path.write_bytes(b"".join(map(msgpack.packb, records)))


def record_files(run: Path) -> list[Path]:
    names = (path.relative_to(run) for path in sorted(run.rglob("*")) if path.is_file())
    return [run / name for name in names if name.parts[0] not in NOT_RECORDS and not name.parts[0].startswith(".")]


def _histories(run: Path) -> list[Path]:
    paths = [*run.glob("operations/*.msgpack"), *run.glob("events/*.msgpack")]
    return sorted(path for path in paths if path.stem != "supervisor")


def _load(run: Path) -> dict[str, Any]:
    return json.loads((run / "run.json").read_text())["load"]


# Damage to what the records say. The files stay well formed.


def remove_successes(run: Path, random: Random) -> str:
    """Remove all requests of a stretch that no fault explains, from the latencies and from the history."""
    load = _load(run)
    faults = [json.loads(line) for path in run.glob("faults.jsonl") for line in path.read_text().splitlines()]
    within_s = json.loads((run / "run.json").read_text()).get("evidence", {}).get("recovery_within_s", 10)
    first_s = max([load["start_ns"] // S + 2, *(int(one["healed_ns"] // S + within_s + 2) for one in faults)])
    if not (begins := range(first_s, load["end_ns"] // S - STRETCH_S)):
        return ""
    seconds = range(begin_s := random.choice(begins), begin_s + STRETCH_S)
    for path in run.glob("latency/*.msgpack"):
        deltas = read_stream(path)
        for by_second in (one for delta in deltas for one in delta["operations"].values()):
            for second in seconds:
                by_second.pop(second, None)
        for counts in (one for delta in deltas for one in delta.get("evidence", {}).get("counts", {}).values()):
            counts.pop("history_bytes", None)
        write_stream(path, deltas)
    for path in _histories(run):
        header, *records = read_stream(path)
        gone = {record[1] for record in records if record[0] == 0 and record[_CALL] // S in seconds}
        write_stream(path, [header, *(record for record in records if record[1] not in gone)])
    return f"no request from {begin_s - load['start_ns'] // S} s for {STRETCH_S} s"


def _final_reads(run: Path) -> Iterator[tuple[Path, list[Any], list[Any], int]]:
    """Yield each final read that found something: its file, that file's records, and the place of its result."""
    for path in _histories(run):
        records = read_stream(path)
        is_keys, final = path.parent.name == "operations", set()
        for record in records[1:]:
            if record[0] == 1:
                if record[1] in final and record[2] == "ok" and _entries(record[_ANSWER]):
                    yield path, records, record, _ANSWER
            elif not is_keys and record[3] == "ledger":
                if record[4] == "found":
                    yield path, records, record[6], 1
            elif record[7] & 2 if is_keys else record[8]:
                final.add(record[1])


def _is_transaction(result: Any) -> bool:
    return isinstance(result, list) and all(isinstance(step, list) and step[0] == "r" for step in result)


def _entries(result: Any) -> bool:
    return any(step[2] for step in result) if _is_transaction(result) else bool(result)


def _changed(result: Any, random: Random, *, drops: bool) -> Any:
    """Return a result with one entry less, or with one that nobody wrote in its place."""
    if _is_transaction(result):
        step = random.choice([step for step in result if step[2]])
        step[2] = None if drops and not isinstance(step[2], list) else _changed(step[2], random, drops=drops)
        return result
    if isinstance(result, int):
        return result - 1 if drops else result + 10**6
    if isinstance(result, dict):
        key = random.choice(sorted(result))
        return {one: value + 7 * (one == key) for one, value in result.items() if one != key or not drops}
    if isinstance(result, list):
        at = random.randrange(len(result))
        return [*result[:at], *([] if drops else [_changed(result[at], random, drops=False)]), *result[at + 1 :]]
    if result.endswith((",", ";")):  # the appends to a key
        *parts, _ = result.split(result[-1])
        return "".join(part + result[-1] for part in _changed(parts, random, drops=drops)) or None
    return None if drops else f"{result}999999"


def _change_final_read(run: Path, random: Random, *, drops: bool) -> str:
    if not (reads := list(_final_reads(run))):
        return ""
    path, records, holder, index = random.choice(reads)
    holder[index] = _changed(holder[index], random, drops=drops)
    write_stream(path, records)
    return f"changed a final read in {path.name} to {str(holder)[:200]}"


def drop_entry(run: Path, random: Random) -> str:
    return _change_final_read(run, random, drops=True)


def alter_entry(run: Path, random: Random) -> str:
    return _change_final_read(run, random, drops=False)


def fail_final_read(run: Path, random: Random) -> str:
    """Leave one final read at one node without an answer."""
    if not (reads := [one for one in _final_reads(run) if one[3] == _ANSWER]):
        return ""
    path, records, completion, _ = random.choice(reads)
    write_stream(path, [record for record in records if record is not completion])
    return f"removed the answer {str(completion)[:200]}"


def alter_value(run: Path, random: Random) -> str:
    """Give one entry of a ledger's final read a value that nobody wrote."""
    streams = ((path, read_stream(path)) for path in run.glob("events/*.msgpack"))
    chunks = [(path, all, one[6][1]) for path, all in streams for one in all[1:] if one[3:5] == ["ledger", "values"]]
    if not chunks:
        return ""
    path, records, pairs = chunks[-1]
    pair = random.choice(pairs)
    pair[1] = re.sub(r"\t[0-9a-f]{16}", "\t" + "0" * 16, pair[1])
    write_stream(path, records)
    return f"changed a value in {path.name} to {pair}"


def add_exception(run: Path, random: Random) -> str:
    load, is_assertion = _load(run), random.random() < 0.5
    raised = [is_assertion, "AssertionError" if is_assertion else "KeyError", "scenario.py:7", "Client.buy", 1, "x", {}]
    with random.choice(sorted(run.glob("latency/*.msgpack"))).open("ab") as file:
        file.write(msgpack.packb({"clock": load["clock"], "operations": {}, "evidence": {"raised": [raised]}}))
    return f"added {raised}"


def add_unhealthy_service(run: Path, random: Random) -> str:
    """A service turns unhealthy or exits in the last seconds of the load."""
    if not (targets := json.loads((run / "run.json").read_text()).get("targets")):
        return ""
    name, end_ns = random.choice(random.choice(targets)["members"])["name"], _load(run)["end_ns"]
    kind = random.choice(["unhealthy service", "service unhealthy at the end", "restarted service", "exited service"])
    line = {"format": 1, "kind": kind, "subject": name, "text": f"{name} was unhealthy", "count": 1}
    with (run / "observations.jsonl").open("a") as file:
        print(json.dumps(line | {"from_ns": end_ns - random.randrange(S, 2 * S), "to_ns": end_ns}), file=file)
    return str(line)


OF_CONTENTS: list[Damage] = [
    *(remove_successes, drop_entry, alter_entry, alter_value, fail_final_read, add_exception, add_unhealthy_service)
]


# Damage to one file.


def delete(path: Path, _: Random) -> str:
    path.unlink()
    return "deleted"


def cut(path: Path, random: Random) -> str:
    data = path.read_bytes().rstrip() if path.suffix == ".json" else path.read_bytes()
    if not data:
        return ""
    path.write_bytes(data[: (size := random.randrange(len(data)))])
    return f"cut to {size} bytes"


def cut_between_records(path: Path, random: Random) -> str:
    if path.suffix == ".json" or not path.stat().st_size:
        return ""
    is_stream = path.suffix == ".msgpack"
    records = list(map(msgpack.packb, as_stored(path))) if is_stream else path.read_bytes().splitlines(keepends=True)
    path.write_bytes(b"".join(records[: (count := random.randrange(len(records)))]))
    return f"cut to {count} records"


def flip_bit(path: Path, random: Random) -> str:
    """The list has no checksum, and that of run.json ignores spaces. A changed format version is tested elsewhere."""
    data = bytearray(path.read_bytes())
    if path.name in ("run.json", "records.json") or len(data) < 40:
        return ""
    data[at := random.randrange(30, len(data))] ^= 1 << random.randrange(8)
    path.write_bytes(data)
    return f"changed byte {at}"


def duplicate(path: Path, _: Random) -> str:
    if path.parent.name not in ("operations", "events", "latency", "violations", "writers"):
        return ""
    path.with_stem("worker-of-another-run").write_bytes(path.read_bytes())
    return "copied"


def _places(value: Any) -> Iterator[tuple[Any, Any]]:
    """Yield each value in a JSON document, as its container and its key."""
    for key in value if isinstance(value, dict) else range(len(value)) if isinstance(value, list) else ():
        yield value, key
        yield from _places(value[key])


def edit_value(path: Path, random: Random) -> str:
    """Remove or change one value of run.json, which stays well formed."""
    if path.name != "run.json":
        return ""
    info = json.loads(path.read_text())
    holder, key = random.choice(list(_places(info)))
    if type(holder[key]) in (int, float) and random.random() < 0.5:
        holder[key] += 1
    else:
        del holder[key]
    path.write_text(json.dumps(info))
    return f"edited {key}"


OF_FILES: list[Damage] = [delete, cut, cut_between_records, flip_bit, duplicate, edit_value]
