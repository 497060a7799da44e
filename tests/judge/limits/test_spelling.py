"""Loads and limits mean the same in any letter case and spacing, or are refused."""

import re
from dataclasses import replace

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from swarmproof.judge.checks.performance.selectable import Selectable
from swarmproof.judge.limit_language.limits import ThresholdError, read_limit, split_limit
from swarmproof.load.startup.selector_check import kinds_in_texts
from swarmproof.records.loads.load import Load
from swarmproof.records.loads.resolution import DeclaredClass, LoadOptions, resolve
from swarmproof.records.rates import Stage, parse_stages, unit_warnings
from swarmproof.report.comparison.change import read_change
from swarmproof.supervisor.plan.schema import parse_plan
from tests.judge.limits.selectors.given_requests import delta_of, holds, result, steady, task

SEEDED = settings(max_examples=100, deadline=None, derandomize=True)
SECONDS = {"ms": 0.001, "s": 1, "m": 60, "min": 60, "h": 3600}


def retyped(data, template):
    """Draw the case of each letter, any spaces for `~`, and at least one for a space."""
    gaps = {"~": ["", " ", "  ", "\t"], " ": [" ", "  ", "\N{NO-BREAK SPACE}"]}
    return "".join(data.draw(st.sampled_from(gaps.get(char, [char.lower(), char.upper()]))) for char in template)


STAGES = st.tuples(
    st.integers(0, 2000),
    st.integers(1, 2000),
    st.sampled_from(["", "s", "m", "min", "h"]),
    st.integers(1, 999),
    st.sampled_from(list(SECONDS)),
)


@SEEDED
@given(st.lists(STAGES, min_size=1, max_size=3), st.sampled_from(["~,~", "~;~", "~then~", "~\n~"]), st.data())
def test_stages_mean_the_same_in_any_case_and_spacing(stages, separator, data):
    texts, expected = [], []
    for first, last, per, length, unit in stages:
        is_ramp, per_s = first % 2 == 0, SECONDS[per or "s"]
        texts.append(f"{first}~..~" * is_ramp + str(last) + f"~/~{per}" * bool(per) + f"~for~{length}~{unit}")
        expected.append(Stage((first if is_ramp else last) / per_s, last / per_s, length * SECONDS[unit]))
    assert parse_stages(retyped(data, f"~{separator.join(texts)}~")) == tuple(expected)


@pytest.mark.parametrize("text", ["10 for 30,20 for 30s", "1 000", "1M", "10 for 1m\n30s", "600/min 30s", "50 IN 30S"])
def test_stages_with_another_possible_meaning_are_refused(text):
    with pytest.raises(ValueError, match=r"is (not a|ambiguous)"):
        parse_stages(text)


@SEEDED
@given(st.data())
def test_a_start_means_the_same_in_any_case_and_spacing(data):
    first = Load(users=1, iterations=1, start=retyped(data, "~1~m~30~s"), stop_timeout=retyped(data, "250~ms~"))
    second = Load(users=1, iterations=1, start=retyped(data, "~after Importer~"))
    classes = [DeclaredClass(name="Importer", load=first.arguments()), DeclaredClass(name="B", load=second.arguments())]
    importer, other = resolve(classes, LoadOptions()).groups
    assert (importer.start_s, importer.stop_timeout_s, other.after) == (90, 0.25, "Importer")


def limit_of(text):
    return read_limit(*split_limit(text))


@SEEDED
@given(
    st.sampled_from(
        [
            "~p95~{~/~}~after faults~<~250~ms~",
            "p99.9 over~10~s~<=~1~m~30~s abort",
            "fail_ratio without faults~<~1~%",
            "rate~>~100~/~s",
            "mean~{/}~<~2~min",
        ]
    ),
    st.data(),
)
def test_limits_mean_the_same_in_any_case_and_spacing(template, data):
    typed, plain = limit_of(retyped(data, template)), limit_of(template.replace("~", " ").replace("/ s", "/s"))
    assert replace(typed, left="", right="") == replace(plain, left="", right="")
    assert typed.right.endswith("abort") == plain.aborts


