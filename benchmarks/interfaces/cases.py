"""The inputs, the command of each interface, and the table of their combinations."""

import shutil
from collections.abc import Callable, Sequence
from dataclasses import dataclass, field
from pathlib import Path
from typing import Final, NamedTuple

from benchmarks.interfaces.costs import Command, Cost, cost_of
from benchmarks.parts import ROOT

_LOCUSTFILE: Final = Path(__file__).with_name("locustfile.py")
_OURS: Final = ("-m", "swarmproof")
#: Enough for a limit on p95.
_REQUESTS_EACH: Final = 25
_FEW_REQUESTS: Final = 500
_NAMES_OF_A_TREND: Final = 200
#: A limit on a change needs so much load.
_COMPARABLE_S: Final = 12


class Load(NamedTuple):
    """A load of the locustfile. Its result must show all `requests`."""

    requests: int = _FEW_REQUESTS
    options: Sequence[object] = ()
    limits: Sequence[str] = ("p95 < 10s",)
    users: int = 10
    #: The least duration, which think times fill.
    seconds: float = 0


class Input(NamedTuple):
    """What grows. It is a load, or else a statement that writes `size` things into `run`, a `RunDirectory`."""

    size: int
    interfaces: str
    load: Callable[[int], Load] | None = None
    generate: str = ""
    exit_code: int = 0
    #: The largest that swarmproof accepts.
    most: int | None = None


def _stages(size: int) -> Load:
    rate = ", ".join(f"{size * (4 + number % 2 * 2)} for {4 / size}s" for number in range(size))
    return Load(10 * size, ["--rate", rate])


def _queries(size: int) -> Load:
    queries = [f"--prometheus-query=q{number}=pool{number}" for number in range(size)]
    return Load(3000, ["--rate=500", "--prometheus=HOST", *queries], [f"max{{q{n}}} < 10" for n in range(size)])


_EACH: Final = ("p95{*} < 10s", "fail_ratio{class:Customer0, *} < 50%")
INPUTS: Final = {
    "names": Input(
        100,
        "locust run run_plan check report compare",
        lambda size: Load(size * _REQUESTS_EACH, [f"--max-names={size}"], _EACH, seconds=_COMPARABLE_S),
    ),
    "limits": Input(
        20,
        "run capacity check",
        lambda size: Load(limits=[f"p{50 + n % 40} over {n // 40 + 2}s < 10s" for n in range(size)]),
    ),
    "writes": Input(3000, "locust run check report", Load),
    "rows": Input(50_000, "run try", lambda _: Load()),
    "stages": Input(10, "run report compare", _stages, most=100),
    "failures": Input(500, "run report", lambda size: Load(2 * size, limits=["fail_ratio < 1%"]), exit_code=4),
    "queries": Input(2, "run check report", _queries, most=20),
    "classes": Input(20, "run try report compare", lambda size: Load(size * 5 * _REQUESTS_EACH, users=size)),
    "metrics": Input(10, "run report compare", lambda size: Load(size * _REQUESTS_EACH), most=100),
    "values": Input(5, "run report", lambda size: Load(size * 100, ["--split-by=X-Node"]), most=50),
    "users": Input(200, "locust run", lambda size: Load(2 * size, users=size, seconds=2)),
    "seconds": Input(200, "check report compare", generate="long_run.generate(run.path, size, 1000)"),
    "marks": Input(10, "check report", generate="add_marks(run, size)", most=100),
    "operations": Input(
        20_000,
        "check report export check_history",
        generate="long_history.generate(run, size, size // 100, 'linearizable', loses_all=False)",
    ),
    "edits": Input(20_000, "check report", generate="ledger.generate_values(run.path, size)", exit_code=1),
    "runs": Input(10, "trend"),
}
#: The smallest inputs, as the arguments of an interface.
FLOOR: Final = ("limits", 1)
FLOORS: Final = {"trend": ("runs", 1), "export": ("operations", 100), "check_history": ("operations", 100)}

_GENERATE: Final = """
import pathlib, sys
from benchmarks import ledger, long_history, long_run
from swarmproof.records.integrity.file_list import write_file_list
from swarmproof.records.marks import add_later
from swarmproof.records.run_directory import RunDirectory
from swarmproof.report.outcome import check_path
from swarmproof.report.text.printer import Printer

def add_marks(run, size):
    long_run.generate(run.path, 600, 100, with_faults=False)
    check_path(run.path, Printer())
    for number in range(size):
        add_later(run, f"mark {number}", 30 + 500 * number / size)

run, size = RunDirectory(pathlib.Path(sys.argv[1])), int(sys.argv[2])
exec(sys.argv[3])
write_file_list(run)
sys.exit(check_path(run.path, Printer()))
"""
_RUN_PLAN: Final = """
import sys, swarmproof
locustfile, host, size, requests, *limits = sys.argv[1:]
plan = {"load": {"locustfile": locustfile, "options": {"max_names": int(size)}}}
result = swarmproof.run_plan(
    plan, host=host, users=10, iterations=int(requests), thresholds=limits, tolerate=["lag"], out="other"
)
print(result.total.count, "requests")
sys.exit(result.exit_code)
"""
_CHECK_HISTORY: Final = """
import sys, swarmproof
verdict = swarmproof.check_history(swarmproof.read_jsonl(sys.argv[1]))
print(verdict.verdict, verdict.operations)
"""


