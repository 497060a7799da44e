"""Leads the two runs of a comparison: one start, turns if necessary, and the end when the answer is known."""

import math
import secrets
import signal
import time
from collections.abc import Callable, Mapping, Sequence
from contextlib import ExitStack
from pathlib import Path
from typing import Final

from swarmproof.core.listing import name_some
from swarmproof.core.network.local_hosts import leads_to_loopback
from swarmproof.core.units import NS_PER_S, NS_PER_US
from swarmproof.load.startup.script_output import HOST_MARK, MARK, SETUP_MARK
from swarmproof.records.pairing import PairOrders
from swarmproof.records.periods import show_s
from swarmproof.report.comparison.advice import load_options, shortage_text
from swarmproof.report.comparison.gate import KEPT, Change
from swarmproof.report.comparison.outputs.console import wrapped_lines
from swarmproof.report.comparison.sequential import SequentialGate
from swarmproof.report.text.lines import labelled
from swarmproof.supervisor.plan.outside import addresses_in
from swarmproof.supervisor.search.paired.builds import Build
from swarmproof.supervisor.search.paired.conflicts import refusal, starts_servers
from swarmproof.supervisor.search.paired.cores import CoreUse
from swarmproof.supervisor.search.paired.side import Side
from swarmproof.supervisor.search.paired.turns import LEAD_NS, Turns
from swarmproof.targets.runtime.ending import undisturbed

_POLL_S: Final = 0.05
#: A run passes on the host that Locust has named within this time, unless it is a list of its own targets.
_HOST_WITHIN_S: Final = 1.0
#: Both sides have seen their orders by then.
_START_LEAD_NS: Final = 100_000_000
#: The runs write their records just after each whole second.
_LOOK_AFTER_S: Final = 0.2
#: This process shares the cores with the builds, so examining the records gets only this share of the time.
_CPU_SHARE: Final = 0.05
_PROGRESS_EVERY_S: Final = 10
#: So many lines of progress may be followed by a warning that the load is too thin.
_EARLY_LOOKS: Final = 6
#: It is given if the answer needs so many times the time limit. Early estimates are rough.
_FAR_TOO_THIN: Final = 3


