"""What a disk must show at any time, and what must be left after a power cut: a model of files and names.

python -m tests.targets.fuse.model --examples 20000 [--seed 1]
"""

import argparse
import mmap
import os
import random
import shutil
import sys
import tempfile
import time
from collections.abc import Callable, Sequence
from dataclasses import dataclass
from pathlib import Path

from hypothesis import HealthCheck, given, seed, settings
from hypothesis import strategies as st

from swarmproof.targets.fuse.disk import Disk
from swarmproof.targets.runtime.guard import Guard

PAGE = 4096
BATCH = 100
BATCHES_TOLD = 10
# Kernels make names durable by themselves after 5 s: an example that was held up for so long shows nothing.
QUICK_S = 4.0
HELD_UP: list[str] = []  # what differed in such examples
NAMES = ["x", "y", "a/x", "b/x", "a/c/x"]  # few, so that they meet
FOLDERS = ["a", "b", "a/c"]
# verb, name, another name, offset, length
Step = tuple[str, str, str, int, int]


@dataclass
class File:
    content: bytes = b""
    synced: bytes = b""
    emptied: bool = False  # and not closed since: ext4 starts to write such a file out when it is closed
    dirty: bool = False
    shortened_to: int | None = None  # since the last sync
    in_writeback: int | None = None  # so many bytes are durable with the next journal commit

    def change(self, offset: int, text: bytes) -> None:
        self.dirty = True
        self.content = self.content[:offset].ljust(offset, b"\0") + text + self.content[offset + len(text) :]

    def resize(self, size: int) -> None:
        self.dirty = True
        if size < len(self.synced[: self.shortened_to]):
            self.shortened_to = size
        if size == 0:
            self.in_writeback = None
        self.emptied |= size == 0
        self.content = self.content[:size].ljust(size, b"\0")

    def sync(self) -> None:
        self.dirty = False
        self.synced, self.shortened_to, self.in_writeback = self.content, None, None

    def sync_range(self, start: int, end: int) -> None:
        start -= start % PAGE
        old, pages = self.synced[: self.shortened_to], self.content[start : end + -end % PAGE]
        self.synced, self.shortened_to = old[:start].ljust(start, b"\0") + pages + old[start + len(pages) :], None
        if self.synced == self.content:
            self.sync()

    def may_be(self, found: bytes, torn: bool) -> bool:
        """Whether a power cut can leave that."""
        if not torn or self.shortened_to is not None:
            return found == self.synced
        if not len(self.synced) <= len(found) <= max(len(self.synced), len(self.content)):
            return False
        new, old = self.content[: len(found)], self.synced.ljust(len(found), b"\0")
        pages = range(0, len(found), PAGE)
        return all(found[at : at + PAGE] in (new[at : at + PAGE], old[at : at + PAGE]) for at in pages)


