"""Part of the liveness check: were the writes of each ledger acknowledged again after the faults?

A client such as psycopg reports no requests to Locust, so other requests can recover while its writes do not.
"""

from collections.abc import Sequence
from pkgutil import resolve_name
from typing import Any

import numpy as np

from swarmproof.judge.case import NS_PER_S, Case
from swarmproof.judge.checks.write_liveness import FAIR_CHANCE_NS
from swarmproof.judge.run_events import Ints
from swarmproof.outages.impact import MISSING_REQUESTS, ON_START_REQUESTS, RELAPSE_S, Impact
from swarmproof.records.ledgers import LEDGER
from swarmproof.records.workloads import installed


def unrecovered_ledgers(case: Case, impacts: Sequence[Impact]) -> list[str]:
    """The names of those whose writes succeeded once, and failed, hung or ceased after a fault."""
    ledgers = _ledgers(case).items()
    return [name for name, ledger in ledgers if _is_unrecovered(case, impacts, *ledger.writes.times())]


def _ledgers(case: Case) -> Any:
    events = case.events
    if LEDGER in events.others:
        return resolve_name(str(installed()[LEDGER].pack))(events.others[LEDGER])
    return events.packed if events.packed_workload == LEDGER else {}


def _is_unrecovered(case: Case, impacts: Sequence[Impact], sent: Ints, acknowledged: Ints, failed: Ints) -> bool:
    """`sent` and `acknowledged` are the times of the acknowledged writes, `failed` the end of each other one."""
    first_ns, last_fault = impacts[0].fault.requested_ns, impacts[-1].fault
    effect_ns = last_fault.effect_ns or last_fault.requested_ns
    healed_ns = max(impacts[-1].healed_s * NS_PER_S, effect_ns)
    if not len(sent) or (last_ns := int(acknowledged.max())) >= healed_ns:
        return False
    end_ns = case.load.get("end_ns")
    end_ns = end_ns if isinstance(end_ns, int) else int(case.events.activity.call.max())
    is_long_ago = end_ns - last_ns > RELAPSE_S * NS_PER_S
    if np.any(failed > max(last_ns, first_ns)):
        return bool(is_long_ago or sent.max() < effect_ns or end_ns - healed_ns >= FAIR_CHANCE_NS)
    # No write is recorded if the script fails before its block, for example when it connects.
    users = case.load.get("users")
    is_routine = isinstance(users, int) and len(sent) > ON_START_REQUESTS * users
    expected = len(sent) * (end_ns - last_ns) / max(last_ns - int(sent.min()), NS_PER_S)
    return is_routine and is_long_ago and last_ns >= first_ns - NS_PER_S and expected >= MISSING_REQUESTS
