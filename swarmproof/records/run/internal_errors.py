"""An exception in swarmproof's own code, as an observation of the run."""

import os
import traceback
from typing import Final, NamedTuple

from swarmproof.core.machine_errors import machine_failure, remedy_in
from swarmproof.records.run.load_kinds import INTERNAL_ERROR, MACHINE_FAILURE
from swarmproof.records.run.observations import Observation

_MAX_TEXT_CHARS: Final = 500


class InternalError(NamedTuple):
    #: The file name and line number at which it was raised.
    line: str
    text: str

    @classmethod
    def of(cls, error: BaseException, opening: str) -> InternalError:
        line, message = line_of(error), message_of(error)[:_MAX_TEXT_CHARS]
        text = f"{opening} {type(error).__name__} at {line}: {message}"
        return cls(line, machine_failure(error) or text)

    def observation(self) -> Observation:
        """A file that the machine refuses is no bug of ours."""
        remedy = remedy_in(self.text)
        return Observation(MACHINE_FAILURE if remedy else INTERNAL_ERROR, self.line, self.text, next_step=remedy)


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