@pytest.mark.parametrize(("size", "value"), [("50mb", 50e6), ("1 GIB", 2**30), ("2kB", 2000)])
def test_a_size_may_be_all_in_one_case(size, value):
    assert limit_of(f"MEMORY{{app}} < {size}").value == value


@pytest.mark.parametrize("text", ["mean{bytes} < 1M", "p95 < 1 M", "count > 1M", "memory{app} < 50Mb"])
def test_a_unit_whose_case_may_mean_something_else_is_refused(text):
    with pytest.raises(ThresholdError):
        limit_of(text)


def test_a_comparison_takes_any_case():
    assert read_change("P95{Class:A} > +10%").metric == "p95"


@SEEDED
@given(st.sampled_from([("~class~:~Tardy~", 0.6), ("task~:~Tardy~.~browse", 0.9), ("task:Trip", 0.7)]), st.data())
def test_selectors_mean_the_same_in_any_case_and_spacing(case, data):
    tasks = [task("Tardy", "Tardy.browse", 2, [9, 0, 0, 0], 900), task("Quick", "Quick.browse", 2, [9, 0, 0, 0])]
    tasks.append(task("Quick", "Trip", 2, [9, 0, 0, 0], 700, scope="sequence"))
    delta = delta_of(steady("Tardy", "GET /", 600, per_s=1) + steady("Quick", "GET /", per_s=1), tasks=tasks)
    limit = f"p50{{{retyped(data, case[0])}}} < 5s"
    assert result(limit, delta)["measured"] == pytest.approx(case[1], rel=0.01)
    assert not Selectable({"Tardy": ["Tardy.browse"], "Quick": ["Quick.browse", "Trip"]}).refusal([limit_of(limit)])


def test_a_request_keeps_its_name_and_two_classes_keep_theirs():
    delta = delta_of(steady("Ab", "GET Class:Ab") + steady("Ab", "GET /", 900) + steady("AB", "GET /"))
    names = "Class:Ab", "CLASS:Ab", "class:AB", "class:ab"
    assert [holds(f"max{{{name}}} < 500ms", delta) for name in names] == [True, False, True, False]
    assert Selectable({"Ab": [], "AB": []}).refusal([limit_of("max{Class:ab} < 1s")])


def test_a_name_in_the_script_is_not_refused_as_a_selector(tmp_path):
    (script := tmp_path / "script.py").write_text('client.get("/", name=f"Task:{kind}")')
    selectable = Selectable({"A": []}, list(kinds_in_texts(script)))
    assert [bool(selectable.refusal([limit_of(f"max{{{kind}:send}} < 1s")])) for kind in ("Task", "task")] == [
        False,
        True,
    ]


@pytest.mark.parametrize(
    ("rate", "advice"),
    [
        ("0..600/m in 1m, 600 for 5m", "600/m"),
        ("60/H for 1m, 0 for 1m, 5..0 in 1m", "5..0/h"),
        ("600/m for 1m, 0", None),
        ("600/m for 1m, 10/s for 1m, 20", None),
        ("10 for 1m, 600/m", None),
    ],
)
def test_a_stage_that_may_lack_its_unit_gets_a_warning(rate, advice):
    assert [re.search(r"write (\S+),", warning)[1] for warning in unit_warnings(rate)] == [advice] * bool(advice)


@pytest.mark.parametrize(
    "keys", ['rate = "60/m for 1m, 60"', 'stage = [{rate = "60/m", duration = "1m"}, {rate = 60}]']
)
def test_a_plan_warns_of_it(keys):
    assert len(parse_plan(f'[load]\nlocustfile = "script.py"\n{keys}', "plan.toml").warnings) == 1
