"""The toxics `status` and `replace` during one `link` fault: their rule in the proxy, and the proof of its effect."""

import time
from collections.abc import Sequence
from typing import Final

from swarmproof.core.redaction import redact
from swarmproof.faults.fault import Injection, NoEffect
from swarmproof.records.run import faults as records
from swarmproof.targets.network.links import LinkControl
from swarmproof.targets.network.proxy.toxics.http import HttpCounts, HttpRule

_KEY: Final = "http"


class HttpEffect:
    """Creating it applies the rule to these links. Errors: NoEffect, TargetError."""

    def __init__(self, injection: Injection, rule: HttpRule, links: Sequence[str]) -> None:
        control = injection.required_links(*links)
        if not isinstance(control, LinkControl):
            raise NoEffect(f"{rule.text} needs the link proxy")
        self._injection, self._control, self.rule = injection, control, rule
        control.add_rule(injection.owner, links, rule, injection.rng.getrandbits(32))
        injection.in_force_ns = time.monotonic_ns()
        injection.memory[_KEY] = self
        self._has_ended = False
        self._counts = self._read()

    @staticmethod
    def of(injection: Injection) -> HttpEffect | None:
        return injection.memory.get(_KEY)

    def evidence(self) -> str | None:
        counts = self._read()
        if counts.answered:
            return f"{self.rule.text} answered a request"
        return f"{self.rule.text} replaced a reply" if counts.replaced else None

    def has_selected(self) -> bool:
        """Whether it has answered a request, or has waited for a reply to replace."""
        counts = self._read()
        return bool(counts.selected or counts.answered or counts.replaced)

    def why_unseen(self) -> str:
        """Empty if it has acted, or if nothing at all has passed."""
        counts, rule = self._counts, self.rule
        if counts.answered or counts.replaced:
            return ""
        reasons = []
        if counts.selected:
            reasons.append(f"the service replied to none of the selected requests ({counts.selected})")
        elif counts.matched:
            reasons.append(f"the share selected none of the matching requests ({counts.matched})")
        elif counts.preempted:
            reasons.append(f"another fault took the requests ({counts.preempted})")
        elif counts.passed:
            wanted = " ".join(filter(None, (rule.method, rule.path)))
            reasons.append(f"no request matched {wanted} ({counts.passed} passed)")
        if counts.unparsed:
            reasons.append(f"{counts.describe_unparsed()}, since {rule.kind} needs HTTP/1 without TLS")
        return ", and ".join(reasons)

    def end(self) -> str:
        """Remove the rule, and return the totals. Errors: TargetError."""
        return redact(f"; in total it {self._read(ends=True).describe(self.rule.kind)}")

    def wait_for_retries(self) -> None:
        """A client that obeys Retry-After stays away for that long, which must not count against its recovery."""
        if self.rule.retry_after and self._counts.idle_s is not None:
            self._injection.healing.wait(max(self.rule.retry_after - self._counts.idle_s, 0.0))

    def _read(self, *, ends: bool = False) -> HttpCounts:
        if self._has_ended:  # the proxy has forgotten the rule
            return self._counts
        self._counts = counts = self._control.count_rule(self._injection.owner, ends=ends)
        self._has_ended = ends
        self._injection.figures |= {
            records.HTTP_STATUS: self.rule.status,
            records.HTTP_ANSWERED: counts.answered,
            records.HTTP_REPLACED: counts.replaced,
            records.HTTP_UNSAFE: counts.unsafe,
            records.HTTP_PASSED: counts.passed,
            records.HTTP_UNPARSED_BYTES: sum(counts.unparsed.values()),
        }
        return counts
