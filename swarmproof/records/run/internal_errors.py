"""An exception in swarmproof's own code, as an observation of the run."""

import os
import traceback
from typing import Final, NamedTuple

from swarmproof.core.machine_errors import machine_failure
from swarmproof.records.run.load_kinds import INTERNAL_ERROR, MACHINE_FAILURE
from swarmproof.records.run.observations import Observation

_MAX_TEXT_CHARS: Final = 500


class InternalError(NamedTuple):
    #: The file name and line number at which it was raised.
    line: str
    text: str
    #: The next step if the machine has refused a file, which is no bug of ours; otherwise "".
    remedy: str = ""

    @classmethod
    def of(cls, error: BaseException, opening: str) -> InternalError:
        line, message = line_of(error), message_of(error)[:_MAX_TEXT_CHARS]
        if failure := machine_failure(error):
            return cls(line, failure.sentence, failure.remedy)
        return cls(line, f"{opening} {type(error).__name__} at {line}: {message}")

    def observation(self) -> Observation:
        kind = MACHINE_FAILURE if self.remedy else INTERNAL_ERROR
        return Observation(kind, self.line, self.text, next_step=self.remedy)


def bug_text(error: BaseException, part: str) -> str:
    """Return the sentence for an unexpected exception in this part of swarmproof. Its message might quote a reply."""
    return f"{part} raised {type(error).__name__} at {line_of(error)}; report it as a bug"


def message_of(error: BaseException) -> str:
    """Return the text of any exception, in a form that can be stored. Its `__str__` may be the script's."""
    try:
        return str(error).encode(errors="backslashreplace").decode()
    except Exception:
        return "(its message cannot be read)"


def line_of(error: BaseException) -> str:
    """Return the file name and line number at the end of the traceback, for the message."""
    if not (steps := list(traceback.walk_tb(error.__traceback__))):
        return ":0"
    frame, number = steps[-1]
    return f"{os.path.basename(frame.f_code.co_filename)}:{number}"
