"""``records.json``: the record files of a finished run, each with its size and checksum.

    {"format": 1, "files": {"events/worker-1.msgpack": {"size_bytes": 4103, "crc32": 2914071012}},
     "run": {"start_ns": 81234500000}}

It is not a part of run.json, whose keys are redacted and whose loss it must show. It does not list logs, node data, and
reports that are rebuilt from the records. run.json is still updated after the list is made, so it carries its own
checksum. The entry `run` says that it must have one, and tells it from the run.json of another run.

Without this list, a file that was cut between two records would look whole.
"""

from fnmatch import fnmatchcase
from pathlib import Path
from typing import Any, Final, NamedTuple

from swarmproof.records.clocks import CLOCKS_JSON
from swarmproof.records.measurements.breakers import BREAKER_FILES
from swarmproof.records.run.run_info import RunInfo
from swarmproof.records.run_directory import (
    FAULTS_JSONL,
    LEADERSHIP_JSONL,
    OUTAGES_CSV,
    PROGRESS_JSONL,
    RUN_JSON,
    RunDirectory,
    RunDirectoryError,
    unedited_run_json,
)
from swarmproof.records.storage.appending import MARKERS, write_markers
from swarmproof.records.storage.files import checksum_of
from swarmproof.records.storage.formats import (
    FILE_LIST_FORMAT,
    MERGED_LATENCY_FORMAT,
    OBSERVATIONS_FORMAT,
    PROMETHEUS_FORMAT,
    RESOURCES_FORMAT,
    TRAFFIC_FORMAT,
)
from swarmproof.records.storage.salvage import SalvagedRun, files_in, note_damage, salvaging

RECORDS_JSON: Final = FILE_LIST_FORMAT.files

_RECORD_FILES: Final = (
    *("operations/*.msgpack", "events/*.msgpack", "latency/*.msgpack", "violations/*.jsonl", "writers/*.jsonl"),
    *(FAULTS_JSONL, LEADERSHIP_JSONL, PROGRESS_JSONL, OUTAGES_CSV, CLOCKS_JSON, BREAKER_FILES, MARKERS),
    *(OBSERVATIONS_FORMAT.files, RESOURCES_FORMAT.files, TRAFFIC_FORMAT.files, MERGED_LATENCY_FORMAT.files),
    PROMETHEUS_FORMAT.files,
)
#: These may appear or grow after the list is made. A script's last listeners run later, and a supervisor with a web UI
#: goes on watching its targets and accepting faults between two tests.
_CONTINUED: Final = ("latency/listeners-*", "operations/supervisor.msgpack", FAULTS_JSONL, OBSERVATIONS_FORMAT.files)


class _Entry(NamedTuple):
    size_bytes: int
    crc32: int


def record_files(run: RunDirectory) -> dict[str, Path]:
    """Return the record files that are in the directory now, by their relative names."""
    paths = (path for pattern in _RECORD_FILES for path in files_in(None, run.path, pattern))
    return {path.relative_to(run.path).as_posix(): path for path in paths}


def write_file_list(run: RunDirectory) -> None:
    """List the record files as they are now. Call it when their writers have finished. Errors: OSError."""
    write_markers()
    files = {name: _entry_of(path, path.stat().st_size)._asdict() for name, path in record_files(run).items()}
    run.write_json(RECORDS_JSON, FILE_LIST_FORMAT.stamp({"files": files, "run": _identity_of(run)}))


def compare_with_file_list(run: SalvagedRun) -> bool:
    """Note each difference from the list as damage. Returns False if there is no list that can be read."""
    listed = identity = None
    with salvaging(run, run.file(RECORDS_JSON), RunDirectoryError):
        listed, identity = _read_list(run)
    if listed is None:
        return False
    if identity is not None and identity != _identity_of(run):
        note_damage(run, run.file(RUN_JSON), "was altered after the run")
    present = record_files(run)
    for name, path in present.items():
        if name in listed:
            with salvaging(run, path):
                _compare(run, name, path, listed[name])
        elif not _is_continued(name):
            note_damage(run, path, "was added after the run")
            run.untrusted.add(path)
    for name in sorted(listed.keys() - present.keys()):
        run.damage.setdefault(name, f"{name} is missing")
    return True


def _identity_of(run: RunDirectory) -> dict[str, Any] | None:
    """Return the entry `run`; None if run.json lacks the right checksum."""
    if (facts := unedited_run_json(run)) is None:
        return None
    return {"start_ns": RunInfo.from_json(facts).zero_ns}


def _compare(run: SalvagedRun, name: str, path: Path, listed: _Entry) -> None:
    size_bytes = path.stat().st_size
    if size_bytes < listed.size_bytes:
        note_damage(run, path, f"is cut short: it has {size_bytes} of {listed.size_bytes} bytes")
    elif _entry_of(path, listed.size_bytes) != listed:
        note_damage(run, path, "was altered after the run")
        run.untrusted.add(path)
    elif size_bytes > listed.size_bytes and not _is_continued(name):
        note_damage(run, path, f"has grown after the run, from {listed.size_bytes} to {size_bytes} bytes")


def _is_continued(name: str) -> bool:
    return any(fnmatchcase(name, pattern) for pattern in _CONTINUED)


def _entry_of(path: Path, size_bytes: int) -> _Entry:
    """Return the entry for the first `size_bytes` of a file."""
    return _Entry(*checksum_of(path, size_bytes))


def _read_list(run: RunDirectory) -> tuple[dict[str, _Entry] | None, object]:
    """Return the entries `files` and `run`. Earlier releases wrote only the former, or no list."""
    path = run.file(RECORDS_JSON)
    if not path.exists():
        return None, None
    found = run.read_json(RECORDS_JSON)
    FILE_LIST_FORMAT.check(found, path)
    try:
        files = found["files"].items()
        entries = {name: _Entry(max(0, int(one["size_bytes"])), int(one["crc32"])) for name, one in files}
        return entries, found.get("run")
    except (KeyError, TypeError, ValueError, AttributeError, OverflowError) as error:
        raise RunDirectoryError(f"{path} is damaged: it is not a list of files") from error
