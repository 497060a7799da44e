"""The zoo's table, for a terminal and for a document."""

import re
from collections.abc import Iterable, Sequence

from rich.table import Column, Table

from swarmproof.commands.zoo.catalogue import CATALOGUE
from swarmproof.commands.zoo.healthy import Tally
from swarmproof.commands.zoo.run import Row
from swarmproof.judge.verdict import grouped

_LONG_VALUE = re.compile(r"…[0-9a-f,]{10,}([0-9a-f]{6},?)(?=\")")
_COLUMNS = ("bug", "caught", "by", "false alarms", "finding")


def _table(columns: Iterable[Column]) -> Table:
    return Table(*columns, box=None, pad_edge=False, header_style="bold")


def listing() -> Table:
    """Every exhibit with what is expected of it."""
    table = _table(Column(name, no_wrap=True) for name in ("bug", "target", "expected", "by", "description"))
    for exhibit in CATALOGUE.values():
        checks = " or ".join(exhibit.checks)
        table.add_row(exhibit.name, exhibit.scenario.target, exhibit.verdict, checks, exhibit.title)
    return table


def results(rows: Sequence[Row]) -> Table:
    table = _table(Column(name, no_wrap=name != _COLUMNS[-1]) for name in _COLUMNS)
    for row in rows:
        table.add_row(*cells(row))
    return table


def healthy(tallies: Sequence[Tally]) -> Table:
    """The verdicts for stores without a bug."""
    keys = ("runs", "leader_kills", "operations", "valid", "unknown", "false_alarms", "no_verdict")
    counts = (Column(key.replace("_", " "), justify="right", no_wrap=True) for key in keys)
    table = _table([Column("store", no_wrap=True), *counts])
    for tally in tallies:
        table.add_row(tally.store, *(grouped(tally.to_json()[key]) for key in keys))
    return table


def markdown(rows: Sequence[Row]) -> str:
    """As a document has it; of long values the last digits are enough there."""
    lines = [f"| {' | '.join(_COLUMNS)} |", "|---" * len(_COLUMNS) + "|"]
    for row in rows:
        escaped = [_LONG_VALUE.sub(r"…\1", cell).replace("|", "\\|") for cell in cells(row)]
        lines.append(f"| {' | '.join(escaped)} |")
    return "\n".join(lines) + "\n"


def cells(row: Row) -> tuple[str, ...]:
    by = ", ".join(f"{name} {count}" for name, count in sorted(row.by.items(), key=lambda item: -item[1]))
    twins = f"{row.twins_flagged}/{row.twins}" if row.twins else "-"
    return row.exhibit.name, f"{row.caught}/{row.runs}", by or "-", twins, row.sentence or "; ".join(row.missed)
