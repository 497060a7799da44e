"""Rates as people write them."""

import re

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from swarmproof.records.rates import MAX_STAGES, AmbiguousStage, Stage, parse_stages, show_stages
from swarmproof.records.run.load_info import LoadInfo


@pytest.mark.parametrize(
    ("text", "stages"),
    [
        ("5000", [Stage(5000, 5000, None)]),
        ("5,000/s", [Stage(5000, 5000, None)]),
        ("1,000,000.5", [Stage(1_000_000.5, 1_000_000.5, None)]),
        ("1.125 for 1s, 0.500 for 1s, 2.50", [Stage(1.125, 1.125, 1), Stage(0.5, 0.5, 1), Stage(2.5, 2.5, None)]),
        ("5..5 in 1s", [Stage(5, 5, 1)]),
        ("1,500 for 1s, 100,000", [Stage(1500, 1500, 1), Stage(100_000, 100_000, None)]),
        ("120/m", [Stage(2, 2, None)]),
        ("0..5000 in 30s", [Stage(0, 5000, 30)]),
        ("0 .. 60/m in 1m30s", [Stage(0, 1, 90)]),
        (
            "1000 for 10s then 2000 for 250ms then 500",
            [Stage(1000, 1000, 10), Stage(2000, 2000, 0.25), Stage(500, 500, None)],
        ),
        (
            "0..1,000 in 1s, 1_000 for 1h; 1000..0 in 10s",
            [Stage(0, 1000, 1), Stage(1000, 1000, 3600), Stage(1000, 0, 10)],
        ),
        ("0 for 5s then 10", [Stage(0, 0, 5), Stage(10, 10, None)]),
    ],
)
def test_a_rate_is_a_list_of_stages_and_can_be_written_again(text: str, stages: list[Stage]) -> None:
    assert parse_stages(text) == tuple(stages)
    assert parse_stages(show_stages(tuple(stages))) == tuple(stages)


@pytest.mark.parametrize(
    ("text", "sentence"),
    [
        ("fast", "'fast' is not a rate; use a value such as 2000/s"),
        ("", "is not a rate"),
        ("-5", "is not a rate"),
        ("nan", "is not a rate"),
        ("1e9", "is not a rate"),
        ("0", "is not a rate"),
        ("0 for 10s", "is not a rate"),
        ("5/d", "is not a rate"),
        ("0..5000", "needs a duration"),
        ("0..5000 in soon", "'soon' in the rate '0..5000 in soon' is not a duration"),
        ("5 for 0s", "has zero duration"),
        ("5 then 10 for 1s", "only the last stage may be without a duration"),
        ("99999999", "above 10,000,000 a second"),
        (" then ".join(["5 for 1s"] * (MAX_STAGES + 1)), "stages is too long"),
    ],
)
def test_what_is_no_rate_is_a_sentence(text: str, sentence: str) -> None:
    with pytest.raises(ValueError, match=r"rate|stage|ramp") as caught:
        parse_stages(text)
    assert sentence in str(caught.value)


def spellings(text: str, *, counts_users: bool = False) -> list[str]:
    with pytest.raises(AmbiguousStage) as caught:
        parse_stages(text, counts_users=counts_users)
    return re.findall(r"'(.+?)'", str(caught.value))[1:]


@pytest.mark.parametrize(
    ("text", "counts_users", "meanings"),
    [
        ("50 in 30s", True, ["0..50 in 30s", "50 for 30s"]),
        ("0..50 in 30s, 0 in 1m", True, ["50..0 in 1m", "0 for 1m"]),
        ("600 in 1m", False, ["0..600 in 1m", "600 for 1m", "10/s for 1m"]),
        ("30 in 1m", False, ["0..30 in 1m", "30 for 1m", "30/m for 1m"]),
        ("90/m in 1m", False, ["0..90/m in 1m", "90/m for 1m"]),
        ("0,5", False, ["0.5", "0 for 1m, 5 for 1m"]),
        ("0,500", False, ["0.5", "0 for 1m, 500 for 1m"]),
        ("2,5/m for 9s", False, ["2.5/m for 9s", "25/m for 9s", "2/m for 9s, 5/m for 9s"]),
        ("0..1,5 in 3s", False, ["0..1.5 in 3s", "0..15 in 3s"]),
        ("10,20,50", True, ["102050", "10 for 1m, 20 for 1m, 50 for 1m"]),
        ("50,100", True, ["50100", "50 for 1m, 100 for 1m"]),
        ("1.000 for 5m", True, ["1000 for 5m", "1 for 5m"]),
        ("2.500", True, ["2500"]),
        ("2.500", False, ["2500", "2.5"]),
    ],
)
def test_an_ambiguous_stage_is_refused_with_its_meanings(text: str, counts_users: bool, meanings: list[str]) -> None:
    assert spellings(text, counts_users=counts_users) == meanings
    assert len({parse_stages(f"1 for 1s, {meaning}") for meaning in meanings}) == len(meanings)


@settings(derandomize=True, max_examples=200, deadline=None)
@given(st.text("015,._", min_size=1, max_size=7), st.sampled_from(["", " in 1m", "/m for 2s", "..5 in 1s"]))
def test_any_number_is_refused_or_can_be_written_again(number: str, rest: str) -> None:
    try:
        stages = parse_stages(number + rest)
    except ValueError:
        return
    if "e" not in (text := show_stages(stages)):
        assert show_stages(parse_stages(text)) == text


def test_a_stored_run_keeps_the_rate_that_it_had() -> None:
    assert LoadInfo(rate="600 in 1m").stages == (Stage(600, 600, 60),)
