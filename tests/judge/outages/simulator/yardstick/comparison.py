"""The table of the product's verdicts beside the small model's."""

from collections import Counter, defaultdict
from collections.abc import Iterator

from tests.judge.outages.simulator.play import Run
from tests.judge.outages.simulator.truth import Health
from tests.judge.outages.simulator.yardstick.judging import by_small_model

PRODUCT, MODEL = "swarmproof", "small model"
_COLUMNS = {
    Health.HEALTHY: "healthy",
    Health.LATE: "recovered late",
    Health.BROKEN: "stayed harmed",
    Health.UNCLEAR: "unclear",
}
_VERDICTS = ("valid", "invalid", "unknown")


class Comparison:
    def __init__(self) -> None:
        #: By the scenarios' title and the judge, the runs of each health and verdict.
        self.counts: dict[tuple[str, str], Counter[tuple[Health, str]]] = defaultdict(Counter)

    def add(self, title: str, run: Run) -> None:
        self.counts[title, PRODUCT][run.truth.health, run.result.verdict] += 1
        self.counts[title, MODEL][by_small_model(run)] += 1

    def lines(self) -> Iterator[str]:
        """Each cell has the numbers of VALID, INVALID and UNKNOWN runs."""
        rows = dict(self.counts)
        if len({title for title, _ in rows}) > 1:
            for judge in PRODUCT, MODEL:
                rows["all", judge] = sum((row for key, row in self.counts.items() if key[1] == judge), Counter())
        yield f"| scenarios | judge | {' | '.join(_COLUMNS.values())} |"
        yield "|---" * (2 + len(_COLUMNS)) + "|"
        for (title, judge), row in rows.items():
            cells = (" / ".join(str(row[health, verdict]) for verdict in _VERDICTS) for health in _COLUMNS)
            yield f"| {title} | {judge} | {' | '.join(cells)} |"
