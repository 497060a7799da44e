"""Where a node writes, according to /proc. A disk fault tests neither log output nor files outside the data folder."""

import os
import stat
import time
from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from pathlib import Path
from typing import Final, NamedTuple

from swarmproof.core.listing import and_more
from swarmproof.faults.fault import Injection
from swarmproof.records.run.faults import FILES_ELSEWHERE
from swarmproof.targets.base import Member

#: Regular files in these folders are memory or kernel interfaces, and survive no power failure.
_VOLATILE: Final = (Path("/dev"), Path("/proc"), Path("/sys"))
_OUTPUT_DESCRIPTORS: Final = ("1", "2")
_FILES_NAMED: Final = 3


class OpenFiles(NamedTuple):
    """`output` has the standard output and error of a node's processes. The others were written since it was ready."""

    output: frozenset[Path] = frozenset()
    elsewhere: tuple[Path, ...] = ()
    inside: frozenset[Path] = frozenset()


def files_of(member: Member, injection: Injection) -> OpenFiles:
    """Inspect a running node. A node that has exited keeps the result of the injection's previous call."""
    known: dict[Member, OpenFiles] = injection.memory.setdefault("open files", {})
    # swarmproof configures a built-in store itself, with all its data in the folder.
    is_built_in = any(
        member in target.members and target.kind != "command" and type(target).__module__.startswith("swarmproof.")
        for target in injection.targets
    )
    if member.data is not None and (pids := member.pids):
        started_s = time.time() - (time.monotonic_ns() - member.process.started_ns) / 1e9
        now = open_files(pids, member.data, member.settled_at_s or started_s)
        before = known.get(member, now)
        elsewhere = tuple(sorted({*before.elsewhere, *now.elsewhere}))
        output = before.output | now.output
        known[member] = OpenFiles(output) if is_built_in else OpenFiles(output, elsewhere, now.inside)
    if count := sum(len(files.elsewhere) for files in known.values()):
        injection.figures[FILES_ELSEWHERE] = count
    return known.get(member, OpenFiles())


def describe_files(member: Member, files: OpenFiles, hit: Sequence[Path] = (), count: int = 0) -> str:
    """The end of a fault's evidence: the files that it hit, of `count` in all, and those that it could not reach."""
    text = ""
    if hit and member.data is not None:
        home = member.data.resolve()
        paths = [path.relative_to(home) if path.is_relative_to(home) else path for path in hit]
        text += f", in {_some(paths, count or len(paths))}"
    if files.elsewhere:
        text += f"; {member.name} was writing to {_some(files.elsewhere, len(files.elsewhere))} outside its data folder"
    return text


def has_changed(folder: Path, since_s: float, output: frozenset[Path]) -> bool:
    """Whether a file other than `output`, open or not, was written after the wall time `since_s`."""
    for place, _, names in os.walk(folder.resolve()):
        for path in {Path(place, name) for name in names} - output:
            with suppress(OSError):  # it has been deleted
                if stat.S_ISREG((file := path.lstat()).st_mode) and file.st_mtime > since_s:
                    return True
    return False


def _some(paths: Sequence[Path], count: int) -> str:
    names = [bytes(path).decode(errors="replace") for path in paths[:_FILES_NAMED]]
    return ", ".join(names) + and_more(count - len(names), before=" ")


def open_files(pids: Iterable[int], disk: Path, since_s: float) -> OpenFiles:
    """Inspect these processes. Except for output, a file counts only if it changed after the wall time `since_s`."""
    output, written = set(), set()
    home = disk.resolve()
    for link in _descriptors(pids):
        with suppress(OSError):  # it has been closed
            if not link.lstat().st_mode & stat.S_IWUSR:  # the mode of the link is that of the descriptor
                continue
            path = link.readlink()
            if link.name in _OUTPUT_DESCRIPTORS:
                output.add(path)
            elif path.is_absolute() and (path.is_relative_to(home) or not any(map(path.is_relative_to, _VOLATILE))):
                file = link.stat()
                if stat.S_ISREG(file.st_mode) and file.st_nlink and file.st_size and file.st_mtime > since_s:
                    written.add(path)
    inside = frozenset(path for path in written - output if path.is_relative_to(home))
    return OpenFiles(frozenset(output), tuple(sorted(written - output - inside)), inside)


def _descriptors(pids: Iterable[int]) -> Iterator[Path]:
    for pid in pids:
        with suppress(OSError):  # it has exited
            yield from (Path(f"/proc/{pid}/fd", name) for name in os.listdir(f"/proc/{pid}/fd"))
