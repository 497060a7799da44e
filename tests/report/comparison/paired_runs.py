"""Simulated paired runs beside neighbours that take the cores in bursts, and the rates at which the gate decides.

`python -m tests.report.comparison.paired_runs 40 5` prints them for 40 pairs and 5 requests a second for each name.
"""

import sys
import tempfile
from collections import Counter
from collections.abc import Mapping
from pathlib import Path
from statistics import median

import numpy as np

from swarmproof.records.measurements.latency import FAILED, OK, LatencyLog, LatencyRecorder
from swarmproof.records.run.load_info import LoadInfo
from swarmproof.records.run.run_info import Pairing, RunInfo, update_load_info, update_run_info, write_run_info
from swarmproof.records.run_directory import RunDirectory
from swarmproof.report.comparison.gate import Outcome, judge_changes, read_change
from swarmproof.report.comparison.sequential import Look, SequentialGate
from swarmproof.report.contents import Contents
from swarmproof.report.reading import read_contents

S = 10**9
FIRST_S = 1000
GATE = "p50{*} > +10%"
#: By the number of busy neighbours: the share of requests that wait for a core, and the most that this adds (as a log).
_WAITING, _ADDED = np.array([0.1, 0.25, 0.55, 0.8]), np.array([0.5, 0.7, 0.9, 1.2])


def ten_names(per_s: float) -> dict[str, float]:
    return {f"GET /{page}": per_s for page in "abcdefghij"}


class Pair:
    """Two runs that grow second by second. Each side also has a noise of its own, which lasts for some seconds."""

    def __init__(
        self,
        root: Path,
        seed: int,
        rates: Mapping[str, float],
        *,
        slower: Mapping[str, float] = {},
        fails: float = 0.0,
        in_turns: bool = False,
    ) -> None:
        self.rates, self._slower, self._fails, self._in_turns = rates, slower, fails, in_turns
        self._rng, self.elapsed_s = np.random.default_rng(seed), 0
        self._is_busy, self._own = self._rng.random(3) < 0.5, np.zeros(2)
        self.runs = [RunDirectory.create(root / f"{seed}-{side}", "run") for side in "ab"]
        self.recorders = [LatencyRecorder(), LatencyRecorder()]
        self._logs = [LatencyLog(run.latency_dir / "a.msgpack", "a") for run in self.runs]
        self._turns: list[list[tuple[int, int]]] = [[], []]
        for run in self.runs:
            load = LoadInfo(start_ns=FIRST_S * S)
            write_run_info(run, RunInfo(load=load, pairing=Pairing(id=str(seed), in_turns=in_turns)))

    def load_a_second(self) -> None:
        rng, at_ns = self._rng, (FIRST_S + self.elapsed_s) * S
        self._is_busy ^= rng.random(3) < 1 / 8
        self._own = 0.5 * self._own + rng.normal(0, 0.02, 2)
        busy = self._is_busy.sum()
        for side in [(0, 1, 1, 0)[self.elapsed_s % 4]] if self._in_turns else (0, 1):
            for name, per_s in self.rates.items():
                size = rng.poisson(per_s)
                waits = (rng.random(size) < _WAITING[busy]) * rng.uniform(0, _ADDED[busy], size)
                usual_ns = 10**7 * (self._slower.get(name, 1) if side else 1)
                for took_ns in usual_ns * np.exp(rng.normal(self._own[side], 0.05, size) + waits):
                    end_ns = at_ns + int(rng.integers(S))
                    outcome = FAILED if side and rng.random() < self._fails else OK
                    self.recorders[side].record(name, end_ns - int(took_ns), end_ns - int(took_ns), end_ns, outcome)
            self._logs[side].append(self.recorders[side].take())
            if self._in_turns:
                self._turns[side].append((at_ns, at_ns + S))
                pairing = Pairing(id="turns", in_turns=True, turns_ns=self._turns[side])
                update_run_info(self.runs[side], RunInfo(pairing=pairing))
        self.elapsed_s += 1

    def finish(self, at_s: int = 0) -> list[Contents]:
        while self.elapsed_s < at_s:
            self.load_a_second()
        for run, log in zip(self.runs, self._logs, strict=True):
            log.close()
            update_load_info(run, LoadInfo(end_ns=(FIRST_S + self.elapsed_s) * S))
        return [read_contents(run) for run in self.runs]

    def follow(self, limit: str = GATE, most_s: int = 60) -> tuple[Look, Outcome]:
        """Return the last look, and the outcome of the finished runs. Ending the load takes a second."""
        changes = [read_change(limit)]
        gate, look = SequentialGate(changes, *self.runs), Look()
        while self.elapsed_s < most_s - 1 and not look.is_decided:
            self.load_a_second()
            look = gate.look()
        return look, judge_changes(changes, *self.finish(self.elapsed_s + 1))[0]


def main(pairs: int, per_s: float) -> None:
    for case, slower in (("unchanged", {}), ("one name is 25% slower", {"GET /d": 1.25})):
        outcomes, lengths_s = Counter[str](), []
        for seed in range(pairs):
            with tempfile.TemporaryDirectory() as root:
                pair = Pair(Path(root), seed, ten_names(per_s), slower=slower)
                outcomes[pair.follow()[1].label] += 1
                lengths_s.append(pair.elapsed_s)
        print(f"{case}: {dict(outcomes)}, in a median of {median(lengths_s):.0f} s")


if __name__ == "__main__":
    main(int(sys.argv[1]), float(sys.argv[2]))
