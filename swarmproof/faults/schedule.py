"""When faults are injected: a plan's [[fault]] tables and `--fault "kill leader @10s restart 5s"`, as due times.

The seed decides everything that is random; the same seed, faults and run time give the same schedule.
"""

import random
import re
from collections.abc import Sequence
from dataclasses import dataclass
from typing import NamedTuple

from swarmproof.core.registry import PluginError
from swarmproof.records.periods import parse_duration_s, parse_period_s, show_s
from swarmproof.records.run.fault_traits import SPIKE
from swarmproof.records.run.faults import SPIKE_TARGET
from swarmproof.targets.network.proxy.toxics import ToxicMistake
from swarmproof.targets.network.proxy.toxics.http import EXAMPLES, REPLACE, STATUS, split_http
lazy from swarmproof.faults.catalogue import CATALOGUE, TARGET_FORMS
lazy from swarmproof.faults.fault import CLIENT_LINKS, MEMBER_TARGETS, PEER_LINKS
lazy from swarmproof.faults.kinds.commands import COMMAND
lazy from swarmproof.faults.kinds.deploy_options import (
    ROLLBACK_AFTER,
    check_options,
    needs_plan,
    shown_value,
    version_of,
)
lazy from swarmproof.faults.kinds.sources import FROM
lazy from swarmproof.faults.kinds.spike import why_invalid_spike
lazy from swarmproof.faults.options import Option
lazy from swarmproof.faults.selection import CLUSTER_SELECTORS, normal_target, split_target
lazy from swarmproof.targets.network.packet_toxics import LINK_TOXICS, read_toxics
lazy from swarmproof.targets.rollouts import Version

# A period of 1 ms over a day is a mistake, not a plan.
MAX_SCHEDULED = 10_000
# A repeated fault is not begun so late: the load could be over before it is injected, and nothing would be seen of it.
END_ROOM_S = 2.0
EXAMPLE = '"kill leader @10s restart 5s" or "pause follower every 20s ± 2s for 3s"'
_AFTER_OPERATIONS = re.compile(r"\bafter\s+([\d_,]+)\s+operations?\b", re.IGNORECASE)
_IN_FLIGHT = re.compile(
    r"\bwhen\s+(\d+)\s+(?:requests?\s+|writes?\s+)?(?:are\s+)?in\s+flight\b(?:\s+on\s+the\s+leader\b)?", re.IGNORECASE
)
_CHILD_OF = re.compile(r"\s*child\s+of\s+(.+)", re.IGNORECASE)
_HEAL_WORDS = frozenset({"restart", "for", "heal", "resume"})


class FaultMistake(ValueError):
    """A fault that cannot be understood; the text is one sentence with the allowed words."""


@dataclass(frozen=True)
class FaultSpec:
    """One line of a plan. `at_s` is the first time, `every_s` ± `jitter_s` repeats it, at most `count` times.

    `heal_after_s` None: it stays until the end of the load.
    """

    kind: str
    target: str
    at_s: float | None = None
    every_s: float | None = None
    jitter_s: float = 0.0
    count: int | None = None
    heal_after_s: float | None = None
    after_operations: int | None = None
    in_flight: int | None = None
    toxics: tuple[str, ...] = ()
    links: str | None = None
    options: tuple[tuple[str, str], ...] = ()

    @property
    def is_conditional(self) -> bool:
        """Whether it waits for more than a time."""
        return self.after_operations is not None or self.in_flight is not None

    @property
    def duration_s(self) -> float:
        """For how long the plan wants it to last. Restarts and rollouts take their time on top of that."""
        rollback = dict(self.options).get(ROLLBACK_AFTER.name) if self.version else None
        return (self.heal_after_s or 0.0) + (ROLLBACK_AFTER.read(rollback) if rollback else 0.0)

    @property
    def end_s(self) -> float:
        """The planned end of its first injection, in seconds after the start of the load."""
        return (self.at_s or 0.0) + self.duration_s

    @property
    def is_spike(self) -> bool:
        return CATALOGUE[self.kind].is_spike

    @property
    def source(self) -> str | None:
        """The service to whose connections it is limited."""
        return dict(self.options).get(FROM.name) if FROM in CATALOGUE[self.kind].accepts else None

    @property
    def version(self) -> Version | None:
        """What it deploys; None unless it is a restart with a change or a migration."""
        version = version_of(dict(self.options)) if CATALOGUE[self.kind].is_deployment else None
        return version if version and (version.changes or version.migration) else None

    @property
    def selection(self) -> str:
        """The target as a selector: `all of db` for `db`, if the kind applies to a whole service."""
        selector, service = split_target(self.target)
        is_name = service is None and selector not in CLUSTER_SELECTORS | {"all"} and " " not in selector
        is_whole = is_name and CATALOGUE[self.kind].takes_a_service(dict(self.options))
        return f"all of {selector}" if is_whole else self.target

    @property
    def what(self) -> str:
        """`link leader peers latency=50ms`: everything but when."""
        words = [self.kind, self.target, *([self.links] if self.links else [])]
        return " ".join([*words, *([self.how] if self.how else [])])

    @property
    def how(self) -> str:
        """`latency=50ms slicer=64`: toxics and options; "" for most kinds."""
        if self.kind == COMMAND:
            return f"`{dict(self.options)['command']}`"
        accepted = {option.name: option for option in CATALOGUE[self.kind].accepts} if self.options else {}
        shown = [f"{name}={shown_value(accepted.get(name), value)}" for name, value in self.options]
        return " ".join([*self.toxics, *shown])

    @property
    def condition(self) -> str:
        if self.after_operations is not None:
            return f" after {self.after_operations} operations"
        return f" when {self.in_flight} are in flight on the leader" if self.in_flight is not None else ""

    def describe(self) -> str:
        """`kill leader every 20 s ± 2 s, restart after 5 s`."""
        words = [self.what]
        if self.at_s is not None and not (self.is_conditional and self.at_s == 0):
            words.append(f"@{show_s(self.at_s)}")
        if self.every_s is not None:
            words.append(f"every {show_s(self.every_s)}" + (f" ± {show_s(self.jitter_s)}" if self.jitter_s else ""))
        text = " ".join(words) + self.condition
        if self.heal_after_s is None:
            return text
        heal = "restart after" if CATALOGUE[self.kind].heal_word == "restart" else "for"
        return f"{text}, {heal} {show_s(self.heal_after_s)}"


