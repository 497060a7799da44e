"""The report sections on the targets' processes, the load generator and the circuit breakers."""

from collections.abc import Iterable
from typing import Any, Final

from swarmproof.report.contents import Contents
from swarmproof.report.json_values import mapping, objects, texts
from swarmproof.report.lines import generator_texts
from swarmproof.report.numbers import count, some
from swarmproof.report.page import render

#: More changes of state than this say nothing more to a reader.
_MOST_CHANGES: Final = 100


def targets_section(contents: Contents) -> str:
    """The systems under test, "" when nobody started any."""
    targets = objects(contents.facts.get("targets"))
    if not targets:
        return ""
    return render(
        "targets.html",
        rows=[_target_row(contents, target) for target in targets],
        monitored="unexpected_deaths" in contents.facts,
        crashes=texts(contents.facts.get("unexpected_deaths")),
        problems=texts(contents.facts.get("harness_problems")),
    )


def _target_row(contents: Contents, target: dict[str, Any]) -> list[str]:
    name = str(target.get("name", "?"))
    members = ", ".join(str(member.get("name", "?")) for member in objects(target.get("members")))
    cells = [name, str(target.get("kind", "")), str(target.get("address", "")), members]
    return [*cells, _leaders(contents, name), _final_read(mapping(contents.facts.get("final_reads")).get(name))]


def _leaders(contents: Contents, cluster: str) -> str:
    led = [change for change in contents.leaders if change.cluster == cluster and change.leader is not None]
    if not led:
        return "–"
    shown = ", ".join(f"{change.leader} (term {change.term})" for change in led[:6])
    return shown + (f" … {len(led)} in total" if len(led) > 6 else "")


def _final_read(read: Any) -> str:
    if not isinstance(read, dict) or not isinstance(read.get("nodes"), dict):
        return "–"
    answers = ", ".join(f"{name} {number}" for name, number in read["nodes"].items())
    return f"{read.get('keys', '?')} keys: {answers}"


def generator_section(contents: Contents) -> str:
    """Whether the load generator kept up, "" when it said nothing."""
    last = contents.progress[-1] if contents.progress else {}
    # Of a run that still goes on, the arrivals so far stand in its progress.
    load = {name: last[name] for name in ("issued", "dropped", "unissued") if name in last} | contents.load
    rows = list(_generator_rows(contents, last))
    words = generator_texts(load)
    if not rows and not words:
        return ""
    return render("generator.html", rows=rows, lines=words)


def _generator_rows(contents: Contents, last: dict[str, Any]) -> Iterable[tuple[str, str]]:
    users = contents.load.get("users")
    peak = max((line["users"] for line in contents.progress if isinstance(line.get("users"), int)), default=None)
    workers = max((line["workers"] for line in contents.progress if isinstance(line.get("workers"), int)), default=0)
    if peak is not None:
        where = f" in {workers} worker processes" if workers else " in one process"
        asked = f" (of {users} requested)" if isinstance(users, int) and users != peak else ""
        yield "users", f"{peak}{asked}{where}"
    cancelled = last.get("cancelled")
    if isinstance(cancelled, int) and cancelled:
        yield "cancelled", f"{some(cancelled, 'request')} in flight when the run ended (not counted)"


def breaker_section(contents: Contents) -> str:
    """The circuit breakers' transitions, "" when none ever did anything."""
    changes, refused = contents.breakers.changes, contents.breakers.refused
    if not changes and not refused:
        return ""
    rows = [
        [
            f"{contents.elapsed_s(change.at_ns):.3f} s",
            change.address,
            f"{change.old} → {change.new}",
            change.reason,
            count(change.refused),
        ]
        for change in changes[:_MOST_CHANGES]
    ]
    return render("breakers.html", rows=rows, changes=len(changes), refused=refused.total())
