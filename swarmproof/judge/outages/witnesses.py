"""Whether trouble in several request names together was an outage, or only steps of the script that fail or are slow.

Each name that took part is compared with its own requests at other times.
"""

from collections import Counter
from collections.abc import Iterable
from enum import Enum, auto
from typing import Final

from swarmproof.core.units import US_PER_S
from swarmproof.judge.outages.onsets import HANG_FACTOR
from swarmproof.judge.outages.request_timeline import HANGS_US
from swarmproof.judge.outages.symptoms import Trouble
from swarmproof.records.measurements.histogram import merge
from swarmproof.records.measurements.latency import RESPONSE, LatencyStore

#: So many names that do better at other times prove an outage.
_ENOUGH_NAMES: Final = 3


class Finding(Enum):
    """What requests at other times say about a trouble."""

    OUTAGE = auto()
    UNCLEAR = auto()
    USUAL = auto()


def finding_of(latency: LatencyStore, names: Iterable[str], trouble: Trouble, *, has_failed: bool) -> Finding:
    """Return what those of `names` that failed, or else waited, in a trouble show together."""
    examine = _of_failures if has_failed else _of_waits
    found = Counter(one for name in names if (one := examine(latency, name, trouble)))
    if found[Finding.USUAL] >= found[Finding.OUTAGE] + found[Finding.UNCLEAR]:
        return Finding.USUAL
    return Finding.OUTAGE if found[Finding.OUTAGE] >= _ENOUGH_NAMES else Finding.UNCLEAR


def _of_failures(latency: LatencyStore, name: str, trouble: Trouble) -> Finding | None:
    ok_within, *failed_within, _ = latency.outcomes(name, trouble.first, trouble.last + 1)
    if not any(failed_within):
        return None
    ok, *failed, _ = latency.outcomes(name)
    ok_outside, failed_outside = ok - ok_within, sum(failed) - sum(failed_within)
    if not ok_outside + failed_outside:
        return Finding.UNCLEAR
    return Finding.OUTAGE if ok_outside > failed_outside else Finding.USUAL


def _of_waits(latency: LatencyStore, name: str, trouble: Trouble) -> Finding | None:
    first, stop = trouble.first + 1, trouble.last + 2
    longest_us = latency.histogram(name, RESPONSE, first, stop).max_us
    if longest_us < max(HANGS_US, trouble.took_s * US_PER_S / 2):
        return None
    outside = merge([latency.histogram(name, RESPONSE, None, first), latency.histogram(name, RESPONSE, stop)])
    if not outside.total:
        return Finding.UNCLEAR
    return Finding.OUTAGE if longest_us >= HANG_FACTOR * outside.percentile_us(50) else Finding.USUAL
