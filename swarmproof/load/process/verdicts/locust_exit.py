"""The exit code that Locust and the locustfile would choose without a verdict. It is one input of the result."""

from typing import Final

from locust import log
from locust.env import Environment

from swarmproof.load.locust_adapter.environment.parts import options_of, runner_of
from swarmproof.load.locust_adapter.statistics import OMITTED
from swarmproof.load.process.verdicts.claims import has_claims
from swarmproof.records.measurements.latency import LatencyStore
from swarmproof.records.measurements.violations import INFORMATIONAL, read_violations
from swarmproof.records.run.load_info import LocustExit
from swarmproof.records.run_directory import RunDirectory

_AFTER_UNHANDLED_EXCEPTION: Final = 2


def locust_exit(environment: Environment) -> LocustExit:
    """Locust's exit code if the process ended now, by the rules of its `main`, and the reason for it."""
    runner, chosen = runner_of(environment), environment.process_exit_code
    if chosen:
        code = int(chosen) if isinstance(chosen, int) else 1  # as `sys.exit` treats a text
        return LocustExit(code=code, reason="the locustfile set this exit code", has_priority=True)
    failed = sum(error.occurrences for error in runner.errors.values())
    # Locust's total includes connection attempts and pushes, so it would contradict the result's.
    code, reason = 0, f"{failed} failure{'' if failed == 1 else 's'} in the statistics"
    if chosen is None and (runner.errors or runner.exceptions):
        code = options_of(environment).exit_code_on_error
        reason = f"{reason if failed else 'a task raised an exception'} (--exit-code-on-error)"
    elif chosen is None and log.unhandled_greenlet_exception:
        code, reason = _AFTER_UNHANDLED_EXCEPTION, "a greenlet or an event listener raised an exception"
    return LocustExit(code=code, reason=reason, has_priority=not has_claims(environment))


def fail_on_wrong_replies(environment: Environment, run: RunDirectory, recorded: LatencyStore) -> None:
    """For a load test: exit with `--exit-code-on-error` after a wrong reply or a failed `assert`.

    Locust does that itself, unless the locustfile has set the exit code to 0 or a reset has dropped the failure.
    """
    chosen, omitted = environment.process_exit_code, OMITTED.get(environment)
    has_reset = environment.reset_stats or (omitted is not None and omitted.has_reset)
    if chosen == 0 or (chosen is None and has_reset):
        is_wrong = any(count for (kind, _), count in read_violations(run)[0].items() if kind not in INFORMATIONAL)
        if is_wrong or any(place.is_check for place in recorded.evidence.raised):
            environment.process_exit_code = options_of(environment).exit_code_on_error
