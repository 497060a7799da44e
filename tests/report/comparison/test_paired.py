"""Paired runs are followed until the gate knows, and the finished runs then give the same answer."""

import json

import pytest

from swarmproof.commands.runs import compare_runs
from swarmproof.core.exit_codes import EXIT_THRESHOLD
from swarmproof.records.run.run_info import Pairing, RunInfo, update_run_info
from swarmproof.records.run_directory import RunDirectory
from swarmproof.report.comparison.comparing import compare
from swarmproof.report.comparison.each_name import RARE
from swarmproof.report.comparison.estimates import HIGHER, TOO_FEW
from swarmproof.report.comparison.gate import FAILED, KEPT, UNKNOWN, read_change
from swarmproof.report.comparison.outputs.console import gate_lines
from swarmproof.report.comparison.periods import Timing
from swarmproof.report.comparison.sequential import SequentialGate
from swarmproof.report.text.printer import Printer
from tests.report.comparison.gates import judged
from tests.report.comparison.paired_runs import FIRST_S, GATE, Pair, S, ten_names

TWO = {"GET /a": 10, "GET /b": 10}


def outcomes(found):
    return {one.name: one.outcome for one in found.names}


@pytest.mark.parametrize("in_turns", [False, True])
@pytest.mark.parametrize(("factor", "expected"), [(1, KEPT), (1.4, FAILED)])
def test_it_ends_early_with_the_answer_of_the_finished_runs(tmp_path, in_turns, factor, expected):
    pair = Pair(tmp_path, 1, TWO, slower={"GET /b": factor}, in_turns=in_turns)
    look, found = pair.follow(most_s=120)
    assert (look.outcome, found.outcome, outcomes(found)["GET /b"]) == (expected,) * 3
    assert pair.elapsed_s < 90
    assert found.names[1].interval.low < factor - 1 < found.names[1].interval.high


def test_a_change_at_the_limit_is_inconclusive(tmp_path):
    look, found = Pair(tmp_path, 2, TWO, slower={"GET /b": 1.1}).follow(most_s=40)
    assert (look.undecided, found.outcome) == (("GET /b",), UNKNOWN)


@pytest.mark.parametrize(
    ("limit", "trouble", "expected"),
    [
        ("mean > +25%", {}, KEPT),
        ("mean > +25%", {"slower": {"GET /a": 2}}, FAILED),
        ("p90{GET /a} > +25%", {}, KEPT),
        ("p90{GET /a} > +25%", {"slower": {"GET /a": 2}}, FAILED),
        ("rate < -30%", {}, KEPT),
        ("fail_ratio > +1%", {}, KEPT),
        ("fail_ratio > +1%", {"fails": 0.1}, FAILED),
        ("fail_ratio > +0.01%", {}, UNKNOWN),  # too few requests to see such a share
        ("p50{GET /none} > +10%", {}, None),
    ],
)
def test_other_figures_are_followed_too(tmp_path, limit, trouble, expected):
    pair = Pair(tmp_path, 3, {"GET /a": 30}, **trouble)
    if expected is None:
        pair.finish(25)
        assert not SequentialGate([read_change(limit)], *pair.runs).look().is_decided
    else:
        look, found = pair.follow(limit, most_s=40)
        assert (look.outcome, found.outcome) == (expected, expected)


def test_a_pass_waits_for_a_rare_name(tmp_path):
    look, found = Pair(tmp_path, 4, TWO | {"GET /rare": 0.25}, slower={"GET /rare": 1.8}).follow(most_s=150)
    assert (look.outcome, outcomes(found)) == (FAILED, {"GET /a": KEPT, "GET /b": KEPT, "GET /rare": FAILED})


@pytest.mark.parametrize("pairing", ["same", "other"])
def test_simultaneous_logins_are_one_observation(tmp_path, pairing):
    pair = Pair(tmp_path, 5, TWO)
    for recorder, took_ms in zip(pair.recorders, (107, 364), strict=True):
        for user in range(20):
            recorder.record("POST /login", FIRST_S * S, FIRST_S * S, FIRST_S * S + (took_ms + user) * 10**6)
    if pairing == "other":
        update_run_info(pair.runs[1], RunInfo(pairing=Pairing(id="other")))
    runs = pair.finish(30)
    found, table = judged("p50{*} > +25%", *runs), compare(*runs)
    assert (found.outcome, outcomes(found)["POST /login"]) == (KEPT, RARE)
    assert table.operations[2].percentiles[0].says == TOO_FEW
    assert table.timing == (Timing.SIMULTANEOUS if pairing == "same" else Timing.SEPARATE)


def test_a_late_slowdown_takes_back_an_early_pass(tmp_path):
    slower = {}
    pair = Pair(tmp_path, 6, TWO, slower=slower)
    gate = SequentialGate([read_change(GATE)], *pair.runs)
    while pair.elapsed_s < 60 and not gate.look().is_decided:
        pair.load_a_second()
    assert gate.look().outcome == KEPT
    slower["GET /b"] = 3
    assert judged(GATE, *pair.finish(2 * pair.elapsed_s + 5)).outcome != KEPT


def test_runs_that_have_not_begun_are_undecided(tmp_path):
    runs = [RunDirectory(tmp_path / side) for side in "ab"]
    assert not SequentialGate([read_change(GATE)], *runs).look().is_decided
    pair = Pair(tmp_path, 7, TWO)
    assert not SequentialGate([read_change(GATE)], *pair.runs).look().is_decided
    assert judged(GATE, *pair.finish(15)).outcome == UNKNOWN


def test_the_table_and_the_gate_have_the_same_intervals(tmp_path, capsys):
    rates = ten_names(5) | {"GET /" + "long/" * 40: 5}
    pair = Pair(tmp_path, 8, rates, slower=dict.fromkeys(list(rates)[3:], 1.5))
    runs = pair.finish(35)
    paths = [run.path for run in pair.runs]
    assert compare_runs(*paths, Printer(), html=None, as_json=True, limits=[GATE]) == EXIT_THRESHOLD
    printed = json.loads(capsys.readouterr().out, parse_constant=pytest.fail)
    rows = {row["operation"]: row["percentiles"][0] for row in printed["operations"]}
    for name in printed["fail_if"][0]["names"]:
        row, interval = rows[name["name"]], name["interval"]
        ends = [1 + interval[key] for key in ("change", "low", "high")]
        assert [row["ratio"], row["low"], row["high"]] == pytest.approx(ends, abs=1e-4)
        assert (name["outcome"] == FAILED) == (row["says"] == HIGHER)
    assert max(map(len, gate_lines(judged(GATE, *runs), with_passed=True))) <= 120
