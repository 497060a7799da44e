"""What a round trip costs other load tools: the same targets, the same twenty connections, 64 bytes, one at a time.

    python -m benchmarks.peers                    all of them beside the engine, about ten minutes
    python -m benchmarks.peers --short            shorter, about four minutes
    python -m benchmarks.peers --only tsung
    python -m benchmarks.peers --lie              targets that answer wrongly now and then: who notices
    python -m benchmarks.peers --artillery DIR    an npm folder with Artillery in it (else it is installed)

Each tool runs twice, with few and with many round trips; the difference of processor time (getrusage of all its
processes) divided by the difference of round trips leaves out starting and warming up. What was not answered as it
should be is counted by the tool itself, and a run with failures is no figure. A tool that is not installed is skipped,
with the command that installs it. The floor (`benchmarks.client`: bare gevent sockets) is measured beside each row,
for a shared machine is never the same for long; ratios are of what costs were in units of it.

For `benchmarks.compare`: `rows(ports, seconds)` gives a `Row` for each tool; `ports` maps kinds of targets (`TARGETS`)
to the ports where they listen on 127.0.0.1.
"""

import argparse
import os
import subprocess
import sys
import tempfile
from collections.abc import Iterator, Mapping, Sequence
from contextlib import ExitStack, contextmanager
from pathlib import Path
from typing import Final, NamedTuple

from benchmarks.other_tools import ROOT, USERS, Peer, Place, Ran, artillery_folder, locust, peers

#: Kind of target -> the module that is it, with its arguments.
TARGETS: Final[Mapping[str, tuple[str, ...]]] = {
    "echo": ("benchmarks.targets.fast", "echo"),
    "websocket_echo": ("benchmarks.targets.fast", "websocket_echo"),
    "lying echo": ("benchmarks.targets.fast", "echo", "lying"),
    "lying websocket_echo": ("benchmarks.targets.fast", "websocket_echo", "lying"),
}
HONEST: Final = ("echo", "websocket_echo")


class Row(NamedTuple):
    """`cpu_us`: the client's processor time for a round trip; None when there is no figure, and `why` says so."""

    name: str
    checks: str
    is_checked: bool
    cpu_us: float | None
    why: str = ""
    floor_us: float | None = None

    @property
    def floors(self) -> float | None:
        """The cost as a multiple of the floor measured beside it."""
        return self.cpu_us / self.floor_us if self.cpu_us and self.floor_us else None


def measure(peer: Peer, port: int, seconds: float, users: int = USERS) -> Row:
    """Few, then many; the difference."""

    def without(why: str) -> Row:
        return Row(peer.name, peer.checks, peer.is_checked, None, why)

    if why := peer.missing():
        return without(f"skipped: {why}")
    more = max(1, round(seconds * peer.per_s))
    nothing = Ran(0.0, 0, 0)
    with tempfile.TemporaryDirectory(prefix="peer-") as folder:
        place = Place(Path(folder), port, users)
        try:
            few = peer.run(place, peer.few) if peer.few else nothing
            many = peer.run(place, peer.few + more)
        except (RuntimeError, OSError, ValueError, KeyError, subprocess.TimeoutExpired) as error:
            return without(f"failed: {error}")
    count = many.round_trips - few.round_trips
    if many.failures or few.failures or count <= 0:
        return without(f"no figure: {many.round_trips} round trips, {many.failures} failures")
    cpu_us = (many.cpu_s - few.cpu_s) / count * 1e6
    return Row(peer.name, peer.checks, peer.is_checked, cpu_us, floor_us=floor_us())


def rows(
    ports: Mapping[str, int],
    seconds: float,
    *,
    artillery: str = "",
    only: str = "",
    repetitions: int = 1,
    users: int = USERS,
) -> list[Row]:
    """A row for each tool whose name contains `only`. `ports`: of running `TARGETS`."""
    found = []
    with ExitStack() as stack:
        folder, lacks = Path(), ""
        if only.lower() in "artillery, websocket":
            folder, lacks = stack.enter_context(artillery_folder(artillery))
        for peer in peers(folder, lacks):
            if only.lower() in peer.name.lower() and peer.target in ports:
                print(f"  {peer.name}", file=sys.stderr, flush=True)
                found.append(_median([measure(peer, ports[peer.target], seconds, users) for _ in range(repetitions)]))
    return found


