"""The report sections on the targets' processes, the load generator and the circuit breakers."""

from collections.abc import Iterable
from typing import Final

from swarmproof.records.run.load_info import LoadInfo
from swarmproof.records.run.progress import ProgressLine
from swarmproof.records.run.run_info import FinalRead, TargetInfo
from swarmproof.report.contents import Contents
from swarmproof.report.numbers import count, some
from swarmproof.report.templating import render
from swarmproof.report.text.lines import generator_texts

#: More changes of state than this say nothing more to a reader.
#: A breaker can change once a second for hours, in each process. A browser still sorts this many rows at once.
_MOST_CHANGES: Final = 2000


def targets_section(contents: Contents) -> str:
    """The systems under test, "" when nobody started any."""
    info = contents.info
    if not info.targets:
        return ""
    return render(
        "targets.html",
        rows=[_target_row(contents, target) for target in info.targets],
        monitored=info.unexpected_deaths is not None,
        crashes=info.unexpected_deaths or (),
        problems=info.harness_problems,
    )


def _target_row(contents: Contents, target: TargetInfo) -> list[str]:
    cells = [target.name, target.kind, target.address, ", ".join(member.name for member in target.members)]
    return [*cells, _leaders(contents, target.name), _final_read(contents.info.final_reads.get(target.name))]


def _leaders(contents: Contents, cluster: str) -> str:
    led = [change for change in contents.leaders if change.cluster == cluster and change.leader is not None]
    if not led:
        return "–"
    shown = ", ".join(f"{change.leader} (term {change.term})" for change in led[:6])
    return shown + (f" … {len(led)} in total" if len(led) > 6 else "")


def _final_read(read: FinalRead | None) -> str:
    if not read or read.damaged:
        return "–"
    answers = ", ".join(f"{name} {number}" for name, number in read.nodes.items())
    return f"{'?' if read.keys is None else read.keys} keys: {answers}"


def generator_section(contents: Contents) -> str:
    """Whether the load generator kept up, "" when it said nothing."""
    last = ProgressLine.from_json(contents.progress[-1] if contents.progress else {})
    # Of a run that still goes on, the arrivals so far stand in its progress.
    so_far = LoadInfo(issued=last.issued, dropped=last.dropped, unissued=last.unissued)
    rows = list(_generator_rows(contents, last))
    words = generator_texts((so_far | contents.info.load).to_json())
    if not rows and not words:
        return ""
    return render("generator.html", rows=rows, lines=words)


def _generator_rows(contents: Contents, last: ProgressLine) -> Iterable[tuple[str, str]]:
    users = None if contents.info.load.profile.class_groups else contents.info.load.users
    lines = list(map(ProgressLine.from_json, contents.progress))
    peak = max((line.users for line in lines if line.users is not None), default=None)
    workers = max((line.workers for line in lines), default=0)
    if peak is not None:
        where = f" in {workers} worker processes" if workers else " in one process"
        asked = f" (of {users} requested)" if users not in (None, peak) else ""
        yield "users", f"{peak}{asked}{where}"
    if cancelled := last.cancelled:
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
