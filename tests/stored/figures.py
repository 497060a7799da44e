"""Runs a command on stored data, and reduces what it prints and writes to figures. Sentences may be reworded.

A figure has a path, such as `checks/durability/evidence/lost_writes`. A later version may give more of them.
"""

import csv
import hashlib
import json
import math
import re
import shlex
from collections import defaultdict
from contextlib import suppress
from pathlib import Path
from xml.etree import ElementTree

from typer.testing import CliRunner

from swarmproof.commands.cli import app
from swarmproof.core.exit_codes import EXIT_HARNESS
from swarmproof.report.comparison.gate import GateError
from tests.support.programs import swarmproof

#: Rows are found by these keys, in any order.
ROW_KEYS = ("name", "check", "operation", "time", "figure", "percentile")
#: Their texts are figures. Of any other text, only its presence is.
WORDS = ("verdict", "claims", "chosen", "acknowledged_by", "invalid_keys", "unknown_keys", "nodes_read")
#: How long it took, how it was decided, and which of several proofs is shown.
FREE = ("judged_in_s", "keys_by_version", "keys_searched", "counterexample", "differences", "notes")
#: What the stored servers and scripts said, which a report may quote.
QUOTES = ("handover", "pool waiting", "pool;dur", "X-Served-By")
ABSENT = "gone"


def execute(command):
    """Return the exit code and the output. Only the commands that start processes get one of their own."""
    words = shlex.split(command)
    if words[0] in ("run", "shrink", "raft"):
        done = swarmproof(*words, directory=Path.cwd())
        return done.returncode, done.stdout + done.stderr
    try:
        result = CliRunner().invoke(app, words, catch_exceptions=False)
    except GateError as error:
        return EXIT_HARNESS, str(error)
    return result.exit_code, result.output


def figures_of(release, command):
    """Run a command in the working directory, and return its figures by path."""
    code, printed = execute(command)
    words = shlex.split(command)
    found, counts = {}, {}
    if "--json" in words:
        found = json.loads(printed)
    elif words[0] == "export":
        found = _of_history(Path("export.jsonl"))
    elif words[0] == "report":
        exports = dict(_exports(Path(words[1])))
        found = _of_report(Path(words[1]), printed) | exports
        counts = {f"{name}/rows": len(rows) for name, rows in exports.items()}
    flat = flatten(found, (*WORDS, *release.words.split()), (*ROW_KEYS, *release.row_keys.split()))
    return {"exit": code, **flat, **counts}


def differences(expected, found):
    """Return the expected and the found value of each figure that differs."""
    pairs = {path: (value, found.get(path, ABSENT)) for path, value in expected.items()}
    return {path: pair for path, pair in pairs.items() if not _is_same(*pair)}


def _is_same(expected, found):
    if isinstance(expected, float) and isinstance(found, int | float):
        return math.isclose(expected, found, rel_tol=1e-3, abs_tol=1e-6)
    return expected == found


def flatten(value, words, row_keys, path=""):
    """Return the figures of a JSON value by path."""
    name = path.rpartition("/")[2]
    if name in FREE or (isinstance(value, str) and name not in words):
        return {path: "there"} if value or name == "judged_in_s" else {}
    if name in words or not isinstance(value, dict | list):
        return {} if value is None else {path: value}
    if name == "violations_by_kind":  # its keys are sentences
        return {path: sorted(value.values())}
    if isinstance(value, list):
        value = {_row_name(row, row_keys) or number: row for number, row in enumerate(value)}
    figures = {}
    for key, inner in value.items():
        figures |= flatten(inner, words, row_keys, f"{path}/{key}".removeprefix("/"))
    return figures


def _row_name(row, row_keys):
    return " ".join(str(row[key]) for key in row_keys if key in row) if isinstance(row, dict) else ""


def _of_report(run, printed):
    page = (run / "report.html").read_text(encoding="utf-8")
    summary = Path("summary.md").read_text(encoding="utf-8")
    Path("summary.md").unlink()
    rows = [row for row in _table(run / "requests.csv") if row["time"] == "response"]
    cases = ElementTree.parse(run / "junit.xml").iter("testcase")
    return {
        "failed or unknown cases": sum(any(part.tag in ("failure", "error") for part in case) for case in cases),
        "in the page": {row["operation"]: row["operation"] in page for row in rows},
        "counts printed": {row["operation"]: f" {row['count']:.0f} " in printed for row in rows},
        "counts in the summary": {row["operation"]: f" {row['count']:.0f} " in summary for row in rows},
        "rows": rows,
        "quotes": "till closed" in page,
        "waiting at stock": bool(re.search(r"^waiting\b.*\bstock\b", printed, re.MULTILINE)),
        "shows": {quote: True for quote in QUOTES if quote in page},
    }


def _exports(run):
    for name in ("classes", "stages", "ramp_parts"):
        for path in run.glob(f"{name}.*"):
            yield path.name, _table(path) if path.suffix == ".csv" else json.loads(path.read_bytes())


def _table(path):
    with path.open(encoding="utf-8", newline="") as file:
        return [{key: _cell(text) for key, text in row.items()} for row in csv.DictReader(file)]


def _cell(text):
    with suppress(ValueError):
        return float(text)
    return text


def _of_history(path):
    """Return a count and a digest for each field, so that further fields change nothing."""
    fields = defaultdict(list)
    for line in map(json.loads, path.read_bytes().splitlines()):
        for key, value in line.items():
            fields[key].append(json.dumps([line.get("call"), value], sort_keys=True))
    return {key: [len(values), _digest(sorted(values))] for key, values in fields.items()}


def _digest(values):
    return int(hashlib.sha256(str(values).encode()).hexdigest()[:6], 16)
