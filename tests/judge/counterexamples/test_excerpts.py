"""Values that conflict never look the same in a counterexample."""

import re

from hypothesis import given, seed
from hypothesis import strategies as st

from swarmproof.judge.case import Case
from swarmproof.judge.checks.consistency import linearizability
from swarmproof.judge.counterexamples.excerpts import END_CHARS, excerpts
from swarmproof.judge.history import read_history
from swarmproof.report.stored_verdict import ExampleOperation
from swarmproof.report.wording import operation_line
from tests.judge.build import append, get


@seed(1)
@given(st.sets(st.lists(st.sampled_from(["a", "b", "a" * 30]), max_size=6).map("".join), max_size=5))
def test_different_values_end_differently(values: set[str]) -> None:
    cut = excerpts(sorted(values))
    assert len({cut.get(value, value)[-END_CHARS:] for value in values}) == len(values)


def test_lists_with_the_same_end_are_shown_where_they_differ() -> None:
    rest = [f"{number:016x}," for number in range(20)]
    writes = [append(element, 0, 10) for element in ("x,", "y,", *rest)]
    reads = [get(start + "".join(rest), 20, 30) for start in ("x,y,", "y,x,")]
    example = linearizability.assess(Case(read_history([*writes, *reads]))).counterexample
    assert example is not None
    assert {value[:4] for value in re.findall(r'returned "(.*?)"', example["sentence"])} == {"x,y,", "y,x,"}
    reads = [ExampleOperation.from_json(one) for one in example["operations"] if one["op"] == "get"]
    assert len({operation_line(read, END_CHARS + 1) for read in reads}) == 2
