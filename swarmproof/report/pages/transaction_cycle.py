"""A dependency cycle as SVG. Each arrow is labelled with the reason why one transaction precedes the next."""

from typing import Final

from swarmproof.report.failures import cut
from swarmproof.report.stored_verdict import Counterexample, ExampleOperation
from swarmproof.report.templating import element, svg
from swarmproof.report.wording import client_and_node, operation_line, operation_times

_WIDTH: Final = 900
_LEFT: Final = 46
_BOX: Final = 46
_BETWEEN: Final = 34
_TOP: Final = 8
#: Characters that fit into a line.
_CHARS: Final = 104
#: From the left edge to the line that leads back.
_BACK: Final = 16


def transaction_cycle(example: Counterexample) -> str:
    """The SVG, or "" when the counterexample is no cycle of transactions."""
    transactions, reasons = example.operations, example.reasons
    if len(transactions) < 2 or len(reasons) != len(transactions):
        return ""  # a longer one than can be listed is told in its sentence
    step = _BOX + _BETWEEN
    height = _TOP + step * len(transactions) + 6
    tip = element("path", "tip", d="M0 0L8 4L0 8z")
    size = {"viewBox": "0 0 8 8", "markerWidth": 7, "markerHeight": 7}
    parts: list[str] = [element("marker", None, tip, id="tip", refX=7, refY=4, orient="auto", **size)]
    for number, (transaction, reason) in enumerate(zip(transactions, reasons, strict=True)):
        parts += _box(transaction, _TOP + step * number)
        below = _TOP + step * number + _BOX
        is_last = number == len(transactions) - 1
        if not is_last:
            parts.append(element("path", "arrow", d=f"M{_LEFT + 20} {below}v{_BETWEEN - 2}"))
        said = f"{reason}, so it came before {transactions[0].name}" if is_last else reason
        parts.append(element("text", "why", cut(said, _CHARS), x=_LEFT + 32, y=below + 21))
    first, last = _TOP + _BOX // 2, _TOP + step * (len(transactions) - 1) + _BOX // 2
    parts.append(element("path", "arrow", d=f"M{_LEFT} {last}H{_BACK}V{first}H{_LEFT - 2}"))
    label = "Dependency cycle: each transaction precedes the next, and the last precedes the first"
    return str(svg("timeline cycle", label, _WIDTH, height, *parts))


def _box(transaction: ExampleOperation, top: int) -> list[str]:
    times = operation_times(transaction, after_fault=False)
    who = f"{transaction.name}   {client_and_node(transaction)}   {times}"
    did = operation_line(transaction).partition(": ")[2]
    return [
        element("rect", "box", x=_LEFT, y=top, width=_WIDTH - _LEFT - 2, height=_BOX, rx=4),
        element("text", "time", who, x=_LEFT + 10, y=top + 17),
        element("text", "op", cut(did, _CHARS), x=_LEFT + 10, y=top + 36),
    ]