class ScheduledFault(NamedTuple):
    """One injection: number, seconds after the start of the load, and what."""

    id: int
    due_s: float
    spec: FaultSpec


def canonical(kind: str, target: str) -> tuple[str, str]:
    """The registered kind and its target, for the spellings such as `rollout app` and `kill child of app`."""
    if kind == "kill" and (child := _CHILD_OF.fullmatch(target)):
        return "kill-child", child[1]
    spellings = {"rolling-term": "rolling-restart", "rollout": "rolling-restart", "stop": "term", "delete": "term"}
    return spellings.get(kind, kind), target


def check_kind(kind: str) -> str:
    """Errors: FaultMistake that lists the catalogue."""
    if kind not in CATALOGUE:
        raise FaultMistake(f"there is no fault {kind!r}; there are: {', '.join(CATALOGUE)}")
    try:
        CATALOGUE[kind]
    except PluginError as error:
        raise FaultMistake(str(error)) from error
    return kind


def refuse_command(kind: str, options: Sequence[tuple[str, str]] = ()) -> None:
    """Whoever may ask for faults may not run commands for that. Errors: FaultMistake."""
    if kind == COMMAND:
        raise FaultMistake("the fault `command` requires a [[fault]] table in a plan file")
    for option in CATALOGUE[kind].accepts if options else ():
        if needs_plan(option) and option.name in dict(options):
            raise FaultMistake(f"`{option.name}` of {kind} requires a [[fault]] table in a plan file")


def parse_fault(text: str) -> FaultSpec:
    """`kill leader @10s every 20s ± 2s restart 5s count 3`. Errors: FaultMistake."""
    conditions: dict[str, int] = {}
    rest = text
    for name, pattern in (("after_operations", _AFTER_OPERATIONS), ("in_flight", _IN_FLIGHT)):
        found = pattern.search(rest)
        if found is not None:
            conditions[name] = int(found[1].replace(",", "").replace("_", ""))
            rest = f"{rest[: found.start()]} {rest[found.end() :]}"
    words = rest.replace("@ ", "@").split()
    if len(words) < 2:
        raise FaultMistake(f"{text!r} is not a fault; write it like {EXAMPLE}")
    kind, rest = canonical(words[0].lower(), " ".join(words[1:]))
    refuse_command(check_kind(kind))
    clauses = _clauses(rest.split())
    words, toxics, links, options = _arguments(kind, clauses.pop("target"))
    refuse_command(kind, options)
    target = " ".join(words) or (SPIKE_TARGET if kind == SPIKE else "")
    if not target:
        raise FaultMistake(f"{text!r} names no target; it can be {TARGET_FORMS}")
    try:
        values = {keyword: " ".join(words) for keyword, words in clauses.items()}
        return fault_spec(
            kind,
            target,
            period=parse_period_s(values["every"]) if "every" in values else None,
            at_s=parse_duration_s(values["@"]) if "@" in values else None,
            count=int(values["count"]) if "count" in values else None,
            heal_after_s=parse_duration_s(values["heal"]) if "heal" in values else None,
            toxics=toxics,
            links=links,
            options=options,
            **conditions,
        )
    except FaultMistake:
        raise
    except ValueError as error:
        raise FaultMistake(f"in the fault {text!r}: {error}; write it like {EXAMPLE}") from error