def _median(repeated: Sequence[Row]) -> Row:
    """The one in the middle, by its multiple of the floor; a failure if there was one."""
    failed = [row for row in repeated if row.cpu_us is None]
    return failed[0] if failed else sorted(repeated, key=lambda row: row.floors or 0.0)[len(repeated) // 2]


def floor_us(seconds: float = 2.0) -> float:
    """What a round trip costs bare gevent sockets, now."""
    with targets(("echo",)) as ports:
        return float(locust("floor", ports["echo"], seconds)["cpu_us"])


@contextmanager
def targets(kinds: Sequence[str] = HONEST) -> Iterator[dict[str, int]]:
    """Running targets: kind -> port."""
    with ExitStack() as stack:
        ports = {}
        for kind in kinds:
            command = [sys.executable, "-m", *TARGETS.get(kind, ("benchmarks.targets.fast", kind))]
            process = subprocess.Popen(command, cwd=ROOT, stdout=subprocess.PIPE, text=True)
            stack.callback(process.wait)
            stack.callback(process.kill)
            assert process.stdout is not None
            ports[kind] = int(process.stdout.readline().split()[-1])
        yield ports


# -- beside the engine ----------------------------------------------------------------------------------------------

#: Our dearest rows: one request at a time. (client of benchmarks.client, target)
ENGINE: Final = (
    ("envelope", "echo", "id, version, payload"),
    ("f00d", "f00d", "msg_id of the acknowledgement"),
    ("websocket_echo", "websocket_echo", "id, type, payload"),
    ("websocket_rpc", "websocket_rpc", "id, shape, result"),
)
AT_LEAST: Final = 2.0


def engine_rows(seconds: float, repetitions: int = 1, *, only: str = "", users: int = USERS) -> list[Row]:
    return [
        _median([_engine_row(row, seconds, users) for _ in range(repetitions)])
        for row in ENGINE
        if only.lower() in row[0]
    ]


def _engine_row(row: tuple[str, str, str], seconds: float, users: int) -> Row:
    """`row` as in ENGINE."""
    client, kind, checks = row
    print(f"  engine, {client}", file=sys.stderr, flush=True)
    with targets((kind,)) as ports:
        figures = locust(client, ports[kind], seconds, "--users", str(users), "--engine")
    return Row(f"swarmproof engine, {client}", checks, True, figures["cpu_us"], floor_us=floor_us())


def table(found: Sequence[Row]) -> str:
    lines = ["| tool | client CPU us each | x floor | /s and core | checks |", "|---|---|---|---|---|"]
    for row in found:
        if row.cpu_us is None:
            lines.append(f"| {row.name} | | | | {row.why} |")
        else:
            per_core = f"{1e6 / row.cpu_us:,.0f}"
            lines.append(f"| {row.name} | {row.cpu_us:.1f} | {row.floors or 0:.2f} | {per_core} | {row.checks} |")
    return "\n".join(lines)


def claim(ours: Sequence[Row], theirs: Sequence[Row]) -> str:
    """The dearest of ours beside the cheapest of theirs that checks what it gets."""
    checked = [row for row in theirs if row.is_checked and row.floors]
    measured = [row for row in ours if row.floors]
    if not checked or not measured:
        return "nothing to compare"
    dearest = max(measured, key=lambda row: row.floors or 0.0)
    cheapest = min(checked, key=lambda row: row.floors or 0.0)
    ratio = (cheapest.floors or 0.0) / (dearest.floors or 1.0)
    verdict = "ok" if ratio >= AT_LEAST else "MISSED"
    return (
        f"{cheapest.name} costs {ratio:.1f} times what {dearest.name} does: "
        f"the dearest engine row against the cheapest peer that checks; at least {AT_LEAST:g} is wanted: {verdict}"
    )


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--short", action="store_true", help="three seconds each instead of ten")
    parser.add_argument("--only", default="", help="tools whose name contains this")
    parser.add_argument("--artillery", default="", metavar="DIR", help="an npm folder with Artillery in it")
    parser.add_argument("--users", type=int, default=USERS, help="connections of each tool")
    parser.add_argument("--lie", action="store_true", help="who notices wrong answers")
    arguments = parser.parse_args()
    if arguments.lie:
        notice(arguments.artillery, arguments.only)
        return
    seconds, repetitions = (3.0, 1) if arguments.short else (10.0, 3)
    with targets() as ports:
        theirs = rows(
            ports,
            seconds,
            artillery=arguments.artillery,
            only=arguments.only,
            repetitions=repetitions,
            users=arguments.users,
        )
    ours = engine_rows(seconds, repetitions, only=arguments.only, users=arguments.users)
    print(f"load average {os.getloadavg()[0]:.1f} at the end\n")
    print(table([*ours, *theirs]))
    print(f"\n{claim(ours, theirs)}")


def notice(artillery: str, only: str) -> None:
    """Each tool against a target that lies: those that are said to check must fail."""
    with targets(("lying echo", "lying websocket_echo")) as ports:
        lying = {"echo": ports["lying echo"], "websocket_echo": ports["lying websocket_echo"]}
        for row in rows(lying, 1.0, artillery=artillery, only=only):
            print(f"{row.name}: {'did NOT notice' if row.cpu_us is not None else row.why}")


if __name__ == "__main__":
    main()
