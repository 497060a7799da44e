"""Whether the main job reports the cluster's recovery, and not that of its client.

    python -m benchmarks.recovery [--runs 20]

Each run is plain `locust`. Its reported recovery is compared with the first write of the supervisor's probe, which is
a separate client. The exit code is 1 if a run is not VALID, or reports over 0.5 s more. It needs a quiet machine.
"""

import argparse
import math
import shutil
import subprocess
import sys
import tempfile
from pathlib import Path
from typing import Final

from swarmproof.records.run_directory import RunDirectory
from swarmproof.report.reading import read_contents
from swarmproof.report.topics.recovery import injected, recovery_time

MAX_EXCESS_S: Final = 0.5
MAIN_JOB: Final = Path(__file__).resolve().parents[1] / "locustfiles" / "_main.py"


def measure(folder: Path, seconds: int) -> tuple[int, float, float]:
    """Return the exit code, the reported recovery and the probe's time, both at worst. A missing figure is NaN."""
    load = ["--headless", "-u", "20", "-r", "20", "-t", f"{seconds}s"]
    with (folder / "console.log").open("w") as log:
        command = [sys.executable, "-m", "locust", "-f", str(MAIN_JOB), *load]
        code = subprocess.run(command, cwd=folder, stdout=log, stderr=log, check=False).returncode
    if not (run := folder / "runs" / "latest").exists():
        return code, math.nan, math.nan
    contents = read_contents(RunDirectory.open(run))
    reported_s = recovery_time(contents).after_s
    probes_s = filter(None, (fault.figures.get("probe_ack_s") for fault in injected(contents)))
    return code, math.nan if reported_s is None else reported_s, max(probes_s, default=math.nan)


def main() -> int:
    parser = argparse.ArgumentParser(description=__doc__, formatter_class=argparse.RawDescriptionHelpFormatter)
    parser.add_argument("--runs", type=int, default=20)
    parser.add_argument("--seconds", type=int, default=30, help="the length of each load")
    options, passed = parser.parse_args(), 0
    print("| run | exit code | reported s | probe s | excess s |\n|---|---|---|---|---|")
    for number in range(1, options.runs + 1):
        folder = Path(tempfile.mkdtemp(prefix="recovery-"))
        code, reported_s, probe_s = measure(folder, options.seconds)
        print(f"| {number} | {code} | {reported_s:.2f} | {probe_s:.2f} | {reported_s - probe_s:.2f} |", flush=True)
        if code == 0 and reported_s - probe_s <= MAX_EXCESS_S:
            passed += 1
            shutil.rmtree(folder)
        else:
            print(f"run {number} is kept in {folder}", file=sys.stderr)
    print(f"\n{passed} of {options.runs} runs were valid and within {MAX_EXCESS_S} s")
    return int(passed < options.runs)


if __name__ == "__main__":
    sys.exit(main())
