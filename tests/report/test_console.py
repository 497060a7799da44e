"""The last lines of a run, as text and on a terminal."""

import io
import re
from pathlib import Path

import pytest
from rich.console import Console

from swarmproof.records.measurements.breakers import BreakerLog
from swarmproof.records.run.faults import FaultRecord
from swarmproof.records.run_directory import RunDirectory
from swarmproof.report import print_report, render_report
from swarmproof.report.numbers import count, duration
from swarmproof.report.summary import Summary
from swarmproof.report.text.closing import summary_lines
from swarmproof.report.wording import fault_line
from tests.report import made
from tests.report.snapshot import assert_snapshot


def test_the_table_has_a_row_per_operation_and_aligned_columns(valid: RunDirectory) -> None:
    lines = render_report(valid).splitlines()
    head = lines[0]
    assert head.split() == [
        "operation",
        "count",
        "failed",
        "unknown",
        "rate/s",
        "p50",
        "p90",
        "p95",
        "p99",
        "p99.9",
        "p99.99",
        "max",
    ]
    rows = [line for line in lines[1:] if line.startswith(("kv ", "envelope ", "f00d ", "all "))]
    assert [re.split(r"  +", row)[0] for row in rows] == [
        "envelope echo",
        "f00d toggle",
        "kv append",
        "kv cas",
        "kv delete",
        "kv get",
        "kv put",
        "all",
    ]
    assert {len(row) for row in rows} == {len(head)}


def test_each_fault_has_its_line(valid: RunDirectory) -> None:
    lines = [line for line in render_report(valid).splitlines() if line.startswith("fault ")]
    assert [re.findall(r"n\d|\d\.\d+", line)[:5] for line in lines] == [
        ["n1", "4.0", "n2", "0.41", "0.47"],
        ["n2", "9.0", "n3", "0.41", "0.47"],
    ]


def test_a_valid_run_lists_its_checks(valid: RunDirectory) -> None:
    text = render_report(valid)
    assert {"protocol", "durability", "linearizability", "faults"} <= set(re.findall(r"(\w+) +valid ", text))
    assert len(re.findall("^verdict VALID ", text, re.MULTILINE)) == 1


@pytest.mark.further
def test_an_invalid_run_shows_the_counterexample(invalid: RunDirectory) -> None:
    text = render_report(invalid)
    assert "verdict INVALID " in text
    assert f"because {invalid.read_json('counterexample.json')['sentence']}" in text
    assert re.search(r'        append list-\d "\S+" +client \d at n\d  3\.\d+ to 3\.\d+ s  \(from the fault -0\.', text)
    assert "nearest fault: kill n1 at 4.002 s" in text


@pytest.mark.further
def test_an_unknown_run_says_what_is_missing(without_effect: RunDirectory) -> None:
    text = render_report(without_effect)
    assert "it did not take effect" in text
    assert "verdict UNKNOWN" in text
    assert re.search(r"faults +unknown .*4\.0 s.*kill n1", text)


def test_broken_replies_are_counted_by_kind(broken_replies: RunDirectory) -> None:
    assert "reply   reply on the wrong connection: 1 × in envelope echo" in render_report(broken_replies)


def test_a_file_gets_clean_lines_and_a_terminal_gets_colour(valid: RunDirectory) -> None:
    plain, coloured = io.StringIO(), io.StringIO()
    print_report(valid, Console(file=plain, force_terminal=False))
    print_report(valid, Console(file=coloured, force_terminal=True, color_system="standard", width=60, highlight=False))
    assert plain.getvalue() == render_report(valid) + "\n"
    assert "\x1b[" not in plain.getvalue()
    assert "\x1b[1;32mVALID" in coloured.getvalue()
    without_colour = re.sub(r"\x1b\[[0-9;]*m", "", coloured.getvalue())
    assert without_colour == plain.getvalue()


def test_a_log_in_another_encoding_gets_what_it_can_hold(broken_replies: RunDirectory) -> None:
    raw = io.BytesIO()
    out = io.TextIOWrapper(raw, encoding="ascii")
    print_report(broken_replies, Console(file=out, force_terminal=False))
    assert b"reply on the wrong connection: 1 ? in envelope echo" in raw.getvalue()


@pytest.mark.extended
def test_a_half_finished_run_is_reported_with_a_note(half_there: list[RunDirectory]) -> None:
    for run in half_there:
        text = render_report(run)
        assert text.strip(), run.path.name
        assert "Traceback" not in text
    first = render_report(half_there[0])
    assert "`swarmproof check" in first
    assert "no response times were recorded" in first


def test_markup_in_a_name_stays_text(tmp_path_factory: pytest.TempPathFactory, valid: RunDirectory) -> None:
    out = io.StringIO()
    record = FaultRecord(1, "kill", "[bold]x[/bold]", took_effect=False, error="[red]gone")
    assert fault_line(record, 1.0) == "kill of [bold]x[/bold] at 1.0 s; not injected: [red]gone"
    print_report(valid, Console(file=out, force_terminal=True))