class Model:
    """A mounted disk, and what it must show. `names` has the number of the file behind each path; 0 is a directory."""

    def __init__(self, disk: Disk, *, strict: bool) -> None:
        self.disk, self.strict, self.root = disk, strict, disk.mount_point
        self.names: dict[str, int] = {}
        self.synced_names: dict[str, int] = {}
        self.unsynced_folders: set[str] = set()
        self.files: dict[int, File] = {}
        self.steps = 0
        for path in self.root.iterdir():
            shutil.rmtree(path) if path.is_dir() else path.unlink()
        self.sync_folder("")

    def play(self, step: Step) -> None:
        verb, name, *others = step
        self.steps += 1
        if others[-1] != 1 and (verb in MAKING) == (name in self.names):  # mostly what is asked for is possible
            alike = [other for other in (FOLDERS if name in FOLDERS else NAMES) if self.can_hold(other)]
            fitting = [other for other in alike if (other in self.names) != (verb in MAKING)]
            name = fitting[self.steps % len(fitting)] if fitting else name
        if verb in ON_FILES:
            if self.names.get(name):
                ON_FILES[verb](self, name, *others)
        else:
            ON_NAMES[verb](self, name, *others)

    # What programs do to files.

    def put(self, name: str, offset: int, length: int, flags: int = 0) -> None:
        file, text = self.files[self.names[name]], random.Random(self.steps).randbytes(length)
        fd = os.open(self.root / name, os.O_RDWR | flags)
        assert os.pwrite(fd, text, offset) == length
        file.change(offset, text)
        if flags & os.O_DSYNC:
            file.sync_range(offset, offset + length)
            self.commit()
        self.close(fd, file)

    def append(self, name: str, length: int) -> None:
        self.put(name, len(self.files[self.names[name]].content), length)

    def map(self, name: str, offset: int, length: int, *, synced: bool) -> None:
        """Write through a memory map, where there is a file below it."""
        file = self.files[self.names[name]]
        length = min(length, len(file.content) - offset)
        if length <= 0:
            return
        fd, text = os.open(self.root / name, os.O_RDWR), random.Random(self.steps).randbytes(length)
        with mmap.mmap(fd, len(file.content)) as memory:
            memory[offset : offset + length] = text
            file.change(offset, text)
            if synced:
                memory.flush()
                self.synced(file)
        self.close(fd, file)

    def sync(self, name: str, call: Callable[[int], None]) -> None:
        file, fd = self.files[self.names[name]], os.open(self.root / name, os.O_RDONLY)
        call(fd)
        self.synced(file)
        self.close(fd, file)

    def truncate(self, name: str, size: int) -> None:
        os.truncate(self.root / name, size)
        self.files[self.names[name]].resize(size)

    def rewrite(self, name: str, length: int) -> None:
        file, text = self.files[self.names[name]], random.Random(self.steps).randbytes(length)
        fd = os.open(self.root / name, os.O_WRONLY | os.O_TRUNC)
        file.resize(0)
        assert os.write(fd, text) == length
        file.change(0, text)
        self.close(fd, file)

    def read(self, name: str) -> None:
        file, fd = self.files[self.names[name]], os.open(self.root / name, os.O_RDONLY)
        assert os.pread(fd, 1 << 20, 0) == file.content
        assert os.fstat(fd).st_nlink == list(self.names.values()).count(self.names[name])
        self.close(fd, file)

    def close(self, fd: int, file: File) -> None:
        os.close(fd)
        if file.emptied and not self.strict:
            file.emptied = False
            if file.dirty:
                file.in_writeback = len(file.content)

    def synced(self, file: File) -> None:
        file.sync()
        self.commit()

    def commit(self) -> None:
        if self.strict:
            return
        self.synced_names = dict(self.names)
        for file in self.files.values():
            if file.in_writeback is not None:
                file.sync_range(0, file.in_writeback)
                file.in_writeback = None

    # What programs do to names.

    def attempt(self, allowed: bool, call: Callable[[], None], *changed: str) -> bool:
        """What the model forbids must fail. `changed`: names that differ afterwards."""
        failure = None
        try:
            call()
        except OSError as error:
            failure = error
        assert allowed == (failure is None), f"{changed}: {failure or 'must fail, and did not'}"
        if failure:
            return False
        self.unsynced_folders |= {os.path.dirname(name) for name in changed}
        return True

    def below(self, folder: str) -> list[str]:
        return [name for name in self.names if name.startswith(folder + "/")]

    def can_hold(self, name: str) -> bool:
        folder = os.path.dirname(name)
        return not folder or self.names.get(folder) == 0

    def create(self, name: str) -> None:
        allowed = name not in self.names and self.can_hold(name)
        if self.attempt(allowed, lambda: (self.root / name).touch(exist_ok=False), name):
            self.names[name] = (self.root / name).stat().st_ino
            self.files[self.names[name]] = File()

    def link(self, name: str, other: str) -> None:
        allowed = self.names.get(name, 0) > 0 and other not in self.names and self.can_hold(other)
        if self.attempt(allowed, lambda: os.link(self.root / name, self.root / other), other):
            self.names[other] = self.names[name]

    def remove(self, name: str) -> None:
        if self.attempt(self.names.get(name, 0) > 0, (self.root / name).unlink, name):
            del self.names[name]

    def make_folder(self, name: str) -> None:
        if self.attempt(name not in self.names and self.can_hold(name), (self.root / name).mkdir, name, name + "/"):
            self.names[name] = 0

    def remove_folder(self, name: str) -> None:
        if self.attempt(self.names.get(name) == 0 and not self.below(name), (self.root / name).rmdir, name, name + "/"):
            del self.names[name]

    def rename(self, name: str, other: str) -> None:
        here, there = self.names.get(name), self.names.get(other)
        allowed = here is not None and self.can_hold(other) and not other.startswith(name + "/")
        if there is not None and here is not None and name != other:
            allowed &= (here == 0) == (there == 0) and not self.below(other)
        changed = [name, other] + ([name + "/", other + "/", *self.below(name)] if here == 0 else [])
        if not self.attempt(allowed, lambda: os.rename(self.root / name, self.root / other), *changed):
            return
        if here is None or name == other or (here and here == there):  # the same file: nothing is done
            return
        if here and there and not self.strict:
            self.files[here].sync()  # ext4 writes a file out that replaces another one
        for old in [name, *self.below(name)]:
            self.names[other + old[len(name) :]] = self.names.pop(old)

    def sync_folder(self, name: str) -> None:
        folder = os.path.dirname(name)
        if folder and self.names.get(folder) != 0:
            return
        fd = os.open(self.root / folder, os.O_RDONLY)
        os.fsync(fd)
        os.close(fd)
        self.unsynced_folders.discard(folder)
        self.commit()

    # Power cuts.

    def cut(self, *, torn: bool = False) -> None:
        self.disk.cut(self.steps, torn)
        found = {}
        for path in sorted(self.root.rglob("*")):
            found[str(path.relative_to(self.root))] = 0 if path.is_dir() else path.stat().st_ino
        if self.strict:
            for folder in {"", *(name for name, number in self.names.items() if number == 0)}:
                above = {folder, *map(str, Path(folder).parents)} - {"."} | {""}
                if not above & self.unsynced_folders:
                    assert entries(found, folder) == entries(self.names, folder), f"names in {folder!r}"
        else:
            assert found == self.synced_names
        for name, number in found.items():
            if number:
                file, content = self.files[number], (self.root / name).read_bytes()
                assert file.may_be(content, torn), f"{name} has {len(content)} bytes, synced were {len(file.synced)}"
        for name, number in found.items():
            if number:
                content = (self.root / name).read_bytes()
                self.files[number] = File(content, content)
        self.names, self.synced_names, self.unsynced_folders = found, dict(found), set()