def fault_spec(
    kind: str,
    target: str,
    *,
    at_s: float | None,
    period: tuple[float, float] | None,
    count: int | None,
    heal_after_s: float | None,
    after_operations: int | None = None,
    in_flight: int | None = None,
    toxics: Sequence[str] = (),
    links: str | None = None,
    options: Sequence[tuple[str, str]] = (),
) -> FaultSpec:
    """A checked FaultSpec. Errors: FaultMistake."""
    check_kind(kind)
    conditional = after_operations is not None or in_flight is not None
    if at_s is None and period is None and not conditional:
        raise FaultMistake(
            f"{kind} {target} has no time; give it `at` (@10s), `every` (every 20s ± 2s), `after_operations` "
            "(after 5000 operations) or `in_flight` (when 10 in flight)"
        )
    if after_operations is not None and (period is not None or in_flight is not None):
        raise FaultMistake(f"{kind} {target} is injected once after its operations; leave `every` and `in_flight` out")
    if count is not None and count < 1:
        raise FaultMistake(f"count = {count} of {kind} {target} must be at least 1")
    if count is not None and period is None and count > 1:
        raise FaultMistake(f"count = {count} of {kind} {target} needs `every` to say when it is repeated")
    every_s, jitter_s = period if period is not None else (None, 0.0)
    spec = FaultSpec(
        kind,
        normal_target(target),
        0.0 if conditional and at_s is None and period is None else at_s,
        every_s,
        jitter_s,
        count,
        heal_after_s,
        after_operations,
        in_flight,
        tuple(toxics),
        links,
        tuple(sorted(options)),
    )
    check_spec(spec)
    return spec


def check_spec(spec: FaultSpec) -> None:
    """Whether the kind can be told these things, and can be aimed like this. Errors: FaultMistake."""
    fault = CATALOGUE[check_kind(spec.kind)]
    if spec.is_spike and (why := why_invalid_spike(spec.target, spec.heal_after_s)):
        raise FaultMistake(why)
    selector, _ = split_target(spec.target)
    selectors = MEMBER_TARGETS if spec.source else fault.selectors
    if spec.source and spec.links == PEER_LINKS:
        raise FaultMistake(f"{spec.kind} {spec.target}: `from` selects client links, so leave out `peers`")
    if selector in CLUSTER_SELECTORS | {"all"} and selector not in selectors:
        words = "".join(f"{word if word != 'node' else 'node N'}, or " for word in selectors)
        raise FaultMistake(f"{spec.kind} does not support the target {spec.target!r}; it can be {words}a name")
    if spec.kind != "link" and spec.toxics:
        raise FaultMistake(f"{spec.kind} takes no toxics; the fault `link` does: link leader latency=50ms @10s")
    if spec.kind == "link":
        if not spec.toxics:
            names = ", ".join((*LINK_TOXICS, STATUS, REPLACE))
            raise FaultMistake(f"link {spec.target} has no toxics; give it one or more of: {names}")
        try:
            read_toxics(spec.toxics)
            if spec.links == PEER_LINKS and (rule := split_http(spec.toxics)[0]):
                raise ToxicMistake(f"{rule.kind} acts on the links of clients, so leave out `peers`")
        except ToxicMistake as error:
            raise FaultMistake(f"link {spec.target}: {error}") from error
    if spec.links is not None and (spec.kind != "link" or spec.links not in (PEER_LINKS, CLIENT_LINKS)):
        raise FaultMistake(f"links = {spec.links!r} of {spec.kind}: only the fault `link` has links, peers or clients")
    if len(dict(spec.options)) < len(spec.options):
        raise FaultMistake(f"{spec.what}: an option is given twice")
    for name, value in spec.options:
        option = option_of(spec.kind, name)
        try:
            option.read(value)
        except ValueError as error:
            raise FaultMistake(
                f"{name} = {value!r} of {spec.kind} {spec.target}: {error}; for example: {name}={option.example}"
            ) from error
    for option in fault.accepts:
        if option.required and option.name not in dict(spec.options):
            raise FaultMistake(f"{spec.kind} needs {option.name}, such as {option.name}={option.example}")
    if fault.is_deployment:
        try:
            check_options(dict(spec.options), is_repeated=spec.every_s is not None and spec.count != 1)
        except ValueError as error:
            raise FaultMistake(f"{spec.kind} {spec.target}: {error}") from error


