"""Decides whether a test under plain `locust` gets a verdict, and whether it gets a run directory.

the test has                                             records  verdict
a ledger, an invariant, a store's users, or a threshold  yes      yes
users that check every reply; --junit-xml, --tolerate    yes      yes; a nonzero exit code of Locust's is kept
stages with a spike; records and a mark                  yes      the same
another option of the extension, or its import           yes      no
a rate of tasks, --iterations, or a Load                 yes      no
a setup with a clean-up, which awaits the workers' end   yes      no
none of these: a plain load test                         no       no

A plain load test stays unrecorded, so that replacing Locust's `FastHttpUser` with ours creates no files.
"""

from typing import TYPE_CHECKING

from swarmproof.load.final_reading import declared_reads
from swarmproof.load.options.option import Output
from swarmproof.load.options.own import own_option
from swarmproof.load.options.profiles import profile_of
from swarmproof.load.options.table import OPTIONS
from swarmproof.load.setups.registry import SETUPS
from swarmproof.records.derived.spikes import plans_spike
from swarmproof.records.measurements.latency import LatencyStore

if TYPE_CHECKING:
    from locust.env import Environment

records_every_test = False


def record_every_test() -> None:
    """Give plain load tests a run directory too."""
    global records_every_test
    records_every_test = True


def has_claims(environment: Environment) -> bool:
    """Whether the test checks stored data or has thresholds."""
    return bool(declared_reads(environment.user_classes) or own_option(environment.parsed_options, "threshold"))


def needs_verdict(environment: Environment, recorded: LatencyStore | None = None) -> bool:
    """Whether the test is more than a load test. After it, `recorded` shows whether there were replies to check."""
    checks_replies = any(getattr(user, "_checks_replies", False) for user in environment.user_classes)
    if recorded is not None and (one_way := recorded.evidence.one_way):
        checks_replies &= not all(
            name in one_way or recorded.evidence.is_connection_attempt(name) for name in recorded.operations()
        )
    has_option = _asks_for(Output.VERDICT, environment)
    run_time_s = getattr(environment.parsed_options, "run_time", None)
    return has_claims(environment) or checks_replies or has_option or plans_spike(profile_of(environment), run_time_s)


def needs_records(environment: Environment) -> bool:
    """Whether the test gets a run directory."""
    return records_every_test or asks_for_records(environment)


def asks_for_records(environment: Environment) -> bool:
    """Whether its options or checks need a run directory, whatever has been imported."""
    has_option = _asks_for(Output.RECORDS, environment)
    return has_option or SETUPS.has_clean_up or needs_verdict(environment) or profile_of(environment).schedules_tasks


def _asks_for(output: Output, environment: Environment) -> bool:
    """Whether an option that needs this output was given."""
    rows = (option for option in OPTIONS.values() if option.asks_for is output)
    return any((own_option(environment.parsed_options, row.name) or row.default) != row.default for row in rows)
