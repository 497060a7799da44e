"""A strategy for small random histories."""

from hypothesis import strategies as st

from swarmproof.records.histories.operations import Operation

values = st.sampled_from([None, "", "1,", "2,", "3,", "1,2,", "2,1,", "1,2,3,"])


@st.composite
def operations(draw: st.DrawFn) -> Operation:
    """Any operation at all, not one that a store would have answered."""
    op = draw(st.sampled_from(["put", "get", "cas", "append", "delete"]))
    call = draw(st.integers(0, 9))
    status = draw(st.sampled_from(["ok", "ok", "ok", "info", "fail"]))
    made = Operation(id=0, client=1, op=op, key="k", call_ns=call, status=status)
    if op in ("put", "cas", "append"):
        made.value = draw(st.sampled_from(["", "1,", "2,", "3,"]))
    if op == "cas":
        made.expect = draw(values)
    if status == "ok":
        made.return_ns = call + draw(st.integers(0, 5))
        made.version = draw(st.one_of(st.none(), st.integers(1, 4)))
        if op == "get":
            made.out = draw(values)
        if op == "cas":
            made.ok = draw(st.booleans())
            made.out = None if made.ok else draw(values)
    return made
