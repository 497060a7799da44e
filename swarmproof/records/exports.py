"""The files that repeat a run's latencies for other tools. No verdict needs them, and they can be written later."""

import json
from collections.abc import Callable, Sequence
from dataclasses import asdict
from functools import partial
from pathlib import Path
from typing import Any

from swarmproof.core.labels import label_columns, labels_text
from swarmproof.core.portable import system
from swarmproof.records.breakdown.figures import Figures
from swarmproof.records.breakdown.table import Breakdown, breakdown_of
from swarmproof.records.measurements.hlog import write_hlog
from swarmproof.records.measurements.latency import LatencyStore
from swarmproof.records.measurements.latency.loader import LatencyLoader
from swarmproof.records.plain_text import write_csv
from swarmproof.records.run.run_info import read_run_info
from swarmproof.records.run_directory import LATENCY_HLOG, REQUESTS_CSV, REQUESTS_JSON, RunDirectory


def write_tables(run: RunDirectory, store: LatencyStore) -> None:
    """Write the tables, which do not grow with the run. Raises RunDirectoryError or OSError.

    Those of classes and stages wait until run.json says how the load ended, because that decides the last stage.
    """
    info = read_run_info(run)
    _write_requests(run, store, dict(info.labels))
    if info.load.end_ns:
        _write_breakdown(run, breakdown_of(store, info.load), dict(info.labels))


def write_exports(run: RunDirectory, *, loader: LatencyLoader | None = None, into: RunDirectory | None = None) -> None:
    """Write all exports from the run's records, by default into its directory. Raises RunDirectoryError or OSError."""
    store, info = (loader or LatencyLoader()).load(run), read_run_info(run)
    load, labels, into = info.load, dict(info.labels), into or run
    _write_requests(into, store, labels)
    _write_breakdown(into, breakdown_of(store, load), labels)
    write_hlog(store, into.file(LATENCY_HLOG), load.start_time or 0.0, labels=labels_text(labels))


def _write_requests(run: RunDirectory, store: LatencyStore, labels: dict[str, str]) -> None:
    _replace(run, REQUESTS_CSV, partial(store.measured().write_csv, labels=labels))
    _replace(run, REQUESTS_JSON, partial(store.measured().write_json, labels=labels))


def _write_breakdown(run: RunDirectory, breakdown: Breakdown, labels: dict[str, str]) -> None:
    """A table without rows has no files."""
    tables = {
        "classes": [{"user_class": name, **_columns(figures)} for name, figures in breakdown.classes.items()],
        "stages": [stage.schedule_fields() | _columns(stage.figures) for stage in breakdown.stages],
        "ramp_parts": [part.schedule_fields() | _columns(part.figures) for part in breakdown.ramp_parts],
    }
    for name, table in tables.items():
        if rows := [row | label_columns(labels) for row in table]:
            _replace(run, f"{name}.csv", partial(_write_csv, rows))
            _replace(run, f"{name}.json", partial(_write_json, rows))


def _columns(figures: Figures) -> dict[str, Any]:
    """Return the columns of requests.csv. Without response times they are empty, since a 0 would look fast."""
    values = asdict(figures.summary)
    del values["operation"], values["is_untimed"]
    return {key: None if key.endswith("_us") and not figures.timed else value for key, value in values.items()}


def _write_csv(rows: Sequence[dict[str, Any]], path: Path) -> None:
    with path.open("w", newline="", encoding="utf-8") as file:
        write_csv(file, [rows[0].keys(), *(row.values() for row in rows)])


def _write_json(rows: Sequence[dict[str, Any]], path: Path) -> None:
    path.write_text(json.dumps(rows, indent=1) + "\n", encoding="utf-8")


def _replace(run: RunDirectory, name: str, write: Callable[[Path], None]) -> None:
    unfinished = run.file(f".{name}.unfinished")
    try:
        write(unfinished)
        unfinished.replace(run.file(name))
    finally:
        unfinished.unlink(missing_ok=True)


def missing_exports_warning(run: RunDirectory, error: str = "") -> str:
    """Return a warning that names the missing exports, or "" if there are none or nothing was recorded."""
    missing = [name for name in (REQUESTS_CSV, REQUESTS_JSON, LATENCY_HLOG) if not run.file(name).is_file()]
    if not missing or not any(run.latency_dir.glob("*.msgpack")):
        return error and f"cannot write the exports: {error}"
    what = ", ".join(missing) + (error and f" ({error})")
    return f"not written: {what}; run `swarmproof report --exports {system.quote(str(run.path))}`"
