"""The record in the repository. `python -m tests.support.covering.record FOLDER...` merges recordings into it.

It is JSON, compressed with xz: the seconds of each test, and for each function a hexadecimal number whose bits are the
tests that executed it. Only the standard library is imported, because the release check has no environment.
"""

import argparse
import ast
import gzip
import json
import lzma
from collections import defaultdict
from collections.abc import Collection, Iterable, Iterator
from dataclasses import dataclass, field
from functools import cache
from pathlib import Path
from typing import Self, TypedDict

from scripts.release_check import FUNCTION_RECORD
from tests.support.covering.functions import MODULE, definitions, file_of, product_files


class Result(TypedDict):
    """What the recorder writes about one test."""

    test: str
    outcome: str
    seconds: float
    functions: list[str]


def read_results(folder: Path) -> Iterator[Result]:
    for file in sorted(folder.glob("*.json.gz")):
        yield json.loads(gzip.decompress(file.read_bytes()))


@dataclass
class Record:
    seconds: dict[str, int] = field(default_factory=dict)
    #: By function. Bit N is set if the Nth test of `seconds` executed it.
    masks: dict[str, int] = field(default_factory=dict)

    @classmethod
    def read(cls, file: Path) -> Self:
        if not file.exists():
            return cls()
        stored = json.loads(lzma.decompress(file.read_bytes()))
        return cls(stored["seconds"], {name: int(mask, 16) for name, mask in stored["functions"].items()})

    def write(self, file: Path) -> None:
        masks = {name: f"{mask:x}" for name, mask in sorted(self.masks.items())}
        file.write_bytes(lzma.compress(json.dumps({"seconds": self.seconds, "functions": masks}, indent=0).encode()))

    def tests_of(self, functions: Iterable[str]) -> set[str]:
        """Return the tests that executed any of these functions."""
        mask = 0
        for function in functions:
            mask |= self.masks.get(function, 0)
        return {test for test, bit in zip(self.seconds, reversed(f"{mask:b}"), strict=False) if bit == "1"}

    def add(self, results: Iterable[Result]) -> None:
        """A result replaces the earlier one, unless the test did not pass and so may have ended early."""
        for result in results:
            if result["outcome"] != "passed":
                continue
            is_known = result["test"] in self.seconds
            self.seconds[result["test"]] = round(result["seconds"])
            bit = 1 << list(self.seconds).index(result["test"])
            if is_known:
                self.masks = {name: mask & ~bit for name, mask in self.masks.items()}
            for name in result["functions"]:
                self.masks[name] = self.masks.get(name, 0) | bit

    def follow_moves(self, existing: Collection[str]) -> None:
        """Give each function the tests of its namesakes that no longer exist, unless it has a record."""
        gone: dict[str, int] = defaultdict(int)
        for name in self.masks.keys() - existing:
            gone[name.partition(":")[2]] |= self.masks[name]
        gone.pop(MODULE, None)
        for name in existing:
            if not self.masks.get(name) and (mask := gone.get(name.partition(":")[2])):
                self.masks[name] = mask

    def only(self, tests: Iterable[str], functions: Iterable[str]) -> Record:
        """Return this part, in an order that does not depend on that of the recordings."""
        bits = {test: 1 << place for place, test in enumerate(sorted(tests))}
        masks = {name: sum(bits.get(test, 0) for test in self.tests_of([name])) for name in functions}
        return Record({test: self.seconds[test] for test in bits}, {name: mask for name, mask in masks.items() if mask})


def merge(root: Path, folders: Iterable[Path]) -> Record:
    """Add the recordings to the record of this checkout, and remove the tests and functions that it no longer has."""

    @cache
    def names_in(path: str) -> set[str]:
        file = root / path
        return {name for name, _ in definitions(ast.parse(file.read_bytes()))} if file.exists() else set()

    def exists(test: str) -> bool:
        return ".".join(test.partition("[")[0].split("::")[1:]) in names_in(file_of(test))

    record = Record.read(root / FUNCTION_RECORD)
    for folder in folders:
        record.add(read_results(folder))
    functions = {f"{path}:{name}" for path in product_files(root) for name in (MODULE, *names_in(path))}
    record.follow_moves(functions)
    record = record.only(filter(exists, record.seconds), functions)
    record.write(root / FUNCTION_RECORD)
    return record


def main() -> None:
    parser = argparse.ArgumentParser(description="Merge recordings into the record. A later folder takes precedence.")
    parser.add_argument("folders", nargs="+", type=Path, metavar="FOLDER")
    folders = parser.parse_args().folders
    if missing := [folder for folder in folders if not folder.is_dir()]:
        parser.error(f"{missing[0]} is not a folder")
    record = merge(Path.cwd(), folders)
    print(f"{FUNCTION_RECORD} now has {len(record.seconds)} tests and {len(record.masks)} functions; commit it")


if __name__ == "__main__":
    main()
