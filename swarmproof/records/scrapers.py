"""Who scrapes the metrics port, and for how long it is worth keeping the port open at the end of a run."""

import json
import time
from collections.abc import Callable, Mapping
from dataclasses import asdict, dataclass, field
from pathlib import Path
from typing import Any, Final

from swarmproof.records.run_directory import RunDirectory, write_atomically

#: A scraper is taken to be gone when it is this late, after missing one turn.
_LATE_S: Final = 1.0
_MAX_SCRAPERS: Final = 32
#: Prometheus and its agents send it, so that their first scrape shows that more will follow.
_REGULAR_HEADER: Final = "HTTP_X_PROMETHEUS_SCRAPE_TIMEOUT_SECONDS"
_POLL_S: Final = 0.02


@dataclass
class Scraper:
    """One program that asks for the metrics. Times are those of the machine's monotonic clock."""

    #: Its header `Host`.
    host: str
    last_s: float
    #: None after its first scrape.
    interval_s: float | None
    #: When it is no longer expected.
    gone_s: float
    has_result: bool


@dataclass
class Scrapers:
    """The scrapers of one port, by address and user agent. `wait_s` is the value of `--metrics-wait`."""

    wait_s: float
    known: dict[str, Scraper] = field(default_factory=dict)

    def note(self, request: Mapping[str, Any], *, has_result: bool) -> None:
        """Record an answered WSGI request. `has_result`: the answer had the final counts and the result."""
        now_s, name = time.monotonic(), f"{request.get('REMOTE_ADDR')} {request.get('HTTP_USER_AGENT')}"
        earlier = self.known.get(name)
        interval_s = now_s - earlier.last_s if earlier else None
        is_regular = earlier is not None or _REGULAR_HEADER in request
        gone_s = now_s + self._patience_s(interval_s) if is_regular else now_s
        if earlier or len(self.known) < _MAX_SCRAPERS:
            self.known[name] = Scraper(request.get("HTTP_HOST", ""), now_s, interval_s, gone_s, has_result)

    def _patience_s(self, interval_s: float | None) -> float:
        return self.wait_s if interval_s is None else 2 * interval_s + _LATE_S

    def awaited(self) -> list[Scraper]:
        """Return those that lack the result, and are expected to come again."""
        now_s = time.monotonic()
        return [one for one in list(self.known.values()) if not one.has_result and now_s < one.gone_s]

    def excuse(self, scrapers: list[Scraper]) -> None:
        """Expect these anew, after a time in which the port could not answer."""
        for one in scrapers:
            one.gone_s = time.monotonic() + self._patience_s(one.interval_s)

    def wait(
        self, say: Callable[[str], None], warn: Callable[[str], None], is_skipped: Callable[[], bool] = bool
    ) -> None:
        """Return when every scraper has the result or is gone, but after `wait_s` at the latest."""
        end_s, awaited = time.monotonic() + self.wait_s, self.awaited()
        if not self.wait_s or not awaited:
            return

        def is_due_in_time() -> bool:
            return any(one.last_s + (one.interval_s or 0.0) < end_s for one in self.awaited())

        names = [name for name, one in list(self.known.items()) if one in awaited]
        if is_due_in_time():
            say(f"waiting up to {self.wait_s:g} s for the last scrape of the metrics; press Ctrl-C to skip it")
        while is_due_in_time() and time.monotonic() < end_s:
            if is_skipped():
                return
            time.sleep(_POLL_S)
        if not all(self.known[name].has_result for name in names):
            warn("a scraper did not fetch the final metrics; if it is still running, raise --metrics-wait")


@dataclass
class Handover:
    """What a supervised Locust leaves behind, so that the supervisor can go on serving its port."""

    host: str
    port: int
    #: The directory of the last test.
    run: str
    #: The final series, without those of `outcome_families`.
    text: str
    scrapers: Scrapers
    #: When the port closed.
    at_s: float = field(default_factory=time.monotonic)

    def write(self, home: RunDirectory) -> None:
        """Raises OSError."""
        write_atomically(_file(home), json.dumps(asdict(self)))

    @classmethod
    def take(cls, home: RunDirectory) -> Handover | None:
        """Read and remove it. There is none unless a scraper is awaited."""
        try:
            values = json.loads(_file(home).read_bytes())
            _file(home).unlink()
        except OSError, ValueError:
            return None
        known = {name: Scraper(**one) for name, one in values["scrapers"]["known"].items()}
        return cls(**values | {"scrapers": Scrapers(values["scrapers"]["wait_s"], known)})


def _file(home: RunDirectory) -> Path:
    return home.nodes_dir / ".metrics.json"
