"""The benchmark of `compare` counts its rounds correctly, and resumes."""

from dataclasses import replace
from pathlib import Path

import pytest

from benchmarks.paired import __main__ as benchmark
from benchmarks.paired.rounds import Answer, Round
from benchmarks.paired.tally import missed_aims, tally


def answer(exit_code: int, *accused: str) -> Answer:
    names = [{"name": f"GET {path}", "outcome": "FAILED"} for path in accused]
    comparison = {"fail_if": [{"names": [*names, {"name": "GET /help", "outcome": "unknown"}]}]}
    return Answer(exit_code, "", ["base", "new"], [30.0, 30.0], 0.0, 35.0, "", comparison)


def played(slower: str, paired: Answer, case: str = "") -> Round:
    return Round(case, slower, 60, 1.0, paired, None)


def test_only_a_failure_of_the_slower_name_counts_as_named() -> None:
    answers = [answer(4, "/help"), answer(4, "/help", "/cart"), answer(4, "/cart"), answer(4), answer(2), answer(0)]
    found = tally([played("/help", one) for one in answers], is_paired=True, is_slower=True)
    assert (found.outcomes, found.right, found.wrong) == ({"failed": 4, "inconclusive": 1, "passed": 1}, 2, 2)


def test_a_round_without_an_answer_counts_as_an_error() -> None:
    rounds = [played("", answer(3)), played("", replace(answer(2), comparison={}))]
    for is_paired in (True, False):
        assert tally(rounds, is_paired=is_paired, is_slower=False).outcomes == {"error": 2}


@pytest.mark.parametrize(
    ("unchanged", "slower", "missed"),
    [
        ((32, 7, 1), (0, 2, 18), 0),
        ((32, 6, 2), (0, 2, 18), 1),
        ((31, 9, 0), (0, 2, 18), 1),
        ((40, 0, 0), (0, 3, 17), 1),
        ((40, 0, 0), (1, 0, 19), 1),
    ],
)
def test_the_aims_hold_up_to_their_bounds(unchanged: tuple[int, ...], slower: tuple[int, ...], missed: int) -> None:
    rounds = [
        played(path, one)
        for path, counts in (("", unchanged), ("/cart", slower))
        for one, count in zip((answer(0), answer(2), answer(4, "/cart")), counts, strict=True)
        for _ in range(count)
    ]
    assert len(list(missed_aims(rounds))) == missed


def test_only_missing_and_cut_rounds_are_played_again(tmp_path: Path, monkeypatch: pytest.MonkeyPatch) -> None:
    kept, cut = (played("", answer(2), case) for case in ("unchanged-1", "unchanged-2"))
    (tmp_path / "rounds.jsonl").write_text(kept.to_line() + cut.to_line()[:40], encoding="utf-8")
    monkeypatch.setattr(benchmark, "load_both", lambda *_: answer(0))
    monkeypatch.setattr(benchmark, "play", lambda case, *_: played("", answer(0), str(case)))
    benchmark.Series(tmp_path, 60).complete(benchmark.mixed_cases(2, 1), jobs=2)
    outcomes = {case: one.paired.outcome for case, one in benchmark.Series(tmp_path, 60).rounds.items()}
    assert outcomes == {"unchanged-1": "inconclusive", "unchanged-2": "passed", "slower-1": "passed"}
