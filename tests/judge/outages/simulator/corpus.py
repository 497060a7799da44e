"""Pinned scenarios and their results. Each exists for clauses that no other test needs, or as a sample of a family.

After a change of the rules, `python -m tests.judge.outages.simulator.corpus` renews the results and prints what has
changed. It refuses a result that contradicts the truth.
"""

import json
import sys
import zlib
from pathlib import Path
from typing import Any, NamedTuple

from tests.judge.outages.simulator.play import play
from tests.judge.outages.simulator.properties import violations
from tests.judge.outages.simulator.scenario import from_plain, to_plain

#: It has a file for each module of the rules, and one for the families, with one case on each line.
FOLDER = Path(__file__).with_name("pinned")


class Pinned(NamedTuple):
    #: The functions for whose clauses it was added, or its family.
    exists_for: list[str]
    scenario: dict[str, Any]
    result: dict[str, Any]

    @property
    def id(self) -> str:
        return f"{zlib.crc32(json.dumps(self.scenario).encode()):08x}"


def files() -> list[Path]:
    return sorted(FOLDER.glob("*.jsonl"))


def read(path: Path) -> list[Pinned]:
    return [Pinned(**json.loads(line)) for line in path.read_text().splitlines()] if path.exists() else []


def write(path: Path, cases: list[Pinned]) -> None:
    path.parent.mkdir(exist_ok=True)
    path.write_text("".join(json.dumps(case._asdict()) + "\n" for case in cases))


def renew(path: Path) -> bool:
    """Return whether all results agree with the truth."""
    cases, agrees = read(path), True
    for number, case in enumerate(cases):
        run = play(from_plain(case.scenario))
        result, title = to_plain(run.result), f"{path.name}:{number + 1} ({run.truth.health})"
        for field, value in result.items():
            if value != case.result.get(field):
                print(f"{title}: {field} {case.result.get(field)} -> {value}")
        if violated := violations(run):
            print(f"{title} is not renewed, because it violates {violated}")
            agrees = False
        else:
            cases[number] = case._replace(result=result)
    write(path, cases)
    return agrees


if __name__ == "__main__":
    sys.exit(False in list(map(renew, files())))