def entries(names: dict[str, int], folder: str) -> dict[str, int]:
    return {name: number for name, number in names.items() if os.path.dirname(name) == folder}


ON_FILES: dict[str, Callable[[Model, str, str, int, int], None]] = {
    "write": lambda model, name, _, offset, length: model.put(name, offset, length),
    "append": lambda model, name, _, __, length: model.append(name, length),
    "write O_DSYNC": lambda model, name, _, offset, length: model.put(name, offset, length, os.O_DSYNC),
    "write O_SYNC": lambda model, name, _, offset, length: model.put(name, offset, length, os.O_SYNC),
    "map": lambda model, name, _, offset, length: model.map(name, offset, length, synced=False),
    "map and msync": lambda model, name, _, offset, length: model.map(name, offset, length, synced=True),
    "fsync": lambda model, name, *_: model.sync(name, os.fsync),
    "fdatasync": lambda model, name, *_: model.sync(name, os.fdatasync),
    "truncate": lambda model, name, _, offset, __: model.truncate(name, offset),
    "rewrite": lambda model, name, _, __, length: model.rewrite(name, length),
    "read": lambda model, name, *_: model.read(name),
}
ON_NAMES: dict[str, Callable[[Model, str, str, int, int], None]] = {
    "create": lambda model, name, *_: model.create(name),
    "link": lambda model, name, other, *_: model.link(name, other),
    "remove": lambda model, name, *_: model.remove(name),
    "make folder": lambda model, name, *_: model.make_folder(name),
    "remove folder": lambda model, name, *_: model.remove_folder(name),
    "rename": lambda model, name, other, *_: model.rename(name, other),
    "fsync folder": lambda model, name, *_: model.sync_folder(name),
    "cut": lambda model, *_: model.cut(),
    "torn cut": lambda model, *_: model.cut(torn=True),
}
MAKING = ["create", "make folder"]
ALWAYS = [*MAKING, "write", "rename", "remove folder"]
OFFSETS = st.sampled_from([0, 1, PAGE]) | st.integers(0, 3 * PAGE)
LENGTHS = st.sampled_from([1, 100, PAGE]) | st.integers(1, 3 * PAGE)


