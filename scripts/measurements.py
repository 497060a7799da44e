"""Measures what the two pages measurements.md show, and writes the tables there and in the README.

    python -m scripts.measurements --readme            # all sections behind the README's table
    python -m scripts.measurements judge recording     # the sections whose titles contain one of these words

A section has one command, and below it the result, which is written here: the machine, and the Markdown tables that the
command printed, or else all that it printed. The text around them stays. Each section is saved as soon as it is done.
"""

import argparse
import re
import subprocess
import sys
from pathlib import Path
from typing import Final

from scripts import headline_figures

ROOT: Final = Path(__file__).resolve().parent.parent
PAGE: Final = ROOT / "docs" / "measurements.md"
PAGES: Final = PAGE, ROOT / "benchmarks" / "measurements.md"
README: Final = ROOT / "README.md"
_SECTION: Final = re.compile(r"(?<=\n)(?=## )")
_COMMAND: Final = re.compile(r"```console\n\$ (.*?)(?:\s+#.*)?\n```\n")
_RESULT: Final = re.compile(r"(?:\nMeasured on .*\n)?(?:\n(?:\|.*\n)+|\n```text\n(?s:.*?)```\n)*")
#: A benchmark's own goals and diagnostics mean nothing to users.
_OMITTED_COLUMNS: Final = ("bar", "budget", "bound", "holds", "worst hub lag", "longest turn")


def main() -> None:
    """Measure the sections that were asked for."""
    from benchmarks.compare import versions

    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("words", nargs="*", metavar="WORD")
    parser.add_argument("--readme", action="store_true", help="measure the sections behind the README's table")
    arguments = parser.parse_args()
    commands = {
        title: (page, command) for page in PAGES for title, command in commands_of(page.read_text("utf-8")).items()
    }
    chosen = [
        title
        for title in commands
        if (arguments.readme and title in headline_figures.SECTIONS)
        or any(word.lower() in title.lower() for word in arguments.words)
    ]
    if not chosen:
        parser.error(f"name --readme, or words from these titles: {'; '.join(commands)}")
    for title in chosen:
        machine, (page, command) = versions(), commands[title]
        output = run(command)
        page.write_text(with_result(page.read_text(encoding="utf-8"), title, output, machine), encoding="utf-8")
    if not headline_figures.SECTIONS.isdisjoint(chosen):
        sections = sections_of(PAGE.read_text(encoding="utf-8"))
        README.write_text(headline_figures.renewed(README.read_text(encoding="utf-8"), sections), encoding="utf-8")


def run(command: str) -> str:
    """What a command of the page prints."""
    print(f"$ {command}", file=sys.stderr, flush=True)
    words = [sys.executable if word == "python" else word for word in command.split()]
    done = subprocess.run(words, cwd=ROOT, stdout=subprocess.PIPE, text=True, check=False)
    if done.returncode not in (0, 1):  # 1: a goal was missed
        sys.exit(f"it ended with exit code {done.returncode}; its section stays as it is")
    if not done.stdout.strip():  # an uncaught exception also exits with 1
        sys.exit("it printed nothing; its section stays as it is")
    return done.stdout


def sections_of(page: str) -> dict[str, str]:
    """Return the whole text of each section, by its title."""
    return {section.partition("\n")[0].lstrip("# "): section for section in _SECTION.split(page)}


def commands_of(page: str) -> dict[str, str]:
    """Return the command of each section that has one, by its title."""
    return {title: found[1] for title, section in sections_of(page).items() if (found := _COMMAND.search(section))}


def with_result(page: str, title: str, output: str, machine: str) -> str:
    """Return the page with this output in place of the section's earlier result."""
    sections = sections_of(page)
    section = sections[title]
    command = _COMMAND.search(section)
    earlier = command and _RESULT.match(section, command.end())
    assert earlier
    result = f"\nMeasured on {machine}.\n\n{results(output)}\n"
    sections[title] = section[: earlier.start()] + result + section[earlier.end() :]
    return "".join(sections.values())


def results(output: str) -> str:
    """The Markdown tables of an output, apart from each other; or all of it as a block."""
    tables = re.findall(r"(?:^\|.*\n?)+", output, re.MULTILINE)
    return "\n\n".join(map(_for_users, tables)) or f"```text\n{output.strip()}\n```"


def _for_users(table: str) -> str:
    rows = [line.split("|") for line in table.splitlines()]
    omitted = {number for number, title in enumerate(rows[0]) if title.strip() in _OMITTED_COLUMNS}
    return "\n".join("|".join(cell for number, cell in enumerate(row) if number not in omitted) for row in rows)


if __name__ == "__main__":
    main()
