"""A limit on `*` in a run that has put the names beyond `--max-names` in one row."""

from collections.abc import Callable, Mapping
from dataclasses import replace

from swarmproof.core.message import Message
from swarmproof.judge.limit_language.limits import Limit, Result
from swarmproof.judge.limit_language.statistics import MAX, MIN
from swarmproof.records.measurements.request_names import ADVICE, is_folded


def why_folded_names_may_miss(limits: Mapping[str, Limit], result_of: Callable[[Limit], Result]) -> Message | None:
    """Return why the limit is unknown although each row keeps it; None if each name in them must keep it too."""
    for name, limit in limits.items():
        if is_folded(name) and not _holds_for_any_part(limit, result_of):
            return Message(f"{name} combines the names beyond the limit", ADVICE)
    return None


def _holds_for_any_part(limit: Limit, result_of: Callable[[Limit], Result]) -> bool:
    """Whether a limit that a row of many names keeps must also hold for each of them."""
    if limit.is_of_distribution:
        extreme = MAX if limit.is_upper else MIN
        return limit.statistic.is_ordered and bool(result_of(replace(limit, metric=extreme.name)).holds)
    return limit.is_upper and (not limit.statistic.is_ratio or not result_of(limit).measured)
