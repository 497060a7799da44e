"""The picture of transactions that contradict one another: every one is in it, with what links it to the next."""

from xml.etree import ElementTree

from swarmproof.judge.foreign.events import Event
from swarmproof.judge.transactions.check import assess
from swarmproof.report.pages.timeline import timeline
from swarmproof.report.pages.transaction_cycle import transaction_cycle
from swarmproof.report.stored_verdict import Counterexample
from tests.judge.transactions.agreement import judge_appends

#: Each missed the other's write. What else they did proves nothing.
SKEWED = [
    Event(0, "txn", [["r", "a", []], ["append", "b", 1], ["append", "<other>", 9]], 0, 10, "ok", node=1),
    Event(1, "txn", [["r", "b", []], ["append", "a", 2]], 1, 11, "ok", node=2),
    Event(2, "txn", [["r", "a", [2]], ["r", "b", [1]]], 20, 21, "ok", node=1),
]


def texts(svg: str) -> list[str]:
    return [element.text or "" for element in ElementTree.fromstring(svg).iter() if element.tag.endswith("text")]


def test_each_transaction_leads_to_the_next_and_the_last_to_the_first() -> None:
    example = Counterexample.from_json(assess(judge_appends(SKEWED)).counterexample)
    shown = texts(transaction_cycle(example))
    assert [text for text in shown if text.startswith("T")] == [
        "T0   client 0 at n1   0 to 10 ns",
        "T0 read a without T1's append of 2",
        "T1   client 1 at n2   1 to 11 ns",
        "T1 read b without T0's append of 1, so it came before T0",
    ]
    assert "r a [], append b 1 (and 1 with other keys)" in shown


def test_what_is_no_cycle_is_drawn_in_time() -> None:
    aborted = [Event(0, "txn", [["append", "a", 1]], 0, 10, "fail"), Event(1, "txn", [["r", "a", [1]]], 20, 21, "ok")]
    example = Counterexample.from_json(assess(judge_appends(aborted)).counterexample)
    assert transaction_cycle(example) == ""
    assert [text for text in texts(timeline(example)) if "client" in text] == [
        "T0: append a 1   client 0",
        "T1: r a [1]   client 1",
    ]
