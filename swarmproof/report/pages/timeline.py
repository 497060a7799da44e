"""A counterexample as SVG: one bar per operation from call to return, and the fault as a line."""

from swarmproof.report.failures import cut
from swarmproof.report.stored_verdict import Counterexample, ExampleOperation
from swarmproof.report.templating import element, svg
from swarmproof.report.wording import client_and_node, operation_line

_WIDTH = 900
_ROW = 46
_TOP = 34
_LEFT = 12
_RIGHT = 12
#: A bar is never thinner than this, however short the operation was beside the others.
_MIN_BAR = 5
#: The width of a character of a label.
_CHAR = 7.85
#: Characters of a whole label.
_LINE_CHARS = int((_WIDTH - _LEFT - _RIGHT) / _CHAR)
#: Characters of a value in a label; the table below the picture has more.
_VALUE_CHARS = 24


def timeline(example: Counterexample) -> str:
    """The SVG, or "" when there is nothing to draw."""
    operations = [op for op in example.operations if op.call_s is not None]
    if not operations:
        return ""
    times = [at_s for op in operations for at_s in (op.call_s, op.return_s) if at_s is not None]
    fault, spread = example.fault, max(times) - min(times)
    if fault and min(times) - spread <= fault.at_s <= max(times) + spread:
        times.append(fault.at_s)
    else:
        fault = None
    scale = _Scale(times)
    height = _TOP + _ROW * len(operations) + 8
    parts = scale.axis(height)
    if fault:
        x = scale.x(fault.at_s)
        label = f"{fault.kind or 'fault'} {fault.chosen}".strip()
        anchor = "end" if x > _WIDTH * 0.7 else "start"
        parts.append(element("line", "fault", x1=x, x2=x, y1=_TOP - 6, y2=height - 4))
        shift = -5 if anchor == "end" else 5
        parts.append(element("text", "faulttext", label, x=x + shift, y=height - 6, text_anchor=anchor))
    for number, operation in enumerate(operations):
        parts += _bar(scale, number, operation)
    return str(svg("timeline", "Timeline of the counterexample", _WIDTH, height, *parts))


class _Scale:
    """Seconds to pixels. Long idle stretches are squeezed: what counts is the order, and what overlaps."""

    def __init__(self, times: list[float]) -> None:
        self.times = sorted(set(times))
        total = max(self.times[-1] - self.times[0], 1e-6)
        # Each gap gets half of its width by its length, and half evenly, so that a millisecond beside a
        # minute can still be seen.
        gaps = [after - before for before, after in zip(self.times, self.times[1:], strict=False)]
        room = _WIDTH - _LEFT - _RIGHT
        self.places = [float(_LEFT)]
        for gap in gaps:
            self.places.append(self.places[-1] + room * (0.4 * gap / total + 0.6 / len(gaps)))

    def x(self, at_s: float) -> float:
        return self.places[self.times.index(at_s)] if at_s in self.times else self.places[-1]

    def axis(self, height: int) -> list[str]:
        parts: list[str] = []
        last_label = -100.0
        for at_s, place in zip(self.times, self.places, strict=True):
            parts.append(element("line", "tick", x1=place, x2=place, y1=20, y2=height - 4))
            if place - last_label >= 66:
                anchor = "end" if place > _WIDTH - 60 else "start"
                parts.append(element("text", "time", f"{at_s:.3f} s", x=place, y=14, text_anchor=anchor))
                last_label = place
        return parts


def _bar(scale: _Scale, number: int, operation: ExampleOperation) -> list[str]:
    top = _TOP + _ROW * number
    start = scale.x(operation.call_s or 0.0)
    answered = operation.return_s is not None
    end = _WIDTH - _RIGHT if operation.return_s is None else scale.x(operation.return_s)
    steps = operation.steps
    only_reads = bool(steps) and all(step[0] == "r" for step in steps)
    is_read = only_reads or operation.op in ("get", "read") or operation.ok is False
    kind = ("read" if is_read else "write") + ("" if answered else " open")
    text = f"{operation_line(operation, _VALUE_CHARS)}   {client_and_node(operation)}"
    text = cut(text if answered else f"{text} …", _LINE_CHARS)
    anchor, x = ("end", min(end, _WIDTH - _RIGHT)) if start > _WIDTH * 0.55 else ("start", start)
    if anchor == "start" and start + _CHAR * len(text) > _WIDTH - _RIGHT:
        anchor, x = "end", float(_WIDTH - _RIGHT)
    width = max(end - start, _MIN_BAR)
    return [
        element("rect", kind, x=start, y=top + 18, width=width, height=14, rx=3),
        element("text", "op", text, x=x, y=top + 12, text_anchor=anchor),
    ]
