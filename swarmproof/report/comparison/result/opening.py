"""The lines with which every output of a comparison or a trend begins, and the choice of the changes that they name."""

import math
from collections.abc import Iterator, Sequence
from dataclasses import asdict, dataclass, replace
from enum import StrEnum
from typing import Any, Final

from swarmproof.core.listing import and_more
from swarmproof.core.units import US_PER_S
from swarmproof.judge.outages.slowdowns.norms import MIN_RISE_S, SLOWDOWN_FACTOR
from swarmproof.report.changes.detection import FACTOR, NOTICEABLE_US, WAIT_US
from swarmproof.report.comparison.estimates import HIGHER, LOWER, TOO_FEW, WITHIN
from swarmproof.report.numbers import count, duration, rate, some
from swarmproof.report.topics.metrics import shown

#: The lines of one kind. The tables have the others.
MOST_LINES: Final = 3
#: The name of the figures of all requests together.
ALL_REQUESTS: Final = "all requests"
ONE_RESPONSE: Final = "one response cannot be told from noise"
#: A headline has so many parts, the worst ones.
_MOST_BRIEFS: Final = 3
#: The median stands for a request, unless a higher percentile has changed by so many times its factor.
_TAIL_FACTOR: Final = 2


class Tone(StrEnum):
    """How bad a line is, the worst first. The values are the colours of a page."""

    BAD = "invalid"
    DOUBTFUL = "unknown"
    GOOD = "valid"
    NEUTRAL = "none"


class Unit(StrEnum):
    MICROSECONDS = "us"
    PER_SECOND = "/s"
    NONE = ""

    def show(self, value: float) -> str:
        if self is Unit.NONE:
            return shown(value, is_time=False)
        return duration(value) if self is Unit.MICROSECONDS else f"{rate(value)}/s"


@dataclass(frozen=True, slots=True)
class Line:
    """One finding. `brief` is its part of the headline, if it has one."""

    label: str
    text: str
    tone: Tone = Tone.NEUTRAL
    brief: str = ""
    #: What a file for CI has in place of a `text` that may quote a reply.
    published: str = ""
    #: Whether it says that no time has changed.
    is_sameness: bool = False


@dataclass(frozen=True, slots=True)
class Shift:
    """A positive figure before and after. `says` is a word of `estimates`, and `noise` gives it for a sentence."""

    name: str
    figure: str
    unit: Unit
    a: float
    b: float
    says: str
    noise: str
    #: The ratio within the same periods, on which `says` then rests.
    paired: float | None = None
    #: In a trend, the runs that `a` and `b` are from.
    runs: tuple[str, str] | None = None
    #: In a trend, whether `b` is far above all earlier runs.
    is_peak: bool = False

    @property
    def ratio(self) -> float:
        return self.b / self.a

    @property
    def factor(self) -> float:
        """The size of the change in either direction, from 1 up."""
        return math.exp(abs(math.log(self.paired or self.ratio)))

    @property
    def is_suspect(self) -> bool:
        """Whether a time has risen too far to be passed over, although that may be noise."""
        rise_us = self.b - self.a
        if self.figure == "p50":
            return self.is_peak or self.ratio >= (FACTOR if rise_us >= NOTICEABLE_US else SLOWDOWN_FACTOR)
        return self.ratio >= SLOWDOWN_FACTOR and rise_us >= (WAIT_US if self.figure == "max" else MIN_RISE_S * US_PER_S)

    def is_clear(self, least: float) -> bool:
        """Whether it exceeds the noise, and the larger figure exceeds the smaller by this share."""
        return self.says in (HIGHER, LOWER) and self.factor >= 1 + least

    @property
    def text(self) -> str:
        before, after = self.unit.show(self.a), self.unit.show(self.b)
        if self.runs:
            before, after = f"{before} ({self.runs[0]})", f"{after} ({self.runs[1]})"
        return f"{self.name}: {self.figure} went from {before} to {after}, {times(self.ratio)}; {self.noise}"

    def to_json(self) -> dict[str, Any]:
        values = {key: value for key, value in asdict(self).items() if key not in ("noise", "is_peak")}
        return values | {"ratio": round(self.ratio, 4)}


def times(ratio: float | None) -> str:
    return "–" if ratio is None else f"{ratio:.2f} x"


