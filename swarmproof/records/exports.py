"""The files that repeat a run's latencies for other tools. No verdict needs them, and they can be written later."""

from swarmproof.core.portable import system
from swarmproof.records.measurements.hlog import write_hlog
from swarmproof.records.measurements.latency import LatencyStore
from swarmproof.records.run.run_info import read_run_info
from swarmproof.records.run_directory import LATENCY_HLOG, REQUESTS_CSV, REQUESTS_JSON, RunDirectory
from swarmproof.records.storage.latency_loader import LatencyLoader


def write_tables(run: RunDirectory, store: LatencyStore) -> None:
    """Write requests.csv and requests.json, which do not grow with the run. Raises OSError."""
    for name, write in ((REQUESTS_CSV, store.measured().write_csv), (REQUESTS_JSON, store.measured().write_json)):
        unfinished = run.file(f".{name}.unfinished")
        try:
            write(unfinished)
            unfinished.replace(run.file(name))
        finally:
            unfinished.unlink(missing_ok=True)


def write_exports(run: RunDirectory, *, loader: LatencyLoader | None = None) -> None:
    """Write all exports from the run's records. Raises RunDirectoryError or OSError."""
    store = (loader or LatencyLoader()).load(run)
    write_tables(run, store)
    write_hlog(store, run.file(LATENCY_HLOG), read_run_info(run).load.start_time or 0.0)


def missing_exports_warning(run: RunDirectory, error: str = "") -> str:
    """Return a warning that names the missing exports, or "" if there are none or nothing was recorded."""
    missing = [name for name in (REQUESTS_CSV, REQUESTS_JSON, LATENCY_HLOG) if not run.file(name).is_file()]
    if not missing or not any(run.latency_dir.glob("*.msgpack")):
        return error and f"cannot write the exports: {error}"
    what = ", ".join(missing) + (error and f" ({error})")
    return f"not written: {what}; run `swarmproof report --exports {system.quote(str(run.path))}`"
