"""From the claims of nodes to roles and terms."""

from pathlib import Path

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from swarmproof.targets import role_sources
from swarmproof.targets.kv_client import KvUnavailable, NodeStatus
from swarmproof.targets.role_sources import LogSource, log_pattern
from swarmproof.targets.roles import Roles

# Each step: node, start of its process, claimed term (None: it follows), line of its log, term it then leads (or 0).
CASES = {
    "deposed": [(1, 1, 4, 9, 4), (2, 1, 5, 9, 5), (2, 2, None, 9, 0), (1, 1, 4, 9, 0), (1, 1, 4, 20, 0)],
    "old line seen late": [(2, 1, 5, 9, 5), (1, 1, 4, 9, 0), (1, 1, 6, 20, 6)],
    "log without terms": [(1, 1, 0, 9, 1), (2, 1, 0, 9, 2), (1, 1, 0, 9, 0), (1, 1, 0, 20, 3), (1, 1, 0, 30, 3)],
    "terms begin again": [(1, 1, 7, 9, 7), (1, 2, None, 9, 0), (2, 2, 1, 9, 8), (3, 2, 2, 9, 9), (2, 2, 1, 9, 0)],
    "taken back": [
        (1, 1, 0, None, 1),
        (2, 1, 0, None, 2),
        (1, 1, 0, None, 0),
        (2, 1, None, None, 0),
        (1, 1, 0, None, 3),
    ],
    "one failed call": [(1, 1, 0, None, 1), (1, 1, None, None, 0), (1, 1, 0, None, 1)],
    "back with its old term": [(1, 1, 1, None, 1), (2, 1, 2, None, 2), (1, 2, 1, None, 0), (2, 1, 2, None, 2)],
    "term reported late": [(1, 1, 3, None, 3), (2, 1, 3, None, 4), (2, 1, 4, None, 4), (3, 1, 5, None, 5)],
    "restarted": [(1, 1, 0, None, 1), (1, 2, 0, None, 2)],
}


@pytest.mark.parametrize("case", CASES)
def test_only_the_newest_claim_leads(case: str) -> None:
    roles = Roles()
    for node, start, term, line, expected in CASES[case]:
        found = roles.judge(node, start, NodeStatus("follower" if term is None else "leader", term or 0), line)
        assert (found.term if found.role == "leader" else 0) == expected


def test_lines_from_before_the_watch_have_no_order() -> None:
    roles = Roles()
    for node in (1, 2):
        roles.judge(node, 1, NodeStatus("leader"), 9)
    assert roles.rivals() == [1, 2]
    roles.judge(1, 1, NodeStatus("leader"), 20)
    assert roles.rivals() == []


def test_a_log_counts_whole_lines_of_the_current_process(tmp_path: Path) -> None:
    path, start = tmp_path / "log", [0]
    source = LogSource(path, log_pattern(r"log:(won|leads) term (\d+)$"), lambda: start[0])
    assert source.ask().role == "follower"
    with path.open("ab", buffering=0) as log:
        log.write(b"\xff" * 200_000 + b"\nleads term 1")
        assert source.ask().role == "follower"
        log.write(b"2\r\n")
        assert source.ask()[:2] == ("leader", 12)
        start[0] = log.tell()
    assert source.ask().role == "follower"


@pytest.mark.further
@settings(max_examples=200, derandomize=True, deadline=None)
@given(
    st.sampled_from([r"leads (\d)", r"^leads? (\d)$", r"leads (\d)|won", r"(?i)LEADS\s+(\d)", r"leadx{0}s (\d)\Z"]),
    st.lists(
        st.sampled_from([b"leads 1", b"lead 2", b"x leads 3 x", b"leads 4\r", b"won", b"leads", b"5", b"", b"\xff"])
    ),
)
def test_blocks_give_the_same_claim_as_single_lines(tmp_path_factory, text: str, lines: list[bytes]) -> None:
    path, pattern = tmp_path_factory.getbasetemp() / "blocks.log", log_pattern(text)
    path.write_bytes(b"".join(line + b"\n" for line in lines))
    offset, end, term = 0, None, 0
    for line in lines:
        offset += len(line) + 1
        if found := pattern.search(line.decode("utf-8", "replace").rstrip("\r")):
            end, term = offset, int(found[1] or 0)
    with pytest.MonkeyPatch.context() as patch:
        patch.setattr(role_sources, "_BLOCK_BYTES", 24)
        patch.setattr(role_sources, "_READ_FOR_S", 60)
        source = LogSource(path, pattern, lambda: 0)
        assert (source.ask().term, source.line) == (term, end)


def test_a_backlog_keeps_the_last_role_for_a_while_and_is_then_admitted(tmp_path: Path, monkeypatch) -> None:
    path = tmp_path / "log"
    path.write_bytes(b"leads 1\n" + b"noise\n" * 200_000 + b"leads 2\n")
    source = LogSource(path, log_pattern(r"log:leads (\d)"), lambda: 0)
    monkeypatch.setattr(role_sources, "_READ_FOR_S", 0)
    assert (source.ask()[:2], source.is_behind) == (("leader", 1), False)
    monkeypatch.setattr(role_sources, "_MAX_BEHIND_S", 0)
    with pytest.raises(KvUnavailable):
        source.ask()
    assert source.is_behind
    monkeypatch.setattr(role_sources, "_READ_FOR_S", 60)
    assert (source.ask()[:2], source.is_behind) == (("leader", 2), False)
