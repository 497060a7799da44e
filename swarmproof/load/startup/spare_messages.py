"""What passes between the supervisor and its spare Locust process, before that has a job.

The spare reads one line from standard input, which is a `MainCommand` or null. It answers a command on standard output,
with whatever Locust printed, `ANSWER_MARK` and a line with an `Answer`. After null, any number of lines may follow
with `FORK_MARK` and a `ForkedJob`, which it answers likewise. The rest of its input is the job.
"""

import json
from collections.abc import Callable, Iterable
from typing import Any, Final, NamedTuple

ANSWER_MARK: Final = b"\0answer "
FORK_MARK: Final = b"?"


class MainCommand(NamedTuple):
    """A `locust` command that runs the main job."""

    #: That of its locustfile.
    folder: str
    arguments: list[str]


class ForkedJob(NamedTuple):
    """A job for a copy of the spare, which saves the imports of a new process."""

    variables: dict[str, str]
    #: The paths of its standard input, which it may also write, and of its output.
    stdin: str
    log: str


class Answer(NamedTuple):
    #: The fields of `swarmproof.commands.main_job.MainJob`; None if there is only the `exit_code` of the copy.
    job: dict[str, Any] | None
    exit_code: int


def read_answer(lines: Iterable[bytes], show: Callable[[bytes], object]) -> Answer | None:
    """Pass what Locust has printed to `show`, and return the answer that follows. None if the spare has ended."""
    for line in lines:
        text, mark, rest = line.partition(ANSWER_MARK)
        show(text)
        if mark:
            return Answer(*json.loads(rest))
    return None
