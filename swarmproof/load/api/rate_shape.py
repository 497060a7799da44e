"""A Locust LoadTestShape whose stages are rates: open load that is written into a locustfile instead of `--rate`.

    class Rush(RateShape):
        stages = "0..5000 in 30s, 5000 for 1m, 5000..0 in 10s"
        users = 20

Locust picks the class up as it does every shape: headless, with workers, and from the web UI. Stages are those of
`--rate` (`records.rates`). The run ends with its last stage; one without a duration goes on until `--run-time` or a
stop. Users are connections, as ever: `users` of them, or `-u`.
"""

import logging
from typing import Any, ClassVar, Final

from locust import LoadTestShape
from locust.env import Environment

from swarmproof.load.control.environment_state import SCHEDULER
from swarmproof.load.options.own import own_name
from swarmproof.load.process import attachment  # noqa: F401  (records the lateness and the drops of stock users)
from swarmproof.load.scheduling import scheduler  # noqa: F401  (offers --rate, and runs it)
from swarmproof.load.scheduling.timing.arrivals import CONSTANT, KINDS
from swarmproof.load.startup.script_output import warn_on_console
from swarmproof.records.rates import Stages, parse_stages, show_stages, unit_warnings

logger = logging.getLogger(__name__)

# The harness could not do its work: as for every other mistake of whoever wrote the load.
EXIT_MISTAKE: Final = 3

# The rate after the last stage: whatever was due until then has been, and nothing more is.
_THEN_NOTHING: Final = " then 0"


class RateShape(LoadTestShape):
    """An abstract load shape that sets the rate over time, like `--rate` on the command line.

        class Rush(RateShape):
            stages = "0..5000 in 30s, 5000 for 1m, 5000..0 in 10s"
            users = 20

    Rates are per second for all users together, and count requests or tasks as `--rate` does. The run ends after the
    last stage or at `--run-time`. Invalid `stages` or `arrivals` end it with exit code 3.
    """

    abstract = True
    #: -u, -r and -t apply unless the class sets their values.
    use_common_options = True
    #: Internal: the scheduler applies -t, which Locust ignores during a shape.
    ends_at_run_time = True

    #: The stages, in the syntax of --rate: "1000 for 10s then 2000 for 10s".
    stages: ClassVar[str] = ""
    #: "constant" or "poisson"; "" uses --arrivals.
    arrivals: ClassVar[str] = ""
    #: The number of users; 0 uses -u.
    users: ClassVar[int] = 0
    #: Users started per second; 0 uses -r, or else starts all at once.
    spawn_rate: ClassVar[float] = 0.0

    def __init__(self) -> None:
        super().__init__()  # type: ignore[no-untyped-call]
        self._heard: Any = None
        #: Internal: whether the last stage has a duration.
        self.ends_with_rate = False
        self._before: dict[str, Any] = {}
        self._mistake = ""

    def reset_time(self) -> None:
        """Apply the stages to a new test. Locust calls this before it starts any user."""
        super().reset_time()  # type: ignore[no-untyped-call]
        self._take_over(self._environment)

    def tick(self) -> tuple[int, float] | None:
        """Return (users, spawn rate) to Locust, or None when the last stage or `--run-time` is over."""
        if self._mistake:
            logger.error("%s", self._mistake)
            self._environment.process_exit_code = EXIT_MISTAKE
            self._give_back()
            return None
        options = self._environment.parsed_options
        if SCHEDULER.require(self._environment).is_done:
            return None
        users = self.users or getattr(options, "num_users", None) or 1
        return users, float(self.spawn_rate or getattr(options, "spawn_rate", None) or users)

    @property
    def _environment(self) -> Environment:
        assert self.runner is not None, "Locust attaches the runner before it asks"
        return self.runner.environment

    def _take_over(self, environment: Environment) -> None:
        """Put the stages where `--rate` is read, here and (as options travel with the users) in the workers."""
        options = environment.parsed_options
        if self._before:
            return
        self._mistake = ""
        try:
            stages = parse_stages(self.stages)
            if self.arrivals and self.arrivals not in KINDS:
                raise ValueError(f"arrivals must be one of {', '.join(KINDS)}, not {self.arrivals!r}")
        except ValueError as mistake:
            self._mistake = f"the shape {type(self).__name__} is invalid: {mistake}"
            return
        for warning in unit_warnings(self.stages):
            warn_on_console(logger, f"the shape {type(self).__name__}: {warning}")
        rate, arrivals = own_name(options, "rate"), own_name(options, "arrivals")
        given = getattr(options, rate, "")
        if given:
            logger.warning("the shape %s sets the rate; --rate %s is not used", type(self).__name__, given)
        self._before = {rate: given, arrivals: getattr(options, arrivals, CONSTANT)}
        self.ends_with_rate = length_ns(stages) is not None
        ends = self.ends_with_rate and stages[-1].last_per_s > 0
        setattr(options, rate, show_stages(stages) + (_THEN_NOTHING if ends else ""))
        setattr(options, arrivals, self.arrivals or self._before[arrivals])
        if self._heard is not environment:  # not taken away again: Locust walks through the list as it calls them
            self._heard = environment
            environment.events.test_stop.add_listener(self._give_back)

    def _give_back(self, **_: Any) -> None:
        """The next run may have another shape, or none."""
        if self._before:
            vars(self._environment.parsed_options).update(self._before)
            self._before = {}


def length_ns(stages: Stages) -> int | None:
    """How long all stages take together; None when the last one goes on."""
    durations_s = [stage.duration_s for stage in stages]
    if durations_s[-1] is None:
        return None
    return round(sum(duration_s or 0.0 for duration_s in durations_s) * 1e9)
