"""What passes between the supervisor and its spare Locust process, before that has a job.

The spare reads one line from standard input, which is a `MainCommand` or null. It answers a command on standard output,
with whatever Locust printed, `ANSWER_MARK` and a line with an `Answer`. The rest of its input is the job.
"""

from typing import Any, Final, NamedTuple

ANSWER_MARK: Final = b"\0answer "


class MainCommand(NamedTuple):
    """A `locust` command that runs the main job."""

    #: That of its locustfile.
    folder: str
    arguments: list[str]


class Answer(NamedTuple):
    #: The fields of `swarmproof.commands.main_job.MainJob`; None if the command is to end with `exit_code`.
    job: dict[str, Any] | None
    exit_code: int
