"""Install the applications, run the cases, and print one table. It tests the swarmproof beside this Python."""

import argparse
import json
import os
import shutil
import signal
import subprocess
import sys
import time
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from tests.field.case import Case, cases
from tests.field.comparison import Result

#: Several times what the slowest case takes.
_CASE_TIMEOUT_S = 900
#: The case has only a loopback, and its processes end when this one does.
_ISOLATED = ("setpriv", "--pdeathsig=KILL", "unshare", "--net", "--pid", "--mount-proc", "--kill-child")
_ROW = "{:28}{:9}{:12}{:18}{:>10}{:>14}{:>8}{:>9}  {}"


def _run(case: Case, place: Path) -> tuple[Result, float]:
    folder = place / "cases" / case.name
    shutil.rmtree(folder, ignore_errors=True)
    folder.mkdir(parents=True)
    package, console = place / "packages" / case.application.name, folder / "console.txt"
    command = [*_ISOLATED, sys.executable, "-m", "tests.field.case", case.name, package, folder]
    env = {"PATH": os.environ["PATH"], "HOME": str(folder), "LANG": "C.UTF-8"}
    began_s = time.monotonic()
    with console.open("w") as output:
        try:
            streams = {"stdin": subprocess.DEVNULL, "stdout": output, "stderr": output}
            subprocess.run(command, env=env, timeout=_CASE_TIMEOUT_S, check=True, **streams)
            result = Result(**json.loads((folder / "result.json").read_text()))
        except subprocess.TimeoutExpired:
            result = Result(mismatches=[f"it did not end within {_CASE_TIMEOUT_S} s"])
        except subprocess.CalledProcessError:
            result = Result(mismatches=[console.read_text().strip().rpartition("\n")[2]])
    print(f"{case.name} failed:\n{console.read_text()}" if result.mismatches else f"{case.name} passed", flush=True)
    return result, time.monotonic() - began_s


def main() -> int:
    parser = argparse.ArgumentParser(".ci/field", description=__doc__)
    parser.add_argument("words", nargs="*", metavar="WORD", help="run the cases whose names contain one of these")
    parser.add_argument("--jobs", type=int, default=3, help="how many cases run at once; they mostly wait")
    arguments = parser.parse_args()
    if unknown := [word for word in arguments.words if not any(word in name for name in cases())]:
        parser.error(f"no case has {unknown[0]!r} in its name: {', '.join(cases())}")
    selected = [case for name, case in cases().items() if any(word in name for word in arguments.words or [""])]
    place = Path(os.environ["FIELD_DIR"]).resolve()
    for case in selected:
        case.application.package.install(place / "packages" / case.application.name)
    with ThreadPoolExecutor(arguments.jobs) as pool:
        results = list(pool.map(lambda case: _run(case, place), selected))

    print("\nEach count is swarmproof's / the application's.")
    print(
        _ROW.format("case", "version", "language", "verdict", "requests", "acknowledged", "lost", "seconds", "result")
    )
    for case, (result, seconds) in zip(selected, results, strict=True):
        subject = (case.name, case.application.package.version, case.application.language)
        figures = (result.verdict, result.requests, result.acknowledged, result.lost, round(seconds))
        print(
            _ROW.format(*subject, *figures, "WRONG" if result.mismatches else "right"), *result.mismatches, sep="\n    "
        )
    failed = sum(bool(result.mismatches) for result, _ in results)
    print(f"{len(results) - failed} passed, {failed} failed")
    return int(failed > 0)


if __name__ == "__main__":
    signal.signal(signal.SIGINT, signal.SIG_DFL)  # the pool would wait for its cases
    sys.exit(main())
