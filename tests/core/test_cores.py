"""Counting the usable and the free cores."""

import os
import sys
import time
from contextlib import closing

import psutil
import pytest

from swarmproof.core import cores
from tests.support.processes import Process

SPIN = "import os, sys\nos.sched_setaffinity(0, {int(sys.argv[1])})\nprint(flush=True)\nwhile True: pass"


@pytest.fixture
def eight_cores(monkeypatch):
    monkeypatch.setattr(os, "sched_getaffinity", lambda _: set(range(8)))


@pytest.mark.usefixtures("eight_cores")
@pytest.mark.parametrize(
    ("membership", "files", "expected"),
    [
        ("0::/a/b", {"a/b/cpu.max": "max 100000"}, 8),
        ("0::/a/b", {"a/b/cpu.max": "600000 100000", "a/cpu.max": "350000 100000"}, 3),
        ("0::/outside", {"cpu.max": "50000 100000"}, 1),
        ("0::/", {"cpu.max": "6400000 100000"}, 8),
        ("3:cpu,cpuacct:/", {"cpu,cpuacct/cpu.cfs_quota_us": "200000", "cpu,cpuacct/cpu.cfs_period_us": "100000"}, 2),
        ("3:cpu:/", {"cpu/cpu.cfs_quota_us": "-1", "cpu/cpu.cfs_period_us": "100000"}, 8),
        ("4:memory:/", {"memory/cpu.max": "100000 100000"}, 8),
        ("garbage", {}, 8),
    ],
)
def test_the_lowest_limit_of_the_enclosing_cgroups_applies(tmp_path, membership, files, expected):
    written = {"proc/self/cgroup": membership} | {f"sys/fs/cgroup/{name}": text for name, text in files.items()}
    for name, text in written.items():
        (tmp_path / name).parent.mkdir(parents=True, exist_ok=True)
        (tmp_path / name).write_text(text + "\n")
    assert cores.usable_cores(tmp_path) == expected


@pytest.mark.usefixtures("eight_cores")
@pytest.mark.parametrize(("busy", "ours", "expected"), [(0, 0, 8), (3, 0, 5), (3, 1, 6), (0.2, 0, 8), (8, 0, 1)])
def test_the_work_of_other_programs_is_subtracted(monkeypatch, busy, ours, expected):
    now = [0.0]
    monkeypatch.setattr(time, "monotonic", lambda: now[0])
    monkeypatch.setattr(time, "sleep", lambda seconds: now.__setitem__(0, now[0] + seconds))
    monkeypatch.setattr(cores, "_quotas", lambda _: ())
    monkeypatch.setattr(cores, "busy_s", lambda _: busy * now[0])
    monkeypatch.setattr(cores, "own_s", lambda: ours * now[0])
    assert cores.free_cores() == expected


def test_the_time_of_a_spinning_child_is_seen_on_its_core_and_as_ours():
    core = min(os.sched_getaffinity(0))
    was_busy_s, was_own_s = cores.busy_s({core}), cores.own_s()
    with closing(Process([sys.executable, "-I", "-S", "-c", SPIN, str(core)])) as child:
        child.read_line(30)
        while sum(psutil.Process(child.popen.pid).cpu_times()[:2]) < 0.4:
            time.sleep(0.05)
        assert cores.busy_s({core}) - was_busy_s > 0.2
        assert cores.own_s() - was_own_s > 0.2
