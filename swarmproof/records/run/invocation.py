"""The part `invocation` of run.json: how the run was started, so that printed commands and advice fit that way.

The supervisor writes the way, and Locust's master or only process adds what its options and its start form show.
"""

from collections.abc import Mapping, Sequence
from enum import StrEnum

from swarmproof.records.storage.json_record import EMPTY, JsonRecord


class Way(StrEnum):
    """A way of running a test. Each has its own set of options."""

    RUN = "run"
    LOCUST = "locust"
    #: `locust` without `-f` in a checkout. It has Locust's options, although a supervisor runs a plan.
    MAIN_JOB = "main-job"
    PYTHON = "run_plan"
    #: A step of `capacity`, `explore`, `shrink` or `--repeat`, which `swarmproof run` repeats.
    SEARCH = "search"
    ELECTION_TEST = "election-test"

    @property
    def is_locust(self) -> bool:
        """Whether the command is `locust`."""
        return self in (Way.LOCUST, Way.MAIN_JOB)


class FormOption(JsonRecord):
    """An option that the start form of the web UI set to another value than the command line."""

    #: Its spellings, the longest first.
    flags: Sequence[str] = ()
    #: Its new values; for a switch, "true" or "false" says whether to give it.
    values: Sequence[str] = ()
    is_switch: bool = False
    #: The arguments of `locust` that set those values.
    words: Sequence[str] = ()
    #: Whether swarmproof defines it, and not the script.
    is_own: bool = False


class Invocation(JsonRecord):
    """Releases up to 0.5.0 did not record it. Read the way as `RunInfo.way`, which also covers their runs."""

    way: str = ""
    #: The workers that the user starts.
    expected_workers: int = 0
    #: The names in `env=` of `run_plan`. Their values may be secret.
    variables: Sequence[str] = ()
    #: Whether `run_plan` got a dict. The run directory then has it as plan.toml, like the plan of the main job.
    is_plan_stored: bool = False

    #: The flags of swarmproof that the script has defined for itself, such as "--rate".
    taken_flags: Sequence[str] = ()
    #: Those of the options with `is_secret=True`.
    secret_flags: Sequence[str] = ()
    #: If only some user classes were to run, or the start form had a choice: whether each was chosen.
    classes: Mapping[str, bool] = EMPTY
    #: For a file of `locustfiles/`: the commands that start its servers.
    server_commands: Sequence[str] = ()
    #: Whether the test began in the web UI. The users, spawn rate and run time of its form are in `load`.
    is_web: bool = False
    #: The host of the form, if it was changed.
    form_host: str = ""
    form_options: Sequence[FormOption] = ()

    @property
    def chosen_classes(self) -> list[str]:
        """The classes to name on a command line; none if all were chosen."""
        return [] if all(self.classes.values()) else [name for name, is_chosen in self.classes.items() if is_chosen]
