"""The report's sections on protocol violations, and on unexpected replies that are none."""

from collections.abc import Sequence
from typing import Final

from swarmproof.records.examples.exchange import safe_text
from swarmproof.records.measurements.violations import INFORMATIONAL, Violation
from swarmproof.report.contents import Contents
from swarmproof.report.numbers import count
from swarmproof.report.templating import render

_EXAMPLES: Final = 10
_EXAMPLE_CHARS: Final = 200


def violation_sections(contents: Contents) -> str:
    """Return their HTML, or "" if every reply was expected."""
    return "".join(_section(contents, are_violations=are_violations) for are_violations in (True, False))


def _section(contents: Contents, *, are_violations: bool) -> str:
    kinds = {kind for kind, _ in contents.violations if (kind not in INFORMATIONAL) == are_violations}
    if not kinds:
        return ""
    examples = _of_each_row([example for example in contents.examples if example.kind in kinds])
    counts = sorted(contents.violations.items(), key=lambda entry: (-entry[1], entry[0]))
    return render(
        "violations.html",
        are_violations=are_violations,
        rows=[(kind, name, count(number)) for (kind, name), number in counts if kind in kinds],
        examples=[(contents.elapsed_s(example.at_ns), example, *_payloads(example)) for example in examples],
    )


def _of_each_row(examples: Sequence[Violation]) -> list[Violation]:
    """Return the first ones, in order of time. A frequent kind or operation does not displace the others."""
    firsts = {(example.kind, example.operation): place for place, example in reversed(list(enumerate(examples)))}
    places = list(dict.fromkeys([*sorted(firsts.values()), *range(len(examples))]))[:_EXAMPLES]
    return [examples[place] for place in sorted(places)]


def _payloads(example: Violation) -> list[str]:
    return [safe_text(data, _EXAMPLE_CHARS) for data in (example.sent, example.expected, example.got)]
