"""The examples of the protocol check: wrong replies beside their requests and the expected values."""

from collections.abc import Iterator, Mapping, Sequence
from typing import Any, Final

from swarmproof.judge.case import Case
from swarmproof.records.examples.exchange import is_binary, safe_line
from swarmproof.records.measurements.violations import ACK, EXAMPLE_BYTES, PAYLOAD, UNKNOWN_ID, Violation

#: A kind of violation, and an operation.
type Row = tuple[str, str]

#: So many rows are named and have an example: one for each checked request of the main job. The evidence has them all.
ROWS_SHOWN: Final = 8
_HEX_BYTES: Final = 64
#: So many bytes are shown before the first difference, if that lies beyond `_HEX_BYTES`.
_CONTEXT_BYTES: Final = 8
#: A shorter payload may be the same as another's by chance.
_TELLING_BYTES: Final = 8


def example_json(case: Case, violation: Violation) -> dict[str, Any]:
    return {
        "kind": violation.kind,
        "operation": violation.operation,
        "detail": violation.detail,
        "request_id": violation.request_id,
        "connection": violation.connection,
        **({"sent_hex": violation.sent[:_HEX_BYTES].hex()} if violation.sent else {}),
        "expected_hex": violation.expected[:_HEX_BYTES].hex(),
        "got_hex": violation.got[:_HEX_BYTES].hex(),
        "at_s": round(case.seconds(violation.at_ns), 6),
        "process": violation.process,
    }


def crossed_replies(examples: Sequence[Violation]) -> dict[int, int]:
    """Wrong payloads that are the right ones of another failed request: number of an example -> number of the other.

    When two replies are swapped, both requests fail, and each got what the other was to get.
    """
    wanted: dict[bytes, int] = {}
    for number, example in enumerate(examples):
        if example.kind == PAYLOAD and len(example.expected) >= _TELLING_BYTES:
            wanted.setdefault(example.expected, number)
    return {
        number: wanted[example.got]
        for number, example in enumerate(examples)
        if example.kind == PAYLOAD and wanted.get(example.got, number) != number
    }


def counterexample_of(
    case: Case, examples: Sequence[Violation], crossed: Mapping[int, int], rows: Sequence[Row]
) -> dict[str, Any]:
    """Show a crossed reply if there is one, and preferably one of a pair. `others` has those of the other `rows`."""
    number = next((number for number in crossed if crossed[number] in crossed), next(iter(crossed), 0))
    violation, crossing = examples[number], ""
    if number in crossed:
        crossing = f": it is the reply to request {examples[crossed[number]].request_id}"
        swapped = crossed.get(crossed[number]) == number
        crossing += ", which received this request's reply: replies swapped" if swapped else ": replies crossed"
    others = [_sentence(case, other) for other in _others(violation, examples, rows[:ROWS_SHOWN])]
    return {
        "kind": violation.kind,
        "sentence": _sentence(case, violation, crossing),
        **({"others": others} if others else {}),
        "operations": [],
        "violation": example_json(case, violation),
        "fault": None,
    }


def _others(shown: Violation, examples: Sequence[Violation], rows: Sequence[Row]) -> list[Violation]:
    """Return the first example of each other row. Of those without their request, one of a kind says enough."""
    firsts = {_likeness(shown): shown}
    for example in examples:
        if (example.kind, example.operation) in rows:
            firsts.setdefault(_likeness(example), example)
    return list(firsts.values())[1:]


def _likeness(example: Violation) -> Row:
    return example.kind, example.operation if example.sent else example.operation.partition(" ")[0]


def _sentence(case: Case, violation: Violation, crossing: str = "") -> str:
    sentence = f"{violation.operation} at {case.seconds(violation.at_ns):.3f} s: {violation.kind}"
    if violation.detail:
        sentence += f", {violation.detail}"
    if violation.request_id is not None:
        is_nobodys = violation.kind in (UNKNOWN_ID, ACK) and not violation.sent
        sentence += f" ({'the reply has the id' if is_nobodys else 'request'} {violation.request_id})"
    return "; ".join([sentence + crossing, *(_payload_clauses(violation) if violation.sent else ())])


def _payload_clauses(violation: Violation) -> Iterator[str]:
    """Yield what was sent, expected and received, as far as it is known. Binary data is in hex."""
    sent, expected, got = violation.sent, violation.expected, violation.got
    start = None
    if any(is_binary(data.decode(errors="replace")) for data in (sent, expected, got)):
        start = _start_of_hex(expected, got) if expected else 0
    if sent and sent != expected:
        yield f"sent {_shown(sent, start)}"
    if expected:
        yield f"{'sent and expected' if sent == expected else 'expected'} {_shown(expected, start)}"
    yield f"got {_shown(got, start) if got else 'nothing'}"


def _start_of_hex(expected: bytes, got: bytes) -> int:
    """Return from which byte on they must be shown, so that their first difference is."""
    differences = (place for place, (ours, theirs) in enumerate(zip(expected, got, strict=False)) if ours != theirs)
    place = next(differences, min(len(expected), len(got)))
    return 0 if place < _HEX_BYTES or expected == got else place - _CONTEXT_BYTES


def _shown(data: bytes, start: int | None) -> str:
    """Return it as text, or in hex from `start` on."""
    is_cut = len(data) >= EXAMPLE_BYTES
    if start is None:
        return safe_line(data.decode(errors="replace"), 2 * EXAMPLE_BYTES) + "…" * is_cut
    is_cut |= len(data) > start + _HEX_BYTES
    return f"hex {'…' * bool(start)}{data[start : start + _HEX_BYTES].hex()}{'…' * is_cut}"
