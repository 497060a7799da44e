"""What the scrapes of one series leave open about a limit on a Prometheus query."""

import math
from collections import Counter
from typing import Final

from swarmproof.core.message import Message
from swarmproof.judge.checks.performance.doubts.readings import OfAnswer, OfSeries
from swarmproof.judge.verdict import plural
from swarmproof.records.prometheus import MIN_SCRAPES, PROMETHEUS_JSON, is_hint

#: Single scrapes fail in healthy systems too. A larger share, or two in a row, could hide what the limit is about.
MAX_MISSED_SHARE: Final = 0.1
#: `rate` needs this many scrapes in its range.
_RATE_SCRAPES: Final = 2


def why_answer_is_missing(reading: OfAnswer) -> Message | None:
    """A limit on a phase that the run does not have is missed, whatever series there are."""
    if (answer := reading.answer) is None:
        return Message(f"{PROMETHEUS_JSON} has no answer to the query", "repeat the run")
    if answer.problem:
        return Message(answer.problem, answer.next_step)
    return Message("the query returned no series") if reading.period.stretches and not answer.series else None


def why_answer_is_partial(reading: OfSeries) -> Message | None:
    """A sum or an average of some of the series can lie on either side of the limit."""
    if warning := next((one for one in reading.answer.warnings if not is_hint(one)), None):
        return Message(f"Prometheus warned: {warning}", "data may be missing; remove the cause and repeat the run")
    return None


def why_series_were_omitted(reading: OfSeries) -> Message | None:
    kept, omitted = len(reading.answer.series), reading.answer.omitted
    if not omitted:
        return None
    return Message(f"only {kept} of its {kept + omitted} series were stored", "aggregate them, as with max()")


def why_reach_is_unknown(reading: OfSeries) -> Message | None:
    if not (part := reading.reach.unknown_by):
        return None
    return Message(
        f"with {part} in the query, its values may describe another time",
        "use no @, and write each range and offset as a plain duration",
    )


def why_range_is_too_long(reading: OfSeries) -> Message | None:
    """A stretch without a whole range is unobserved, which matters only if the others keep the limit."""
    period, reach, interval_s = reading.period, reading.reach, reading.series.interval_s
    reach_s, needed_s = reach.back_s + reach.ahead_s, MIN_SCRAPES * interval_s
    if not reach_s or reading.is_missed_by_one:
        return None
    parts = [period._replace(stretches=[stretch]) for stretch in period.stretches]
    if reading.scrapes < MIN_SCRAPES and period.inner(reach).length_s < needed_s:
        length_s = max(part.length_s for part in parts)
    elif not reading.misses and (
        short := [part for part in parts if interval_s < part.length_s < reach_s + interval_s]
    ):
        length_s = min(part.length_s for part in short)
    else:
        return None
    step, room_s = f"make that period at least {math.ceil(reach_s + needed_s) + 1} s long", length_s - needed_s - 1
    if room_s >= _RATE_SCRAPES * interval_s:
        step = f"shorten the query's range, with any offset, to at most {math.floor(room_s)} s, or {step}"
    else:
        step += ", or scrape more often and shorten the query's range"
    return Message(
        f"each value of the query covers {reach_s:.0f} s, so too few lie within a period of {length_s:.0f} s", step
    )


def why_scrapes_are_missing(reading: OfSeries) -> Message | None:
    if reading.is_missed_by_one:
        return None
    period, series = reading.period, reading.series
    by_target: Counter[str] = Counter()
    for gap in dict.fromkeys(series.gaps):  # each metric of a target has the same
        missed = sum(gap.missed_between(*period.bounds(stretch)) for stretch in period.stretches)
        by_target[gap.target] += missed
        if missed > 1 or by_target[gap.target] * series.interval_s > MAX_MISSED_SHARE * period.length_s:
            return Message(
                f"Prometheus has no scrape of {gap.target} from {max(gap.from_s, 0):.0f} s to {gap.to_s:.0f} s",
                "see why in its list of targets; if that was intended, limit another phase or leave out that target",
            )
    return None


def why_period_is_too_short(reading: OfSeries) -> Message | None:
    length_s, interval_s = reading.period.length_s, reading.series.interval_s
    if reading.is_missed_by_one or length_s >= (MIN_SCRAPES - 1) * interval_s:
        return None
    return Message(
        f"its {length_s:.0f} s are too short for {MIN_SCRAPES} scrapes, which are {interval_s:.3g} s apart",
        "make that period longer, or scrape more often",
    )


def why_window_is_too_short(reading: OfSeries) -> Message | None:
    window_s, interval_s = reading.limit.window_s, reading.series.interval_s
    if reading.is_missed_by_one or not window_s or window_s >= round(interval_s):
        return None
    return Message(f"the scrapes are {interval_s:.3g} s apart", "make the window at least that long")


def why_numbers_are_few(reading: OfSeries) -> Message | None:
    """A series with few numbers is no doubt while it keeps the limit: it may be new, or that of an idle route."""
    scrapes = reading.scrapes if reading.misses else reading.most_scrapes
    if reading.is_missed_by_one or scrapes >= MIN_SCRAPES:
        return None
    return Message(
        f"{plural(scrapes, 'scrape')} gave a number, but a limit needs {MIN_SCRAPES}",
        "run for longer, scrape more often, or check that the query does not give NaN",
    )


def why_edges_may_miss(reading: OfSeries) -> Message | None:
    limit, figure = reading.limit, reading.figure_with_edges
    if figure is None or limit.holds(figure):
        return None
    place = reading.answer.name_of(reading.series)
    return Message(
        f"it is {limit.in_unit(figure)}{place and f' at {place}'} with the values that reach beyond its period",
        "see them below the report's timeline; if they do not matter, limit a later stage",
    )
