"""What is known by whole seconds only is told as a bound."""

from swarmproof.judge.outages.costs import summary_of
from swarmproof.judge.outages.recovery import recovery_lines


def row(source: str, detection_s: float | None, first_ack_s: float | None = None) -> dict[str, object]:
    return {"source": source, "detection_s": detection_s, "back_to_baseline_s": 2.0, "first_ack_s": first_ack_s}


def test_one_fault_by_whole_seconds_is_within() -> None:
    assert recovery_lines(summary_of([row("seconds", 0.78)])) == [
        "first error or silence within 0.78 s",
        "response times normal again within 2.00 s",
    ]


def test_single_operations_are_exact() -> None:
    assert recovery_lines(summary_of([row("history", 0.0812)])) == [
        "first error or silence after 0.08 s",
        "response times normal again after 2.00 s",
    ]


def test_over_several_faults_one_rounded_figure_makes_bounds_of_all_and_others_stay() -> None:
    rows = [row("seconds", 0.7, 0.5), row("history", 0.1, 0.3)]
    assert recovery_lines(summary_of(rows)) == [
        "first error or silence within 0.10 s to 0.70 s (median 0.40 s, 2 faults)",
        "first acknowledged write after 0.30 s to 0.50 s (median 0.40 s, 2 faults)",
        "response times normal again within 2.00 s to 2.00 s (median 2.00 s, 2 faults)",
    ]


def test_a_run_of_an_earlier_version_is_read_as_it_was_written() -> None:
    figures = {"min": 0.2, "median": 0.2, "max": 0.2, "count": 1}
    assert recovery_lines({"detection_s": figures}) == ["first error or silence after 0.20 s"]
