"""The text of a plan as its author saved it: UTF-8 or UTF-16, with or without a byte-order mark, any line ends."""

import codecs
from pathlib import Path

from swarmproof.running.plan.errors import PlanError

MAX_PLAN_BYTES = 256 * 1024

_MARKS = {codecs.BOM_UTF8: "utf-8-sig", codecs.BOM_UTF16_LE: "utf-16", codecs.BOM_UTF16_BE: "utf-16"}


def read_plan_text(path: Path) -> str:
    """Errors: PlanError when the file cannot be read, or is in an encoding that it does not tell."""
    try:
        with path.open("rb") as file:
            data = file.read(MAX_PLAN_BYTES + 1)
        if len(data) > MAX_PLAN_BYTES:
            raise PlanError(f"cannot read the plan {path}: it is larger than {MAX_PLAN_BYTES // 1024} KiB")
        return decode_plan(data)
    except OSError as error:
        raise PlanError(f"cannot read the plan {path}: {error.strerror or error}") from error
    except UnicodeDecodeError as error:
        line = error.object[: error.start].count(b"\n") + 1
        where = f"line {line} is not" if error.encoding == "utf-8" else "it begins like UTF-16 and is not"
        wanted = "UTF-8 text" if error.encoding == "utf-8" else "UTF-16 text"
        raise PlanError(f"cannot read the plan {path}: {where} {wanted}; save it as UTF-8") from error


def decode_plan(data: bytes) -> str:
    """Errors: UnicodeDecodeError."""
    encoding = next((name for mark, name in _MARKS.items() if data.startswith(mark)), "utf-8")
    if encoding == "utf-8" and b"\0" in data[:2]:  # UTF-16 without its mark: the first character of a plan is ASCII
        encoding = "utf-16-le" if data[1:2] == b"\0" else "utf-16-be"
    return data.decode(encoding).replace("\r\n", "\n").replace("\r", "\n")
