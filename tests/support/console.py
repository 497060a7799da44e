"""Reads the end of a run's default output, for tests with the fixture `without_details`."""

import re

LABELS = ["verdict", "clients", "lost", "recovery", "limits", "test", "next", "report"]


def answers_in(output: str) -> dict[str, str]:
    """Return the lines from the verdict on by label, without causes and `repair`. Each step is a line of `next`."""
    end = output[output.rfind("\nverdict ") + 1 :]
    answers: dict[str, str] = {}
    for label, text in (line.split(maxsplit=1) for line in re.sub(r"\n +", " ", end).splitlines()):
        answers[label] = f"{answers[label]}\n{text}" if label in answers else text
    for label in ("overload", "waiting", "slowest", "split", "repair"):
        answers.pop(label, None)
    assert list(answers) == LABELS, output
    return answers


def assert_exit(done, expected: int) -> None:
    """Compare the exit code of a completed command, and show its output if it differs."""
    assert done.returncode == expected, done.stdout + done.stderr
