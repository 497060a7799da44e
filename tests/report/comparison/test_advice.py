"""What a comparison of few, noisy requests says about its figures, and about the next step."""

import json
import re

import pytest

from swarmproof.commands.runs import compare_runs
from swarmproof.core.exit_codes import EXIT_UNKNOWN
from swarmproof.report.comparison.change import FAILED, KEPT, UNKNOWN, Interval, read_change
from swarmproof.report.comparison.each_name import SUSPECTED
from swarmproof.report.comparison.figures import beside_baseline
from swarmproof.report.comparison.outputs.console import comparison_lines
from swarmproof.report.comparison.result.of_pair import result_of_pair
from swarmproof.report.comparison.sequential import SequentialGate
from swarmproof.report.text.printer import Printer
from tests.report.comparison.gates import judged
from tests.report.comparison.paired_runs import GATE, Pair

THIN = {"GET /a": 5, "GET /thin": 0.7}


def width(lines):
    """The notes have the paths of the runs."""
    return max(len(line) for line in lines if not line.startswith("note"))


def test_an_inconclusive_comparison_names_the_load_and_the_margin_that_decide(tmp_path, capsys):
    pair = Pair(tmp_path, 1, THIN)
    runs = pair.finish(60)
    paths, shortage = [run.path for run in pair.runs], judged(GATE, *runs).shortage
    assert compare_runs(*paths, Printer(), html=None, as_json=True, limits=[GATE]) == EXIT_UNKNOWN
    lacking, options, margin = json.loads(capsys.readouterr().out)["next"]
    assert lacking.startswith(f"GET /thin is open after {shortage.count} requests")
    assert judged(re.search("'(.*)'", margin)[1], *runs).outcome == KEPT
    compare_runs(*paths, Printer(), html=None, as_json=False, limits=[GATE])
    lines = capsys.readouterr().out.splitlines()
    assert f"next    {options}" in lines
    assert width(lines) <= 120
    minutes = int(re.search(r"-t (\d+)m", options)[1])
    assert judged(GATE, *Pair(tmp_path / "longer", 1, THIN).finish(60 * minutes)).outcome == KEPT


@pytest.mark.parametrize("name", ["result.of_pair.judge_runs", "result.of_pair.next_steps", "outputs.pages.render"])
def test_an_error_in_a_comparison_reaches_the_command_line(tmp_path, monkeypatch, name):
    """There it gives exit code 3, also without `--fail-if`."""
    pair = Pair(tmp_path, 1, THIN)
    pair.finish(10)
    monkeypatch.setattr(f"swarmproof.report.comparison.{name}", lambda *_, **__: 1 / 0)
    limits = [GATE] if name.endswith("next_steps") else []
    with pytest.raises(ZeroDivisionError):
        compare_runs(
            *(run.path for run in pair.runs), Printer(), html=tmp_path / "a.html", as_json=False, limits=limits
        )


def test_a_thin_load_is_known_while_it_runs(tmp_path):
    pair = Pair(tmp_path, 1, {"GET /a": 0.1, "GET /b": 0.1})
    while pair.elapsed_s < 30:
        pair.load_a_second()
    assert SequentialGate([read_change(GATE)], *pair.runs).shortage().factor * 30 > 120


@pytest.mark.parametrize(
    ("interval", "text"),
    [
        (Interval(-0.03, 0.1, 0.6, 0.355), "(-3.0%), paired +35.5% (+10.0% to +60.0%)"),
        (Interval(0.45, -0.18, 0.45, 0.02), "(+45.0%), paired +2.0% (-18.0% to +45.0%, widened to the whole runs)"),
        (Interval(0.2, 0.1, 0.3), "(+20.0%, between +10.0% and +30.0%)"),
    ],
)
def test_each_change_is_named(interval, text):
    assert beside_baseline(read_change(GATE), 0.2, 0.2 * (1 + interval.change), interval, is_time=True).endswith(text)


def test_the_table_has_the_quotient_of_its_columns_and_fits_a_terminal(tmp_path):
    found = result_of_pair(*Pair(tmp_path, 2, THIN | {"GET /" + "long/" * 12: 5}).finish(40))
    for row in (pair.percentiles[0] for pair in found.comparison.operations):
        assert row.ratio == pytest.approx(row.b_us / row.a_us, rel=0.01)
        assert row.low is None or row.high is None or row.low <= row.paired <= row.high
    assert width(comparison_lines(found)) <= 120


@pytest.mark.parametrize("limit", [GATE, "p50 > +10%", "p50{GET /a} > +10%"])
def test_a_failure_lists_the_other_names_beyond_the_limit(tmp_path, limit):
    rates = {"GET /a": 20, "GET /changed": 0.3, "GET /same": 0.3}
    runs = Pair(tmp_path, 3, rates, slower={"GET /a": 1.5, "GET /changed": 4}).finish(30)
    found = judged(limit, *runs)
    assert (found.outcome, judged("p50{GET /changed} > +10%", *runs).outcome) == (FAILED, UNKNOWN)
    assert f"{SUSPECTED}GET /changed is" in found.text