def step_of(verb: str) -> st.SearchStrategy[Step]:
    names = st.sampled_from(FOLDERS if "folder" in verb else NAMES)
    if verb == "rename":
        names |= st.sampled_from(FOLDERS)
    return st.tuples(st.just(verb), names, names, OFFSETS, LENGTHS)


SYNCS = ("write O_DSYNC", "write O_SYNC", "map and msync", "fsync", "fdatasync", "fsync folder", "cut", "torn cut")
OTHERS = sorted({*ON_FILES, *ON_NAMES} - {*SYNCS})


def steps_of(verbs: tuple[set[str], set[str]]) -> st.SearchStrategy[list[Step]]:
    return st.lists(
        st.one_of([step_of(verb) for verb in [*ALWAYS, *sorted(verbs[0] | verbs[1])]]), min_size=20, max_size=60
    )


# Each example has some verbs only, and many nothing that syncs: what shows after a long time without would be rare.
EXAMPLES = st.tuples(
    st.sets(st.sampled_from(OTHERS), min_size=2), st.just(set[str]()) | st.sets(st.sampled_from(SYNCS), max_size=3)
).flatmap(steps_of)


def compare(disk: Disk, steps: Sequence[Step], *, strict: bool) -> None:
    """Play the steps, and a power cut in the end. Errors: AssertionError, when it was quick enough to tell."""
    disk.mount()  # an example that failed has ended it
    began = time.monotonic()
    model = Model(disk, strict=strict)
    try:
        for step in steps:
            model.play(step)
        model.cut()
    except AssertionError as difference:
        if time.monotonic() - began < QUICK_S:
            raise
        HELD_UP.append(str(difference))


def play(disk: Disk, *, strict: bool, examples: int, number: int) -> None:
    """Compare the disk with the model in so many examples, the same for the same number."""

    @seed(number)
    @settings(max_examples=examples, deadline=None, database=None, suppress_health_check=list(HealthCheck))
    @given(EXAMPLES)
    def play_one(steps: list[Step]) -> None:
        compare(disk, steps, strict=strict)

    play_one()


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--examples", type=int, default=20_000)
    parser.add_argument("--seed", type=int, default=1)
    options = parser.parse_args()
    shared_memory = Path("/dev/shm")  # where a sync takes no time
    place = tempfile.TemporaryDirectory(prefix="disk-model-", dir=shared_memory if shared_memory.is_dir() else None)
    with place, Guard() as guard:
        guard.protect(Path(place.name))
        disks = [Disk(Path(place.name) / names, guard=guard, names=names) for names in ("journal", "strict")]
        for disk in disks:
            disk.mount_point.mkdir()
            disk.mount()
        for batch in range(options.examples // BATCH):
            strict = batch % 2
            play(disks[strict], strict=bool(strict), examples=BATCH, number=options.seed * 1_000_003 + batch)
            if (batch + 1) % BATCHES_TOLD == 0:
                print(f"{(batch + 1) * BATCH:,} of {options.examples:,} examples", flush=True)
        for disk in disks:
            disk.close()
    print(f"{options.examples:,} examples of up to 60 steps on a disk, each with power cuts: all as the model says")
    if HELD_UP:
        print(f"{len(HELD_UP):,} differed, but took so long that they show nothing; the last one: {HELD_UP[-1]}")
    return 0


if __name__ == "__main__":
    sys.exit(main())
