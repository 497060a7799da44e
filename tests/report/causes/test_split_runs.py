"""The times by header agree with the server's log."""

from collections import Counter

import pytest

from tests.core.redaction.outputs import files_in, showing
from tests.report.causes.runs import logged_run

pytestmark = pytest.mark.slow

ROWS = {"static": "(no header)", "dropped": "(no reply)"}


@pytest.mark.parametrize(
    "options",
    [
        pytest.param({}, marks=pytest.mark.further),
        pytest.param({"workers": 2, "command": "locust"}, marks=pytest.mark.extended),
    ],
)
def test_the_slow_and_the_failing_instance_are_named(tmp_path, options):
    arguments = "--split-by=x-served-by", "--threshold=p95 < 50ms"
    result, log = logged_run(tmp_path, "slow=b&failing=c&others=1", *arguments, **options)
    split = result.fields.split
    assert (split.slower, split.failing) == (("b",), ("c",))
    truth = Counter(ROWS.get(entry["path"].rpartition("/")[2], entry["instance"]) for entry in log)
    counts = {value: row.count for value, row in split.values.items()}
    assert 0 < counts.pop("(no reply)") <= truth.pop("(no reply)")  # clients repeat a dropped request
    assert counts == truth
    assert (split.values["a"].failed, split.values["c"].failed) == (0, truth["c"])
    instances = {entry["id"]: entry["instance"] for entry in log}
    examples = [one for one in result.fields.slowest if one.name.endswith(("list", "item"))]
    assert {one.split_value == instances[one.ids["X-Correlation-Id"]] for one in examples} == {True}


@pytest.mark.parametrize(
    ("header", "values"),
    [
        pytest.param("X-Served-By", {"a", "b", "c"}, marks=pytest.mark.further),
        pytest.param("X-Correlation-Id", {"(other values)"}, marks=pytest.mark.extended),
        pytest.param("Set-Cookie", {"***", "(other values)"}, marks=pytest.mark.extended),
        pytest.param("X-Absent", {"(no header)"}, marks=pytest.mark.extended),
    ],
)
def test_no_value_of_a_healthy_server_is_named(tmp_path, header, values):
    result, log = logged_run(tmp_path, "", f"--split-by={header}", "--threshold=max < 20s")
    split = result.fields.split
    assert (set(split.values), split.slower, split.failing) == (values, (), ())
    assert sum(row.count for row in split.values.values()) == len(log)
    assert not showing(files_in(result.directory.path) | {"console": result.console}, "Canary7")


@pytest.mark.extended
@pytest.mark.parametrize("options", [{}, {"workers": 2}])
def test_the_instance_that_ends_a_redirect_is_not_blamed_for_its_first_step(tmp_path, options):
    result, log = logged_run(tmp_path, "slow=b&forwarding=1", "--split-by=X-Served-By", **options)
    assert {entry["delay_s"] for entry in log if entry["instance"] in "acd"} == {0.02}
    assert result.fields.split.values["d"].p50_ms > 100
    assert not result.fields.split.slower
