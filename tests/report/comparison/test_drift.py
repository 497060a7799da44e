"""The trend of each request name: a rise is named, and noise, an outlier or another load is not."""

import gc
import json
import math
import random
import tracemalloc
import weakref
from collections.abc import Callable, Mapping
from functools import partial
from pathlib import Path

import pytest
from typer.testing import CliRunner

from swarmproof.commands.cli import app
from swarmproof.records.measurements.latency import LatencyLog, LatencyRecorder
from swarmproof.records.run_directory import RunDirectory
from swarmproof.report.comparison.drift import has_drifted, student_tail
from swarmproof.report.comparison.outputs.console import trend_lines
from swarmproof.report.comparison.outputs.pages import trend_page
from swarmproof.report.comparison.result.of_trend import TrendResult, result_of_trend
from swarmproof.report.reading import read_contents, read_figures

S = 10**9
RISING = [49 + 57 * build / 7 for build in range(8)]
Noise = Callable[[random.Random], float]


def build_run(root: Path, place: int, times_ms: Mapping[str, float], *, users: int = 20, **labels: str) -> RunDirectory:
    rng, run, recorder = random.Random(place), RunDirectory.create(root, "shop"), LatencyRecorder()
    for number in range(120):
        end_ns = 1002 * S + number * S // 60
        for name, time_ms in times_ms.items():
            sent_ns = end_ns - int(time_ms * rng.lognormvariate(0, 0.2) * 1e6)
            recorder.record(name, sent_ns, sent_ns, end_ns)
    log = LatencyLog(run.latency_dir / "a.msgpack", "a")
    log.append(recorder.take())
    log.close()
    load = {"start_ns": 1000 * S, "end_ns": 1004 * S, "users": users, "host": f"http://127.0.0.1:{8000 + place}"}
    run.write_json("run.json", {"name": "shop", "start_time": 1.7e9 + 3600 * place, "labels": labels, "load": load})
    run.write_json("verdict.json", {"verdict": "valid", "checks": []})
    return run


def trend(runs: list[RunDirectory]) -> TrendResult:
    return result_of_trend([read_contents(run) for run in runs])


def drifted(found: TrendResult) -> list[str]:
    return [one.name for one in found.trend.names if one.drift]


@pytest.mark.parametrize(
    ("t", "freedom", "tail"), [(5.841, 3, 0.005), (5.208, 6, 0.001), (2.571, 5, 0.025), (0, 4, 0.5)]
)
def test_the_t_distribution_agrees_with_the_tables(t: float, freedom: int, tail: float) -> None:
    assert student_tail(t, freedom) == pytest.approx(tail, rel=0.002)


@pytest.mark.parametrize(
    "values",
    [RISING, [*RISING[:3], 400, *RISING[4:]], [50, 51, 49, 50, 100, 98, 103, 101], [1, 15, 29, 43, 57, 71, 85, 99]],
    ids=["line", "line and outlier", "step", "hundredfold"],
)
def test_a_lasting_rise_is_a_drift_among_many_names(values: list[float]) -> None:
    assert has_drifted(values, 100)


def test_a_fall_a_small_rise_few_runs_or_one_outlier_are_no_drift() -> None:
    outliers = [[500 if place == at else 50 for place in range(8)] for at in range(8)]
    for values in (RISING[::-1], [100 + step for step in range(8)], RISING[:4], [50] * 8, *outliers):
        assert not has_drifted(values, 1), values


@pytest.mark.extended
@pytest.mark.parametrize(("runs", "names"), [(5, 5), (8, 50), (20, 5)])
@pytest.mark.parametrize(
    "noise",
    [lambda rng: rng.lognormvariate(0, 0.3), lambda rng: rng.lognormvariate(0, 0.05) * rng.choice([1] * 7 + [4])],
    ids=["noisy", "outliers"],
)
def test_equal_builds_rarely_raise_an_alarm(runs: int, names: int, noise: Noise) -> None:
    rng, trends = random.Random(1), 200

    def has_alarm() -> bool:
        machine = [rng.lognormvariate(0, 0.1) for _ in range(runs)]
        return any(has_drifted([50 * noise(rng) * slow for slow in machine], names, machine) for _ in range(names))

    alarms = sum(has_alarm() for _ in range(trends))
    assert alarms <= 0.03 * trends


def test_the_other_names_tell_a_busy_machine_from_a_drift() -> None:
    """These were measured at a load average of 20. The server took 40 ms for one name, and 49 to 105 for the other."""
    rising, steady = [85.7, 90.6, 94.8, 128, 159, 157, 116, 133], [94.0, 73.2, 65.1, 83.6, 125, 104, 55.5, 61.8]
    assert has_drifted(rising, 2, steady)
    assert not has_drifted(steady, 2, rising)
    assert not has_drifted([50] * 8, 2, RISING[::-1])