class Pair:
    """Call `run` once. `say` prints a line of progress, and `warn` a warning."""

    def __init__(
        self,
        builds: Sequence[Build],
        folder: Path,
        changes: Sequence[Change],
        say: Callable[[str], None],
        warn: Callable[[str], None],
        *,
        in_turns: bool,
    ) -> None:
        self._builds, self._folder, self._changes = builds, folder, changes
        self._say, self._warn = say, warn
        self._wants_turns = in_turns
        self._own_course = next(filter(None, (build.own_course for build in builds)), "")
        self._id = secrets.token_hex(8)
        self._start_ns = 0
        self._turns: Turns | None = None
        self._turns_prevented_by = ""
        self._shown: set[str] = set()
        self._early_looks = _EARLY_LOOKS
        #: The base and the new build.
        self.sides: list[Side] = []
        #: The side that ended before the load began.
        self.unready: Side | None = None
        self.is_interrupted = False
        #: The exception that ended the loads early. Their runs still have verdicts.
        self.error: Exception | None = None

    def run(self, variables: Sequence[Mapping[str, str]]) -> None:
        """Return when both runs have ended. A first Ctrl-C during the load still gives their verdicts."""
        for build in self._builds:
            if (host := build.base.plan.load.host) and "{" not in host:  # any other is known when its targets run
                self._show(build.label, HOST_MARK, build.base.resolved.destination)
        self.sides = [Side(build, self._folder, own) for build, own in zip(self._builds, variables, strict=True)]
        children = ExitStack()
        try:
            for side in self.sides:
                children.enter_context(side.child)
            children.callback(self._terminate)
            if self._await_start():
                self._lead_until_verdicts()
        finally:
            with undisturbed():
                children.close()
        for side in self.sides:
            side.conclude()

    def _terminate(self) -> None:
        """Let both clean up at once."""
        for side in self.sides:
            side.child.send_signal(signal.SIGTERM)

    def _await_start(self) -> bool:
        """Start the users of both sides when both are ready. Returns False if one has ended instead."""
        while not all(side.is_ready for side in self.sides):
            if ended := [side for side in self.sides if side.has_exited]:
                self.unready = ended[0]
                return False
            self._pause()
        self._await(lambda: all(side.host or side.has_exited for side in self.sides), _HOST_WITHIN_S)
        for side in (side for side in self.sides if not side.host):
            self._show(side.label, HOST_MARK, side.build.base.resolved.destination)
        base, new = self.sides
        if base.host == new.host and self._local_ports() and all(starts_servers(one.base) for one in self._builds):
            raise refusal(f"both start their servers for {new.host}; use {{port}}, which is a free port")
        if base.host == new.host and not any(starts_servers(one.base) for one in self._builds):
            self._warn("both sides load the same address, so this compares a build with itself")
        self._start_ns = time.monotonic_ns() + _START_LEAD_NS
        if self._wants_turns:
            self._turns = Turns(self._start_ns)
        self._give_orders()
        how = "in turns" if self._wants_turns else "at the same time"
        limit_s = new.build.base.plan.load.run_time
        until = "" if self._own_course or not limit_s else f", until the answer is known or for {show_s(limit_s)}"
        self._say(labelled("load", f"on both {how}{until}"))
        return True

    def _lead_until_verdicts(self) -> None:
        try:
            try:
                self._lead()
            except Exception as error:
                self.error = error
                for side in self.sides:
                    side.end_load()
            self._await(lambda: all(side.has_exited for side in self.sides))
        except KeyboardInterrupt:
            self.is_interrupted = True
            self._say("Ctrl-C: ending both loads; press it again to exit without a result")
            for side in self.sides:
                if not side.has_load_ended:
                    side.child.send_signal(signal.SIGINT)
            self._await(lambda: all(side.has_exited for side in self.sides))

    def _lead(self) -> None:
        """Follow the loads until one has ended or the answer is known."""
        base, new = self.sides
        gate, pids = SequentialGate(self._changes, base.run, new.run), [one.child.pid for one in self.sides]
        ramp_cores, cores = CoreUse(pids), CoreUse(pids)
        second, look_s, shown_s = 0, 0.0, time.monotonic()
        while not any(side.has_load_ended for side in self.sides):
            self._pause()
            now_s = time.monotonic()
            if second == (second := int(now_s - _LOOK_AFTER_S)):
                continue
            is_steady = all(side.are_users_at_work for side in self.sides)
            if self._turns is None and all(side.progress for side in self.sides):
                used = cores if is_steady else ramp_cores
                used.sample(self._local_ports(), sum(side.container_cores() for side in self.sides))
                if cores.is_known:
                    self._choose_turns(cores, self._own_course)
                else:  # the ramp may last until the time limit
                    self._choose_turns(ramp_cores, self._own_course or "a long ramp")
            if self._turns:
                self._give_orders()
            if now_s < look_s or not all(side.progress for side in self.sides):
                continue
            began_s = time.process_time()
            look = gate.look()
            is_final = look.in_turns if self._turns else cores.is_known  # turns discard the seconds before them
            may_end = look.is_decided and is_final and is_steady and not self._own_course
            needy = self._limits_needing_load() if may_end and look.outcome == KEPT else []
            if may_end and not needy:
                self._say(labelled("load", f"ending after {self._elapsed()}, since more of it is not needed"))
                break
            if now_s >= shown_s + _PROGRESS_EVERY_S:
                shown_s = now_s
                self._show_progress([*look.undecided, *needy])
                if is_steady and not (look.is_decided or self._own_course):
                    self._warn_if_thin(gate)
            look_s = now_s + (time.process_time() - began_s) / _CPU_SHARE
        self._end_loads()

    def _warn_if_thin(self, gate: SequentialGate) -> None:
        """Say once, and early, that the time limit will not be enough."""
        load = self._builds[-1].base.plan.load
        if not (self._early_looks and load.run_time):
            return
        self._early_looks -= 1
        length_s, shortage = (time.monotonic_ns() - self._start_ns) / NS_PER_S, gate.shortage()
        if shortage is None or shortage.factor * length_s < _FAR_TOO_THIN * load.run_time:
            return
        self._early_looks = 0
        thin = f"probably too thin for an answer within {show_s(load.run_time)}: {shortage_text(shortage, 'a limit')}"
        options = load_options(shortage, length_s, None if load.schedule() else load.users)
        for line in (*wrapped_lines("load", thin), *wrapped_lines("next", options)):
            self._say(line)

    def _end_loads(self) -> None:
        """A load with its own course is left to finish, since a slower build needs longer for the same work."""
        for side in self.sides if not self._own_course else ():
            side.end_load()

    def _choose_turns(self, cores: CoreUse, obstacle: str) -> None:
        """`obstacle` is what keeps this load from taking turns, or ""."""
        if (prevented_by := obstacle if cores.is_full else "") != self._turns_prevented_by:
            self._turns_prevented_by = prevented_by
            self._give_orders()
        if cores.is_full and not obstacle:
            self._turns = Turns(time.monotonic_ns() + LEAD_NS)
            why = f"the builds and their load use {min(cores.share, 1):.0%} of the cores, and would slow each other"
            self._say(labelled("load", f"in turns from now on: {why}"))

    def _give_orders(self) -> None:
        turns = self._turns
        response_ns = max(round((side.progress.get("p50_us") or 0) * NS_PER_US) for side in self.sides)
        if turns and not turns.extend(time.monotonic_ns(), response_ns):
            return
        for number, side in enumerate(self.sides):
            orders = PairOrders(id=self._id, start_ns=self._start_ns, turns_prevented_by=self._turns_prevented_by)
            if turns:
                orders |= PairOrders(in_turns=True, turns_ns=turns.turns_ns[number], pauses_ns=turns.pauses_ns[number])
            orders.write(side.run)

    def _limits_needing_load(self) -> list[str]:
        return [str(limit) for side in self.sides if (limit := side.limit_needing_load())]

    def _local_ports(self) -> set[int]:
        addresses = (address for side in self.sides for address in addresses_in(side.host))
        return {one.port for one in addresses if one.port and leads_to_loopback(one.host.strip("[]"))}

    def _await(self, condition: Callable[[], bool], within_s: float = math.inf) -> None:
        until_s = time.monotonic() + within_s
        while not condition() and time.monotonic() < until_s:
            self._pause()

    def _pause(self) -> None:
        time.sleep(_POLL_S)
        for side in self.sides:
            for mark, text in side.news():
                self._show(side.label, mark, text)

    def _show(self, label: str, mark: str, text: str) -> None:
        is_warning = mark not in (HOST_MARK, SETUP_MARK, MARK)
        line = text if is_warning else labelled(label, text if mark == HOST_MARK else mark + text)
        if line not in self._shown:
            self._shown.add(line)
            (self._warn if is_warning else self._say)(line)

    def _elapsed(self) -> str:
        return show_s(round((time.monotonic_ns() - self._start_ns) / NS_PER_S))

    def _show_progress(self, undecided: Sequence[str]) -> None:
        counts = " and ".join(f"{side.progress.get('count', 0):,}" for side in self.sides)
        still_open = f"; still open: {name_some(list(dict.fromkeys(undecided)))}" if undecided else ""
        self._say(labelled(self._elapsed(), f"{counts} requests{still_open}")[:120])
