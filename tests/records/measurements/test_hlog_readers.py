"""latency.hlog opens in the tools of others: the library's own log reader, and HdrHistogram's log processor in Java."""

import re
import shutil
import subprocess
from pathlib import Path

import numpy as np
import pytest
from hdrh.histogram import HdrHistogram
from hdrh.log import HistogramLogReader

from swarmproof.records.measurements.histogram import HIGHEST_US, Histogram, lowest_equivalent_us
from swarmproof.records.measurements.hlog import tag_of, write_hlog
from swarmproof.records.measurements.latency import RESPONSE, SERVICE, LatencyRecorder, LatencyStore
from tests.records.measurements.hlog_reading import decode, new_hdr_histogram, read_hlog
from tests.support.components import missing

S = 1_000_000_000
US = 1_000
#: Where Debian (libhdrhistogram-java) and Maven put it.
JARS = (
    Path("/usr/share/java/HdrHistogram.jar"),
    *sorted((Path.home() / ".m2/repository/org/hdrhistogram/HdrHistogram").glob("*/*.jar")),
)
PROCESSOR_DEADLINE_S = 60


@pytest.fixture
def store() -> LatencyStore:
    """Three seconds of two operations: 1 to 3000 us, and one of 80 s."""
    recorder = LatencyRecorder()
    for number in range(1, 3001):
        end_ns = (100 + number // 1000) * S
        recorder.record("kv append", end_ns - number * US, end_ns - number * US, end_ns)
    recorder.record("odd, name", 20 * S, 20 * S, 100 * S)
    store = LatencyStore()
    store.add(recorder.take())
    return store


@pytest.fixture
def log(store: LatencyStore, tmp_path: Path) -> Path:
    path = tmp_path / "latency.hlog"
    write_hlog(store, path, 1_700_000_000.0)
    return path


def test_the_librarys_log_reader_gives_every_interval_and_every_value(store: LatencyStore, log: Path) -> None:
    total: HdrHistogram = new_hdr_histogram()
    reader = HistogramLogReader(str(log), new_hdr_histogram())
    starts_ms = []
    while (interval := reader.get_next_interval_histogram()) is not None:
        starts_ms.append(interval.get_start_time_stamp())
        total.add(interval)
    reader.close()
    assert total.get_total_count() == 2 * 3001  # response and service times
    assert min(starts_ms) == 1_700_000_000_000
    assert total.get_value_at_percentile(50) == pytest.approx(store.summary().p50_us, rel=0.001)


@pytest.mark.parametrize("seed", range(4))
def test_the_library_reads_what_it_would_have_recorded(seed: int, tmp_path: Path) -> None:
    random, recorder, store = np.random.default_rng(seed), LatencyRecorder(), LatencyStore()
    expected = []
    for second, size in enumerate((1, 20, 70, 400, 3000), 4000):
        histogram = new_hdr_histogram()
        for value in np.minimum(random.lognormal(3 + 4 * seed, 1 + seed, size), HIGHEST_US).astype(int).tolist():
            recorder.record("get", second * S - value * US, second * S - value * US, second * S)
            histogram.record_value(value)
        expected += [bytes(histogram.counts)] * 2  # response and service times
    store.add(recorder.take())
    path = tmp_path / "latency.hlog"
    write_hlog(store, path, 1_700_000_000.0)
    reader = HistogramLogReader(str(path), new_hdr_histogram())
    read = [bytes(interval.counts) for interval in iter(reader.get_next_interval_histogram, None)]
    reader.close()
    assert read == expected
    assert read_hlog(path)["get"].counts.tolist() == store.histogram("get").counts.tolist()


def recorded_one_by_one(histogram: Histogram) -> HdrHistogram:
    """The library's histogram, made by the library's own way of counting."""
    result: HdrHistogram = new_hdr_histogram()
    for value, count in zip(lowest_equivalent_us(histogram.indices), histogram.counts, strict=True):
        assert result.record_value(int(value), int(count))
    return result


def test_the_log_has_one_line_for_each_second_operation_and_kind(store: LatencyStore, log: Path) -> None:
    lines = [
        (
            f"Tag={tag_of(operation, kind)},{second - 100:.3f},1.000,{histogram.max_us:.3f}",
            decode(recorded_one_by_one(histogram).encode().decode("ascii")),
        )
        for second in store.seconds()
        for operation in ("kv append", "odd, name")
        for kind in (RESPONSE, SERVICE)
        if (histogram := store.histogram(operation, kind, second, second + 1)).total
    ]
    written = log.read_text().splitlines()
    assert written[:2] == ["#[Histogram log format version 1.3]", "#[StartTime: 1700000000.000 (seconds since epoch)]"]
    assert [(start, decode(text)) for start, text in (line.rsplit(",", 1) for line in written[3:])] == lines
    assert [path.name for path in log.parent.iterdir()] == [log.name], "nothing unfinished is left"


@pytest.mark.stores  # that job installs Java
def test_the_java_log_processor_says_the_same_percentiles(store: LatencyStore, log: Path) -> None:
    jar = next((path for path in JARS if path.exists()), None)
    if jar is None or shutil.which("java") is None:
        missing("needs java and HdrHistogram.jar; apt-get install default-jre-headless libhdrhistogram-java")
    command = ["java", "-cp", str(jar), "org.HdrHistogram.HistogramLogProcessor", "-i", str(log)]
    done = subprocess.run(
        [*command, "-tag", "kv_append", "-outputValueUnitRatio", "1"],
        capture_output=True,
        text=True,
        timeout=PROCESSOR_DEADLINE_S,
        check=True,
    )
    percentiles = {
        float(match[2]): float(match[1])
        for match in re.finditer(r"^\s*([\d.]+)\s+([\d.]+)\s+\d+\s+[\d.]+\s*$", done.stdout, re.MULTILINE)
    }
    assert "Total count    =         3000" in done.stdout
    summary = store.summary("kv append")
    assert percentiles[0.5] == pytest.approx(summary.p50_us, rel=0.001)
    assert max(percentiles.values()) == pytest.approx(summary.max_us, rel=0.001)
