"""The redirect that each greenlet is following. HTTP clients come here only after a redirect."""

import re
from time import monotonic_ns
from typing import Any, Final, NamedTuple

from swarmproof.core.redaction import redact
from swarmproof.core.redaction.urls import without_tokens
from swarmproof.core.units import NS_PER_S
from swarmproof.load.tracking.internal_errors import bookkeeping
from swarmproof.load.tracking.recorder import recorder
from swarmproof.records.measurements.evidence import TEXT_KEPT
from swarmproof.records.service.redirect_counts import BadStep, StepEnd
from swarmproof.records.service.routes import without_ids

#: A shorter wait is no hang, even if the end of the load cuts it off.
_HANGS_NS: Final = NS_PER_S
_AROUND_PATH: Final = re.compile(r"^\w+://[^/?#]*|[?#;].*", re.DOTALL)


class RedirectStep(NamedTuple):
    """A request that a redirect has asked for."""

    method: str
    url: str
    began_ns: int
    #: With requests, the responses before it.
    history: tuple[Any, ...] = ()

    @property
    def line(self) -> str:
        """Its method and path. The server has chosen the URL, so any parameter may be a credential."""
        return f"{self.method} {without_tokens(_AROUND_PATH.sub('', redact(self.url))) or '/'}"[:TEXT_KEPT]

    def end(self, status: int | None) -> StepEnd | None:
        """Return what went wrong, if anything. `status` is 0 after an error, and None if the wait was cut off."""
        if status is not None and not 0 < status < 400:
            return StepEnd.FAILED
        if monotonic_ns() - self.began_ns < _HANGS_NS:
            return None
        return StepEnd.SLOW if status else StepEnd.HUNG


#: By greenlet. The client removes the entry when the script's request ends.
FOLLOWING: Final[dict[Any, RedirectStep]] = {}


@bookkeeping
def count_step(operation: str, step: RedirectStep, end: StepEnd) -> None:
    recorder.evidence.redirect_steps.count(BadStep(operation, without_ids(step.line), end))
