"""Handwritten histories of the models."""

import json
from pathlib import Path
from typing import Any

from swarmproof.judge.files import judge_file

Line = dict[str, Any]


def op(what: str, value: Any, call: int, back: int | None, client: int = 0) -> Line:
    """One line of our own format; an operation without a return is one whose outcome is unknown."""
    line = {
        "client": client,
        "op": what,
        "value": value,
        "call": call,
        "status": "info" if back is None else "ok",
    }
    return line if back is None else {**line, "return": back}


def judged(folder: Path, lines: list[Line], **options: str) -> tuple[str, str, str]:
    """Model, verdict, and the sentence that proves it (or the reason)."""
    path = folder / "history.jsonl"
    path.write_text("".join(json.dumps(line) + "\n" for line in lines))
    answer = judge_file(path, **options)
    example = answer.counterexample
    return answer.taken_for.rpartition(", ")[2], answer.verdict, example["sentence"] if example else answer.summary