def test_the_rise_is_found_through_noise() -> None:
    rng = random.Random(1)
    found = sum(has_drifted([value * math.exp(rng.gauss(0, 0.05)) for value in RISING], 20) for _ in range(200))
    assert found >= 190


def test_the_name_that_drifted_is_named_with_its_builds(tmp_path: Path) -> None:
    builds = [9, 10, 11, 12, 13, 14, 15, 8]  # the oldest was run last
    times_ms = [{"GET <b>note": 1080, "GET list": RISING[build - 8]} for build in builds]
    found = trend([build_run(tmp_path, at, times_ms[at], env="x", build=str(one)) for at, one in enumerate(builds)])
    assert (found.trend.label, found.trend.ticks()) == ("build", [str(build) for build in range(8, 16)])
    assert drifted(found) == ["GET list"]
    assert found.trend.names[0].times_us["p50"] == pytest.approx([1000 * value for value in RISING], rel=0.1)
    assert all(word in found.opening.lines[0].text for word in ("GET list", "build=8", "build=15"))
    page = trend_page(found)
    assert "GET &lt;b&gt;note" in page
    assert "e+0" not in "".join(trend_lines(found))
    json.dumps(found.to_json())


def test_a_rise_that_follows_the_load_is_no_drift(tmp_path: Path) -> None:
    found = trend([build_run(tmp_path, at, {"GET list": ms}, users=10 + at) for at, ms in enumerate(RISING)])
    assert not drifted(found)
    assert [line.label for line in found.opening.lines if "differ in" in line.text and "users" in line.text] == [
        "unclear"
    ]


def test_one_run_with_another_load_hides_no_drift(tmp_path: Path) -> None:
    runs = [build_run(tmp_path, at, {"GET list": ms}) for at, ms in enumerate(RISING)]
    found = trend([*runs, build_run(tmp_path, 8, {"GET list": 20, "GET new": 5}, users=1)])
    assert (found.trend.label, found.trend.compared, drifted(found)) == ("", list(range(8)), ["GET list"])


@pytest.mark.parametrize("command", ["trend", "report"])
def test_both_commands_take_runs_and_skip_their_own_page(tmp_path: Path, command: str) -> None:
    for at, time_ms in enumerate(RISING):
        build_run(tmp_path, at, {"GET list": time_ms}, build=str(at))
    for _ in range(2):
        done = CliRunner().invoke(app, [command, *map(str, tmp_path.glob("[!.]*"))])
        assert done.exit_code == 0, done.output
        assert done.output.startswith("slower  GET list: p50 went from")
    assert (tmp_path / "trend.html").is_file()


@pytest.mark.parametrize(
    ("values", "figures"),
    [([55, 52, 51, 421, 425, 415], 100), ([55, 52, 51, 160, 165, 158], 6), ([55, 52, 51, 110, 108, 113, 109, 111], 50)],
)
def test_a_step_needs_few_runs_before_it(values: list[float], figures: int) -> None:
    assert has_drifted(values, figures)
    assert not has_drifted(values[:3] * 2 + values[3:5], figures)


def test_no_range_reassures_below_a_drift(tmp_path: Path) -> None:
    runs = [build_run(tmp_path, at, {"GET list": ms}) for at, ms in enumerate([55, 52, 51, 400, 450, 425])]
    found = trend(runs)
    assert drifted(found) == ["GET list"]
    assert not [sentence for sentence in found.trend.sentences if "within the range" in sentence]


def peak_bytes(job: Callable[[], object]) -> int:
    job()  # for the imports
    tracemalloc.start()
    try:
        job()
        return tracemalloc.get_traced_memory()[1]
    finally:
        tracemalloc.stop()


def test_the_search_for_a_drift_takes_memory_in_proportion_to_the_runs() -> None:
    values = [100.0 + run % 7 for run in range(1000)]
    few, many = (peak_bytes(partial(has_drifted, values[:runs], 1, values[:runs])) for runs in (100, 1000))
    assert many < 12 * few


@pytest.mark.parametrize("command", ["trend", "report --json", "report --markdown runs.md"])
def test_a_trend_does_not_keep_the_records_of_its_runs(tmp_path, monkeypatch, command):
    paths = [str(build_run(tmp_path, place, {"GET /": 50}).path) for place in range(4)]
    stores, kept = weakref.WeakSet(), []

    def read(reader, run):
        gc.collect()
        kept.append(len(stores))
        stores.add((contents := reader(run)).latency)
        return contents

    for reader in read_contents, read_figures:
        monkeypatch.setattr(f"swarmproof.commands.runs.{reader.__name__}", partial(read, reader))
    monkeypatch.chdir(tmp_path)
    assert CliRunner().invoke(app, [*command.split(), *paths]).exit_code == 0
    assert kept == [0, 1, 1, 1]
