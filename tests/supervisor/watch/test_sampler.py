"""Resource figures against programs that measure themselves, and log excerpts against known logs."""

import math
import re
import sys
from collections.abc import Iterator
from contextlib import contextmanager
from pathlib import Path

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from swarmproof.records.run.resources import (
    MAX_POINTS,
    RESOURCES_JSONL,
    Reading,
    ResourceReader,
    Sample,
    append_samples,
)
from swarmproof.records.run_directory import RunDirectory
from swarmproof.report.reading import read_contents
from swarmproof.supervisor.watch.log_index import EDGE_LINES, MAX_LINE_CHARS, LogIndex
from swarmproof.targets.runtime.guard import Guard
from swarmproof.targets.runtime.node import Usage
from swarmproof.targets.runtime.process import ChildProcess
from tests.report.made import render_html
from tests.support.processes import wait_until

SECOND = 1_000_000_000
MIB = 2**20

BURNS = """
import os, time
for cpu_s in [0.3] + [0.01] * 30:
    if not os.fork():
        os.setsid()
        while time.process_time() < cpu_s: pass
        os._exit(0)
    os.wait()
print("used", sum(os.times()[:4]), "s", flush=True)
time.sleep(600)
"""
SHARES = """
import mmap, os, time
shared = mmap.mmap(-1, 64 << 20)
for _ in range(2):
    if not os.fork(): os.setsid()
for at in range(0, len(shared), 4096): shared[at] = 1
own = b"x" * (16 << 20)
os.write(1, b"+")
time.sleep(600)
"""
needs_proc = pytest.mark.skipif(sys.platform != "linux", reason="reads /proc")


@contextmanager
def running(program: str, folder: Path) -> Iterator[ChildProcess]:
    guard = Guard()
    node = ChildProcess("app", [sys.executable, "-IS", "-c", program], directory=folder, guard=guard)
    try:
        node.start()
        yield node
    finally:
        node.stop()
        guard.close()


@pytest.mark.extended
@needs_proc
def test_cpu_of_children_that_come_and_go_counts_once(tmp_path: Path) -> None:
    with running(BURNS, tmp_path) as node:
        used = node.wait_until(
            lambda: node.usage() and re.search(r"used (\S+) s", node.log_path.read_text()), 60, "end"
        )
        usage = node.usage()
        assert usage is not None
        assert usage.cpu_s == pytest.approx(float(used[1]), abs=0.06)
    assert node.usage() == Usage(0, 0, 0)


@pytest.mark.further
@needs_proc
def test_memory_shared_between_sessions_counts_once(tmp_path: Path) -> None:
    with running(SHARES, tmp_path) as node:
        node.wait_for_line(re.compile(r"\+{4}"), 60)
        wait_until(lambda: (node.usage() or Usage()).memory_bytes > (64 + 4 * 16) * MIB, "the memory", 60)
        usage = node.usage()
        assert usage is not None
        assert usage.processes == 4
        assert usage.memory_bytes < 155 * MIB  # the resident sizes add up to more than 320


def test_a_long_run_keeps_mean_and_peaks_in_few_points(tmp_path: Path) -> None:
    run = RunDirectory.create(tmp_path, "long")
    outside = Reading(9.0, 900 * MIB, starts_ns=[1])
    special = {0: outside, 777: Reading(2.25, 80 * MIB, starts_ns=[777 * SECOND]), 2001: outside}
    readings = [{"app": special.get(at, Reading(0.25, MIB)), "remote": Reading(None)} for at in range(2002)]
    append_samples(run, [Sample(at * SECOND, (at + 1) * SECOND, one) for at, one in enumerate(readings)])
    with run.file(RESOURCES_JSONL).open("a") as file:
        file.write('[]\n{"from_ns":NaN,"to_ns":1,"services":{}}\n{"from')
    reader = ResourceReader(run, SECOND)
    app, remote = reader.read(2001 * SECOND).values()
    assert (app.mean_cpu_percent, app.peak_cpu_percent, app.peak_memory_mib) == (pytest.approx(25.1), 225, 80)
    assert app.points[-1].at_s == 2000
    assert app.restarts_s == [776]
    assert len(app.points) <= MAX_POINTS
    assert math.isnan(remote.peak_memory_mib)
    assert reader.damaged_lines == 2


def test_a_run_without_samples_has_no_services(tmp_path: Path) -> None:
    assert 'id="services"' not in render_html(read_contents(RunDirectory.create(tmp_path, "old")))


def indexed(folder: Path, *writes: bytes) -> LogIndex:
    """The writes happen at times 1, 2, 3 ..."""
    index = LogIndex(folder / "log")
    with index.path.open("wb", buffering=0) as log:
        for at, data in enumerate(writes, 1):
            log.write(data)
            index.mark(at)
    return index


def test_lines_get_the_time_at_which_they_were_complete(tmp_path: Path) -> None:
    index = indexed(tmp_path, b"a\npassword=hun", b"ter2x9\n\x1b[31mb\x1b[0m\r\n", b"c\x00\n")
    assert index.lines(None, 1) == [(1, "a")]
    assert index.lines(1, 2) == [(2, "password=***"), (2, "b")]
    assert index.lines(2, 9) == [(3, "c\\x00")]
    index.path.write_bytes(b"new\n")
    index.mark(4)
    assert index.lines(0, 9) == [(4, "new")]


def test_a_flood_keeps_both_ends_and_no_fragments(tmp_path: Path) -> None:
    index = indexed(tmp_path, b"".join(b"%d\n" % n for n in range(100_000)), b"token=" + b"s3" * MIB + b"\nend\n")
    numbers = [int(text) for at, text in index.lines(0, 1) if at]
    assert numbers == [*range(EDGE_LINES), *range(100_000 - EDGE_LINES, 100_000)]
    assert [text for at, text in index.lines(1, 2) if at] == ["end"]


@pytest.mark.further
@settings(max_examples=50, derandomize=True, deadline=None)
@given(st.lists(st.tuples(st.binary(max_size=9) | st.just(b"a\n"), st.sampled_from([1, 30, 9000])), max_size=4))
def test_any_bytes_give_bounded_text(tmp_path_factory: pytest.TempPathFactory, writes: list[tuple[bytes, int]]) -> None:
    index = indexed(tmp_path_factory.mktemp("log"), *(data * times for data, times in writes))
    for lines in (index.lines(None, 2), index.lines(1, 4)):
        assert len(lines) <= 2 * EDGE_LINES + 1
        assert all(text.isprintable() and len(text) <= MAX_LINE_CHARS for _, text in lines)
