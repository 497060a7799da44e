"""Every place that takes a duration accepts the same spellings."""

from collections.abc import Callable

import pytest

from swarmproof.judge.limit_language.limits import parse, read_limit
from swarmproof.load.options.checks import parse_interval_s
from swarmproof.records.periods import parse_duration_s
from swarmproof.records.rates import parse_stages

PLACES: dict[str, Callable[[str], float | None]] = {
    "plan": parse_duration_s,
    "rate": lambda text: parse_stages(f"5 for {text}")[0].duration_s,
    "threshold": lambda text: parse("p99", f"< {text} abort").value,
    "window": lambda text: read_limit(f"p99 over {text}", "< 1s").window_s,
    "keepalive": parse_interval_s,
}


@pytest.mark.parametrize("place", PLACES)
def test_all_spellings_are_accepted(place: str) -> None:
    for text in ("90", "90.s", "+90 s", "1.5m", "1.5min", "1m30s", "1 min 30 s", ".025h", "90_000ms", "9e7us"):
        assert PLACES[place](text) == pytest.approx(90), text


@pytest.mark.parametrize("place", PLACES)
@pytest.mark.parametrize("text", ["1m30", "-5s", "nan", "1e999", "5 5", "1,5s", "1.2.3s", "5mins"])
def test_anything_else_is_refused(place: str, text: str) -> None:
    with pytest.raises(ValueError, match=r"is not a|cannot read"):
        PLACES[place](text)