@pytest.mark.parametrize(
    ("time_us", "text"),
    [(0, "0 us"), (84, "84 us"), (999.4, "999 us"), (1_840, "1.84 ms"), (9_996, "10.0 ms"), (97_000, "97.0 ms"),
     (99_960, "100 ms"), (412_000, "412 ms"), (999_600, "1.00 s"), (2_104_000, "2.10 s")],
)  # fmt: skip
def test_durations_have_three_digits(time_us: float, text: str) -> None:
    assert duration(time_us) == text


def test_thousands_stand_apart() -> None:
    assert count(74310) == "74 310"


def test_faults_of_every_sort_read_as_sentences() -> None:
    lines = []
    pause = FaultRecord(1, "pause", "n2", chosen="n2", took_effect=True, observed="n2 is stopped", before={"leader": 1})
    lines.append(fault_line(pause, 3.0))
    kill = FaultRecord(2, "kill", "leader", chosen="n1", took_effect=True, before={"leader": 1}, after={"leader": 3})
    kill.figures = {"new_leader_s": 0.5}
    lines.append(fault_line(kill, 3.0))
    kill.figures |= {"cut_s": 0.0512}
    lines.append(fault_line(kill, 3.0))
    kill.figures = {"away_s": 0.21, "first_ack_s": 0.4}
    lines.append(fault_line(kill, 3.0))
    power = FaultRecord(7, "power", "n1", chosen="n1", took_effect=True, figures=kill.figures)
    power.observed = "n1 lost 5 bytes that had not been synced, up to 1 s old; n1 was started again after 0.21 s"
    lines.append(fault_line(power, 3.0))
    kill.figures, kill.observed = {"away_s": 0.21}, "n1 is gone; n1 was started again after 0.21 s"
    lines.append(fault_line(kill, 3.0))
    cut = FaultRecord(4, "partition", "leader", chosen="n2", took_effect=True, after={"leader": "n1", "term": 2})
    cut.observed, cut.figures = (
        "4 links carry nothing (n2 | n1, n3); n1 leads term 2 after 0.3 s",
        {"new_leader_s": 0.3},
    )
    lines.append(fault_line(cut, 4.0))
    broken = FaultRecord(8, "io-error", "n1", chosen="n1", took_effect=True, after={"leader": "n1", "term": 3})
    broken.observed = "the disk of n1 says: EIO; n1 leads term 3 after 4 s; n1 was started again: it exited with code 1"
    broken.figures = {"new_leader_s": 4.0}
    lines.append(fault_line(broken, 4.0))
    late = FaultRecord(5, "link", "n3", chosen="n3", took_effect=True, how="latency=60ms±10ms slicer=64")
    late.observed = "latency=60ms±10ms, slicer=64 on 4 links in use"
    lines.append(fault_line(late, 5.0))
    gone = FaultRecord(6, "disconnect", "all", chosen="n1, n2", took_effect=True, observed="30 connections were reset")
    lines.append(fault_line(gone, 6.0))
    slow = FaultRecord(3, "slow fsync", "n1", chosen="n1", took_effect=True)
    lines.append(fault_line(slow, 3.0))
    assert_snapshot("faults", lines)


def test_a_breakers_way_is_told_by_time_and_reason_and_its_refusals_apart(tmp_path: Path) -> None:
    run = RunDirectory.create(tmp_path, "x")
    assert "breaker " not in render_report(run)
    log = BreakerLog(run, "worker-7")
    log.changed("127.0.0.1:9000", "closed", "open", "connection refused", 0)
    for _ in range(20):
        log.changed("127.0.0.1:9000", "open", "half-open", "60 s are over", 1234)
    log.close()
    lines = [line for line in render_report(run).splitlines() if line.startswith("breaker")]
    assert lines[0].endswith("0.0 s  127.0.0.1:9000: closed -> open: connection refused (worker-7)")
    assert lines[-2] == "breaker ... and 9 more changes"
    assert lines[-1].startswith("breaker 127.0.0.1:9000: 1 234 calls refused")
    assert len(lines) == 14


@pytest.mark.further
def test_figures_of_the_generator_that_are_none_are_said_to_be_unreadable(tmp_path: Path) -> None:
    run = made.valid_run(tmp_path)
    run.update_json("run.json", {"load": {"clocks": {"w": {"shared": False, "error_s": "soon"}}}})
    assert "statistics cannot be read" in render_report(run)


def test_the_effect_of_a_fault_does_not_depend_on_its_words():
    first = "n1 | n2; n3 leads term 2: 1 dropped"
    fault = FaultRecord(1, "partition", "bridge", seen_first=first, seen_later="; 9 dropped in total")
    assert fault.effect == f"{first}; 9 dropped in total"
    fault.figures["packets_passed"] = 0
    assert fault.effect == "9 dropped in total"


@pytest.mark.parametrize("text", ["swarmproof check '{} 2'", "{}/nodes/n1.log", "`swarmproof check {}`"])
def test_a_step_with_a_long_path_can_be_copied(text):
    step = text.format("/folder" * 20)
    lines = summary_lines(Summary("UNKNOWN", "unknown", "no verdict", (), (step,), ()))
    assert any(step in line for _, line in lines)
