"""How often `swarmproof compare --fail-if 'p50{*} > +10%'` is right while neighbours take the cores.

    python -m benchmarks.paired [--pages waiting] [--unchanged 40] [--slower 20] [--seconds 60] [--jobs 2] [--out DIR]

Each round starts two servers with ten names, which have 4% to 20% of the requests. The `waiting` pages wait 10 to 28 ms
and compute a little, for 60 users. The `computing` pages do 1 to 3 ms of CPU work, for 20 users. In a slower round, one
name of the new build, drawn at random, does 25% more of both. The users are Locust's `FastHttpUser`, and think for 0.2
to 0.8 s. Three neighbours each pause for 2 to 14 s, and then spin for 2 to 14 s. The machine should have two cores, and
be idle otherwise.

The consecutive runs have no load of their own. `compare RUN RUN` gets the base of the job's previous round and the new
build of this one, and treats them as separate. Each lasted as long as its paired comparison, which is from 20 s to the
time limit, and had the other build's load beside it. So that every round has a previous one, a job begins with an
uncounted one. The table has the median length of the new build's load, and that of the whole paired command.

The folder gets all runs, the neighbours' bursts in bursts.jsonl, and each round's answers in rounds.jsonl. With the
same `--out`, only the missing rounds are played.

Exit code 1 if the paired comparison misses an aim: an unchanged build fails at most 1 of 40 rounds and passes at least
32; a slower name is named in at least 18 of 20, and never passes.
"""

import argparse
import sys
import threading
import time
from collections import deque
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from benchmarks.paired.application import KINDS
from benchmarks.paired.rounds import Case, Round, load_both, neighbours, play, write_locustfile
from benchmarks.paired.tally import is_right, missed_aims, table
from benchmarks.parts import ROOT
from swarmproof.core.exit_codes import EXIT_INTERRUPTED


class Series:
    """The rounds in a folder."""

    def __init__(self, folder: Path, limit_s: int, kind: str = "waiting") -> None:
        self._folder, self._limit_s, self._kind = folder, limit_s, kind
        self._file = folder / "rounds.jsonl"
        self._lock, self._is_stopped = threading.Lock(), False
        folder.mkdir(parents=True, exist_ok=True)
        with self._file.open("a+b") as file:
            file.seek(0)
            whole = file.read().rpartition(b"\n")[0]
            file.truncate(len(whole) + bool(whole))  # a kill may have cut the last line short
        self.rounds = {one.case: one for one in map(Round.from_line, whole.decode().splitlines())}

    def complete(self, cases: list[Case], jobs: int) -> None:
        """Play those that are missing."""
        if not (pending := deque(case for case in cases if str(case) not in self.rounds)):
            return
        write_locustfile(self._folder)
        with neighbours(self._folder, seed=len(self.rounds)), ThreadPoolExecutor(jobs) as pool:
            try:
                for job in [pool.submit(self._work, pending, number) for number in range(min(jobs, len(pending)))]:
                    job.result()
            finally:
                self._is_stopped = True

    def _work(self, pending: deque[Case], job: int) -> None:
        before = load_both("", self._folder, f"runs/lead-in-{len(self.rounds)}-{job}", self._limit_s, self._kind)
        while True:
            with self._lock:
                if self._is_stopped or not pending:
                    return
                case = pending.popleft()
            one = play(case, before, self._folder, self._limit_s, self._kind)
            before = one.paired
            if not self._is_stopped:  # Ctrl-C has also cut the load short
                self._keep(one)

    def _keep(self, one: Round) -> None:
        with self._lock, self._file.open("a", encoding="utf-8") as file:
            file.write(one.to_line())
            self.rounds[one.case] = one
            paired = f"{one.paired.outcome} after {one.paired.elapsed_s:.0f} s"
            consecutive = one.consecutive.outcome if one.consecutive else "error"
            print(f"{_title(one)}: paired {paired}, consecutive {consecutive}", file=sys.stderr, flush=True)


def _title(one: Round) -> str:
    return f"{one.case} {one.slower}".strip()


def mixed_cases(unchanged: int, slower: int) -> list[Case]:
    """Both kinds are spread over the whole series, so that they meet the same machine."""
    counts = {False: unchanged, True: slower}
    cases = (Case(is_slower, number + 1) for is_slower, count in counts.items() for number in range(count))
    return sorted(cases, key=lambda case: case.number / counts[case.is_slower])


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--pages", choices=KINDS, default="waiting")
    parser.add_argument("--unchanged", type=int, default=40, metavar="ROUNDS")
    parser.add_argument("--slower", type=int, default=20, metavar="ROUNDS")
    parser.add_argument("--seconds", type=int, default=60, help="the time limit of a comparison")
    parser.add_argument("--jobs", type=int, default=1, help="rounds at once, each with its own servers")
    parser.add_argument("--out", type=Path, metavar="FOLDER", help="default: a new one in build/paired/")
    arguments = parser.parse_args()
    if min(arguments.jobs, arguments.seconds) < 1 or min(arguments.unchanged, arguments.slower) < 0:
        parser.error("--jobs and --seconds must be at least 1, and the rounds at least 0")
    folder = (arguments.out or ROOT / "build" / "paired" / time.strftime("%Y%m%d-%H%M%S")).absolute()
    series = Series(folder / arguments.pages, arguments.seconds, arguments.pages)
    cases = mixed_cases(arguments.unchanged, arguments.slower)
    if others := {one.limit_s for one in series.rounds.values()} - {arguments.seconds}:
        parser.error(f"the rounds in that folder have --seconds {others.pop()}; give the same, or another --out")
    print(f"to resume, add --out {folder}", file=sys.stderr, flush=True)
    try:
        series.complete(cases, arguments.jobs)
    except KeyboardInterrupt:
        return EXIT_INTERRUPTED
    rounds = [series.rounds[str(case)] for case in cases]
    print(*table(rounds), sep="\n")
    for one in (one for one in rounds if not is_right(one)):
        print(f"\n{_title(one)}, {one.paired.outcome}: {one.paired.reason}")
    for aim in (missed := list(missed_aims(rounds))):
        print(f"MISSED: {aim}")
    return int(bool(missed))


if __name__ == "__main__":
    sys.exit(main())
