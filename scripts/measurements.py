"""Measures what docs/measurements.md shows, and writes the tables there.

    python -m scripts.measurements judge recording     # the sections whose titles contain one of these words

A section is text, one command, and what came of it. The last part is written here: on which machine, and the Markdown
tables that the command printed; or all that it printed, where there are none.
"""

import re
import subprocess
import sys
from collections.abc import Callable, Sequence
from pathlib import Path
from typing import Final

ROOT: Final = Path(__file__).resolve().parent.parent
PAGE: Final = ROOT / "docs" / "measurements.md"
_SECTION: Final = re.compile(r"(?<=\n)(?=## )")
_COMMAND: Final = re.compile(r"```console\n\$ (.*?)(?:\s+#.*)?\n```\n")


def main() -> None:
    """Measure the sections that were asked for."""
    words = sys.argv[1:]
    if not words:
        sys.exit("name one or more sections, such as: python -m scripts.measurements judge")
    from benchmarks.compare import versions

    PAGE.write_text(measured(PAGE.read_text(encoding="utf-8"), words, run, versions()), encoding="utf-8")


def run(command: str) -> str:
    """What a command of the page prints."""
    print(f"$ {command}", file=sys.stderr, flush=True)
    words = [sys.executable if word == "python" else word for word in command.split()]
    done = subprocess.run(words, cwd=ROOT, stdout=subprocess.PIPE, text=True, check=False)
    if done.returncode not in (0, 1):  # 1: a goal was missed
        sys.exit(f"it ended with exit code {done.returncode}; the page stays as it is")
    if not done.stdout.strip():  # an uncaught exception also exits with 1
        sys.exit("it printed nothing; the page stays as it is")
    return done.stdout


def measured(page: str, words: Sequence[str], run: Callable[[str], str], machine: str) -> str:
    """The page with new results in the sections whose titles contain one of the words."""
    sections = _SECTION.split(page)
    for number, section in enumerate(sections):
        title = section.partition("\n")[0].lower()
        command = _COMMAND.search(section)
        if command is not None and any(word.lower() in title for word in words):
            sections[number] = f"{section[: command.end()]}\nMeasured on {machine}.\n\n{results(run(command[1]))}\n\n"
    return "".join(sections).rstrip("\n") + "\n"


def results(output: str) -> str:
    """The Markdown tables of an output, apart from each other; or all of it as a block."""
    tables = re.findall(r"(?:^\|.*\n?)+", output, re.MULTILINE)
    return "\n\n".join(map(_without_goals, tables)) or f"```text\n{output.strip()}\n```"


def _without_goals(table: str) -> str:
    """Drop the column with a benchmark's own goals, which mean nothing to users."""
    rows = [line.split("|") for line in table.splitlines()]
    goals = {number for number, title in enumerate(rows[0]) if title.strip() in ("bar", "budget")}
    return "\n".join("|".join(cell for number, cell in enumerate(row) if number not in goals) for row in rows)


if __name__ == "__main__":
    main()