@dataclass
class Bench:
    """Runs commands in a folder. Each is measured once, and the stored runs are shared among the rows."""

    folder: Path
    host: str
    _costs: dict[tuple[str, str, int], Cost] = field(default_factory=dict)

    def cost(self, interface: str, kind: str, size: int) -> Cost:
        if (key := (interface, kind, size)) not in self._costs:
            self._costs[key] = cost_of(getattr(self, f"_{interface}")(kind, size), self.folder)
        return self._costs[key]

    def _stored(self, kind: str, size: int) -> Path:
        path, source = self.folder / f"{kind}-{size}" / "latest", INPUTS[kind]
        if not path.exists() and source.load:
            self.cost("run", kind, size)
        elif not path.exists():
            arguments = ["-c", _GENERATE, path, size, source.generate]
            cost_of(Command(arguments, "verdict", source.exit_code), ROOT)
        return path

    def _script(self, kind: str, size: int) -> tuple[Load, dict[str, str]]:
        """Return the load and the variables of the locustfile."""
        if kind == "rows":
            with (self.folder / f"rows-{size}.csv").open("w", encoding="utf-8") as file:
                file.writelines(f"code{number},owner{number}\n" for number in range(size + 1))
        load_of = INPUTS[kind].load
        assert load_of
        load = load_of(size)
        return load, {"INPUT": kind, "SIZE": str(size), "WAIT_S": str(load.seconds * load.users / load.requests)}

    def _loading(self, arguments: Sequence[object], kind: str, size: int) -> Command:
        load, variables = self._script(kind, size)
        options = [str(option).replace("HOST", self.host) for option in load.options]
        options += [f"--threshold={limit}" for limit in load.limits]
        users = ["-u", load.users, "-r", load.users, f"--iterations={load.requests}", "--tolerate=lag"]
        words = [*arguments, "-H", self.host, *users, *options]
        return Command(words, self._total(kind, size), INPUTS[kind].exit_code, variables)

    def _total(self, kind: str, size: int) -> str:
        """Return a pattern for the number of requests of a load, or for the verdict of a generated run."""
        load = INPUTS[kind].load
        return rf"\b{load(size).requests:,}\b".replace(",", r"\s?") if load else r"verdict +(IN)?VALID"

    def _locust(self, kind: str, size: int) -> Command:
        return self._loading(["-m", "locust", "--headless", "--only-summary", "-f", _LOCUSTFILE], kind, size)

    def _run(self, kind: str, size: int) -> Command:
        return self._loading([*_OURS, "run", _LOCUSTFILE, f"--out={kind}-{size}"], kind, size)

    def _run_plan(self, kind: str, size: int) -> Command:
        load, variables = self._script(kind, size)
        arguments = ["-c", _RUN_PLAN, _LOCUSTFILE, self.host, size, load.requests, *load.limits]
        return Command(arguments, f"{load.requests} requests", 0, variables | {"WAIT_S": "0"})

    def _try(self, kind: str, size: int) -> Command:
        last = f"Customer{size - 1 if kind == 'classes' else 0}"
        return Command([*_OURS, "try", _LOCUSTFILE, "-H", self.host], last, 0, self._script(kind, size)[1])

    def _capacity(self, kind: str, size: int) -> Command:
        """The search has one step and its confirmation."""
        load, variables = self._script(kind, size)
        options = ["--by=rate", "--max-rate=20", "--tolerate=lag", *(f"--threshold={one}" for one in load.limits)]
        arguments = [*_OURS, "capacity", _LOCUSTFILE, "-H", self.host, *options, "--out=other"]
        return Command(arguments, "at least 20", 0, variables)

    def _check(self, kind: str, size: int) -> Command:
        arguments = [*_OURS, "check", self._stored(kind, size), "--no-store"]
        return Command(arguments, self._total(kind, size), INPUTS[kind].exit_code)

    def _report(self, kind: str, size: int) -> Command:
        return Command([*_OURS, "report", self._stored(kind, size), "--markdown=run.md"], self._total(kind, size))

    def _compare(self, kind: str, size: int) -> Command:
        run, load = self._stored(kind, size), INPUTS[kind].load
        limits = [] if load and load(size).seconds < _COMPARABLE_S else ["--fail-if=p50{*} > +100%"]
        return Command([*_OURS, "compare", run, run, *limits, "--html=compare.html"], "\npage +compare.html")

    def _trend(self, _: str, size: int) -> Command:
        run, copies = self._stored("names", _NAMES_OF_A_TREND), [f"copies/run-{number}" for number in range(size)]
        for copy in copies:
            if not (self.folder / copy).exists():
                shutil.copytree(run, self.folder / copy, copy_function=lambda old, new: Path(new).hardlink_to(old))
        return Command([*_OURS, "trend", *copies], rf"run-{size - 1}\b")

    def _export(self, kind: str, size: int) -> Command:
        return Command([*_OURS, "export", self._stored(kind, size), f"-o{size}.jsonl"], f"{size} operations")

    def _check_history(self, kind: str, size: int) -> Command:
        self.cost("export", kind, size)
        return Command(["-c", _CHECK_HISTORY, f"{size}.jsonl"], f"^valid {size}\n")
