"""What Locust wrote before it ended without any load: the mistake in a locustfile as one sentence."""

import re
import sysconfig
from collections.abc import Sequence
from pathlib import PurePath
from typing import Final

from swarmproof.core.machine_errors import failure_printed_as
from swarmproof.records.loads.load import LoadError

_RAISED: Final = re.compile(r"(?:\w+\.)*[A-Z]\w*(?:Error|Exception|Exit|Interrupt|Warning)(?:: .*)?")
_PLACE: Final = re.compile(r'\s+File "([^"<]+)", line (\d+)')
#: What Locust prints of its tables when there was no request.
_TABLE: Final = re.compile(r"Type +Name|-{4}|Response time percentiles| +Aggregated ")
_LINES: Final = 5
#: The end of a traceback: where it was raised, and what.
_END_LINES: Final = 12
#: Enough for the frames between a script and the code that refuses its `Load`.
TRACEBACK_LINES: Final = 100
_MISSING: Final = re.compile(r"ModuleNotFoundError: No module named '([\w.]+)'(\. .*)?")
#: The folders of code that is not the user's, besides installed packages.
_OUR_FOLDERS: Final = (PurePath(__file__).parents[2], PurePath(sysconfig.get_path("stdlib")))


def last_words(lines: Sequence[str]) -> str:
    """The end of its log on one line."""
    said = [line for line in lines if line.strip() and not _TABLE.match(line)]
    return " | ".join(said[-_LINES:]) or "nothing"


def end_of_traceback(lines: Sequence[str]) -> Sequence[str]:
    """Return the last lines of a log that explain its end. A refused `Load` is the mistake of a line further up."""
    end = lines[-_END_LINES:]
    return lines if any(line.startswith(f"{LoadError.__module__}.") for line in end) else end


def why_not_loaded(lines: Sequence[str], image: str = "") -> str:
    """From the end of its log; "" if that is not how a locustfile's own code ends. `image`: that of its pod."""
    places = [found for line in lines if (found := _PLACE.match(line))]
    raised = next((line for line in reversed(lines) if _RAISED.fullmatch(line)), "")
    if not places or not raised:
        return ""
    in_script = [place for place in places if _is_script(PurePath(place[1]))]
    path, number = (in_script or places)[-1].groups()
    where = f"line {number} of {PurePath(path).name}"
    if missing := _MISSING.fullmatch(raised):
        hint = missing[2] or ""  # Python's, such as a module with a similar name
        if image:
            return (
                f"{where} imports {missing[1]!r}, which the image {image} lacks; add its package to the "
                "requirements.txt of `swarmproof new workers`, or name your own module in `files` of [load.kubernetes]"
                f"{hint}"
            )
        return (
            f"{where} imports {missing[1]!r}, which is not installed here; install the package that has it "
            f"for the same Python as swarmproof{hint}"
        )
    is_ours = not any(_involves_locustfile(PurePath(place[1])) for place in places)
    if failure := failure_printed_as(raised, is_ours=is_ours):
        return failure.with_remedy
    if is_ours:
        return (
            f"swarmproof or Locust failed, outside the locustfile: {raised} ({where}); "
            "please report this, with the output of `pip freeze`"
        )
    return f"the locustfile cannot be run{' in the pods' if image else ''}: {raised} ({where})"


def _involves_locustfile(path: PurePath) -> bool:
    """Whether a frame in this file is the user's code, or Locust's import of it."""
    return path.name == "load_locustfile.py" or _is_script(path)


def _is_script(path: PurePath) -> bool:
    is_installed = not {"site-packages", "dist-packages"}.isdisjoint(path.parts)
    return not (is_installed or any(map(path.is_relative_to, _OUR_FOLDERS)))