def option_of(kind: str, name: str) -> Option[object]:
    """Errors: FaultMistake that lists the options of this kind."""
    options = {option.name: option for option in CATALOGUE[kind].accepts}
    if kind == "link" and name in LINK_TOXICS:
        raise FaultMistake(f'{name} belongs in the list of toxics, as in toxics = ["latency=100ms"]')
    if kind == "link" and name in EXAMPLES:
        example = ", ".join(
            f'"{EXAMPLES[one]}"' for one in dict.fromkeys((REPLACE if name == REPLACE else STATUS, name))
        )
        raise FaultMistake(f"{name} belongs in the list of toxics, as in toxics = [{example}]")
    if name not in options:
        allowed = ", ".join(f"{option.name}={option.example}" for option in options.values()) or "none"
        is_deploy = kind in ("kill", "term", "rolling-kill") and name in ("command", "env", "image", "migrate")
        hint = "; `restart` and `rolling-restart` deploy a new version" if is_deploy else ""
        raise FaultMistake(f"{kind} has no option {name!r}; its options are: {allowed}{hint}")
    return options[name]


def build_schedule(specs: Sequence[FaultSpec], seed: int, run_time_s: float | None) -> list[ScheduledFault]:
    """All injections up to `run_time_s` (None: no end, and `every` needs `count`) by time. Errors: FaultMistake."""
    injections: list[tuple[float, int, FaultSpec]] = []
    for position, spec in enumerate(specs):
        # Its own generator: adding a fault to a plan does not move the others.
        rng = random.Random(f"{seed}/{position}/{spec.kind}/{spec.target}")
        if run_time_s is None and spec.every_s is not None and spec.count is None:
            raise FaultMistake(
                f"`{spec.describe()}` never ends without a run time; give it a `count` or the run a time"
            )
        injections += [(due_s, position, spec) for due_s in _due_times(spec, rng, run_time_s)]
        if len(injections) > MAX_SCHEDULED:
            raise FaultMistake(f"`{spec.describe()}` would be injected more than {MAX_SCHEDULED} times")
    injections.sort(key=lambda injection: injection[:2])
    return [ScheduledFault(number, due_s, spec) for number, (due_s, _, spec) in enumerate(injections, start=1)]


def _due_times(spec: FaultSpec, rng: random.Random, run_time_s: float | None) -> list[float]:
    if spec.every_s is None:
        return [spec.at_s or 0.0]
    first_s = spec.at_s if spec.at_s is not None else spec.every_s
    times: list[float] = []
    while spec.count is None or len(times) < spec.count:
        # The grid does not drift: jitter moves one injection, not those after it.
        due_s = first_s + len(times) * spec.every_s
        due_s = max(due_s + rng.uniform(-spec.jitter_s, spec.jitter_s), 0.0)
        if run_time_s is not None and spec.count is None and due_s > run_time_s - END_ROOM_S:
            break
        times.append(round(due_s, 3))
        if len(times) > MAX_SCHEDULED:
            break
    return times


def _arguments(kind: str, words: Sequence[str]) -> tuple[list[str], list[str], str | None, list[tuple[str, str]]]:
    """The words behind a kind: target words, toxics, links, options."""
    target: list[str] = []
    toxics: list[str] = []
    links: str | None = None
    options: list[tuple[str, str]] = []
    for word in re.sub(r"(?i) from (?=\S)", " from=", " ".join(words)).split():
        name, equals, value = word.partition("=")
        bare = name.rpartition(":")[2].lower().replace("-", "_")
        if kind == "link" and bare != FROM.name and (equals or bare in LINK_TOXICS or bare in (STATUS, REPLACE)):
            toxics.append(word)
        elif equals:
            options.append((name.lower(), value))
        elif kind == "link" and word.lower() in (PEER_LINKS, CLIENT_LINKS):
            links = word.lower()
        else:
            target.append(word)
    return target, toxics, links, options


def _clauses(words: Sequence[str]) -> dict[str, list[str]]:
    """Words after the kind, by the keyword that they follow; `@10s` is the clause `@`."""
    clauses: dict[str, list[str]] = {"target": []}
    current = "target"
    for word in words:
        lower = word.lower()
        if word.startswith("@") or lower == "at":
            current, rest = "@", word[1:] if word.startswith("@") else ""
        elif lower in _HEAL_WORDS:
            current, rest = "heal", ""
        elif lower in ("every", "count"):
            current, rest = lower, ""
        elif lower == "after" and current == "heal" and not clauses["heal"]:
            continue  # `restart after 5s` reads better
        else:
            clauses["target" if "=" in word else current].append(word)
            continue
        if current in clauses:
            raise FaultMistake(f"{word!r} appears twice in one fault; write it like {EXAMPLE}")
        clauses[current] = [rest] if rest else []
    return clauses