@dataclass(frozen=True, slots=True)
class Times:
    """What became of the response times of the names that both sides have."""

    #: The figure that stands for each name. Those that are clearly slower come first, and then the suspect ones.
    shifts: Sequence[Shift]
    #: A smaller change is not named, however clear it is.
    least: float
    #: How many names could be told from the noise, and how many not.
    judged: int
    unjudged: int
    #: What it takes to judge a name.
    rule: str
    #: Whether so little was judged that the lack of a change says nothing.
    is_blind: bool
    #: A time may have clearly changed by less than this share without being named; 0 if none has.
    unnamed_below: float

    @classmethod
    def of(cls, by_name: Sequence[Sequence[Shift]], total: Sequence[Shift], least: float, rule: str) -> Times:
        """Each name has its figures, the median first. The `total` counts if no name has clearly changed."""
        shifts = [_telling(figures, least) for figures in by_name if figures]
        judged = sum(any(one.says != TOO_FEW for one in figures) for figures in by_name)
        if not any(one.is_clear(least) for one in shifts):
            shifts += [one for one in total if one.is_clear(least)][:1]
        shifts.sort(key=lambda one: _rank(one, least), reverse=True)
        is_small = any(one.is_clear(0) for figures in by_name for one in figures)
        return cls(shifts, least, judged, len(by_name) - judged, rule, not judged, least * is_small)

    def clear(self, says: str) -> list[Shift]:
        return [one for one in self.shifts if one.says == says and one.is_clear(self.least)]

    def lines(self) -> Iterator[Line]:
        """Yield the clear changes and the doubtful ones; nothing if there are none."""
        slower, faster = self.clear(HIGHER), self.clear(LOWER)
        unclear = [one for one in self.shifts if not one.is_clear(self.least)]
        suspects = [one for one in unclear if one.is_suspect]
        yield from _of_shifts("slower", slower, Tone.BAD, f"{_subject(slower)} slower")
        if suspects:
            yield from _of_shifts("unclear", suspects, Tone.DOUBTFUL, f"{_subject(suspects)} possibly slower")
        elif self.is_blind and not (slower and self.judged):
            largest = [one for one in unclear if one.says == TOO_FEW and round(one.ratio, 2) != 1]
            yield from (Line("unclear", one.text, Tone.DOUBTFUL) for one in largest[:MOST_LINES])
        yield from _of_shifts("faster", faster, Tone.GOOD, f"{_subject(faster)} faster")
        if self.is_blind or any(one.says == TOO_FEW and one.figure != "max" for one in suspects):
            which = f" for {count(self.unjudged)} of {some(self.judged + self.unjudged, 'request')}"
            which *= bool(self.judged and self.unjudged)
            brief = "cannot tell whether the times changed" * (not (slower or suspects))
            yield Line("unclear", f"cannot tell{which}: {self.rule}", Tone.DOUBTFUL, brief)

    def unchanged(self, subject: str) -> str:
        """Return the claim for times without any `lines`."""
        if self.unnamed_below:
            return f"{subject} clearly changed by {100 * self.unnamed_below:g}% or more"
        return f"{subject} changed by more than the noise"

    def sameness(self, subject: str) -> Line:
        """Return the line for times without any `lines`."""
        rare = f"; {count(self.unjudged)} too rare to tell" * bool(self.unjudged)
        text = f"{self.unchanged(subject)} ({some(self.judged, 'request')} compared{rare})"
        return Line("same", text, Tone.GOOD, is_sameness=True)


def _rank(shift: Shift, least: float) -> tuple[bool, bool, bool, float]:
    is_clear = shift.is_clear(least)
    return is_clear and shift.says == HIGHER, shift.is_suspect, is_clear, shift.factor


def _telling(figures: Sequence[Shift], least: float) -> Shift:
    def weight(shift: Shift) -> tuple[bool, bool, bool, float]:
        is_slower, is_suspect, is_clear, factor = _rank(shift, least)
        is_notable = is_suspect or is_clear
        weighted = factor * _TAIL_FACTOR if shift is figures[0] else factor * is_notable
        return is_slower, is_suspect and not is_slower, is_clear, weighted

    return max(figures, key=weight)


def _subject(shifts: Sequence[Shift]) -> str:
    return ALL_REQUESTS if [one.name for one in shifts] == [ALL_REQUESTS] else some(len(shifts), "request")


def _of_shifts(label: str, shifts: Sequence[Shift], tone: Tone, brief: str) -> list[Line]:
    return first_lines([Line(label, one.text, tone, brief) for one in shifts])


def first_lines(lines: Sequence[Line]) -> list[Line]:
    """Return the first of these lines of one kind, and one that counts the others."""
    more = and_more(len(lines) - MOST_LINES, number=count)
    return [*lines[:MOST_LINES], *([Line(lines[0].label, more, lines[0].tone)] if more else [])]


def noise_words(says: str, noise: str) -> str:
    """Return such as "beyond the noise within the runs"."""
    return "cannot tell" if says == TOO_FEW else f"{'not ' * (says == WITHIN)}beyond {noise}"


@dataclass(frozen=True, slots=True)
class Opening:
    """What changed, in the order of the outputs."""

    headline: str
    tone: Tone
    lines: Sequence[Line]
    #: The times, and the other figures that have clearly changed.
    shifts: Sequence[Shift]

    @classmethod
    def of(cls, found: Times, figures: Sequence[tuple[Shift, Line]], others: Sequence[Line]) -> Opening:
        """`figures` are the clear changes that are no response times."""
        lines, rest = list(found.lines()), [*first_lines([line for _, line in figures]), *others]
        if lines:
            lines += rest
        elif any(line.brief for line in rest):  # what did change comes first
            lines = [*rest, replace(found.sameness("no response time"), tone=Tone.NEUTRAL)]
        else:
            lines = [found.sameness("nothing"), *rest]
        worst_first = sorted((line for line in lines if line.brief), key=lambda line: list(Tone).index(line.tone))
        headline = ", ".join([*dict.fromkeys(line.brief for line in worst_first)][:_MOST_BRIEFS])
        tone = worst_first[0].tone if worst_first else Tone.GOOD
        return cls(
            headline or found.unchanged("nothing"), tone, lines, [*found.shifts, *(shift for shift, _ in figures)]
        )

    def places(self) -> dict[str, int]:
        """Return the rank of each name that has a shift, from 0 for the worst."""
        return {name: place for place, name in enumerate(dict.fromkeys(shift.name for shift in self.shifts))}

    def to_json(self) -> dict[str, Any]:
        return {
            "headline": self.headline,
            "lines": [{"label": line.label, "text": line.text} for line in self.lines],
            "figures": [shift.to_json() for shift in self.shifts],
        }
