"""The README's table of figures, each of which is a cell of docs/measurements.md."""

import re
from collections.abc import Mapping
from typing import Final, NamedTuple


class Figure(NamedTuple):
    """A row of the README. In its cells, `{ROW|COLUMN}` stands for the number in that cell of the section.

    ROW is a regular expression for the start of a row, whose cells are joined by semicolons.
    """

    section: str
    cells: tuple[str, str, str, str]


_HEAD: Final = "| On one core | swarmproof | Compared with | Better is |\n|---|---|---|---|\n"
_VISIT: Final = r"a visit with our client.*\(k6\)"
_SCRIPT: Final = "`--fast-requests`: login cookie"
_FIGURES: Final = (
    Figure(
        "Punctual requests on one core",
        (
            "Checked TLS GETs sent on time",
            "{swarmproof|requests a second} a second",
            "{k6|requests a second} with a tuned k6",
            "higher",
        ),
    ),
    Figure(
        "Punctual visits on one core",
        (
            "Visits started on time",
            "{swarmproof|visits a second} a second",
            "{k6|visits a second} with a tuned k6",
            "higher",
        ),
    ),
    Figure(
        "HTTP",
        (
            "CPU time for a checked HTTP GET with varying URLs and JSON",
            "{GET;|swarmproof} µs",
            "{GET;|k6} µs with k6",
            "lower",
        ),
    ),
    Figure("Visits", ("CPU time for a visit", f"{{{_VISIT}|swarmproof}} µs", f"{{{_VISIT}|peer}} µs with k6", "lower")),
    Figure(
        "Stock scripts and ledgers",
        (
            "CPU time for a request of an unchanged `HttpUser` script, with `--fast-requests`",
            f"{{{_SCRIPT}|swarmproof}} µs",
            f"{{{_SCRIPT}|peer}} µs with plain Locust",
            "lower",
        ),
    ),
    Figure(
        "Client cost of a checked request",
        (
            "Best case: CPU time for a checked envelope echo with `--engine`, where a plain gevent socket is 1",
            "{envelope engine, depth 1;|x floor}",
            "{stock Locust, raw socket|x floor} with stock Locust",
            "lower",
        ),
    ),
    Figure(
        "Accuracy of response times",
        (
            "Reported p99 of a server that freezes for 0.67 s in 20 s",
            "{open.*, 1 worker;|swarmproof} ms",
            "{open.*, 1 worker;|stock Locust} ms with stock Locust",
            "closer to the true {open.*, 1 worker;|truth} ms",
        ),
    ),
)
SECTIONS: Final = frozenset(figure.section for figure in _FIGURES)


def renewed(readme: str, sections: Mapping[str, str]) -> str:
    """Return the README with the figures of these sections. Raises LookupError if one of them is missing."""
    rows = "".join(_row(figure, sections[figure.section]) for figure in _FIGURES)
    readme, tables = re.subn(rf"{re.escape(_HEAD)}(?:\|.*\n)+", lambda _: _HEAD + rows, readme)
    if tables != 1:
        raise LookupError("the README has no table of figures")
    return readme


def _row(figure: Figure, section: str) -> str:
    cells = (
        re.sub(r"\{(.*?)\|(.*?)\}", lambda found: _number(section, *found.groups()), cell) for cell in figure.cells
    )
    return f"| {' | '.join(cells)} |\n"


def _number(section: str, row: str, column: str) -> str:
    for table in re.findall(r"(?:^\|.*\n)+", section, re.MULTILINE):
        head, _, *lines = ([cell.strip() for cell in line.split("|")[1:-1]] for line in table.splitlines())
        for cells in lines:
            is_wanted = column in head and re.match(row, ";".join(cells))
            if is_wanted and (number := re.match(r"[\d,.]+", cells[head.index(column)])):
                return number[0]
    raise LookupError(f"{section.splitlines()[0]!r} has no number in the row {row!r} and the column {column!r}")
