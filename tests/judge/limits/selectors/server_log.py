"""The figures in the server's log, and those in the verdict."""

import json
import math
from pathlib import Path

SERVER, USERS = Path(__file__).parent / "server.py", Path(__file__).parent / "users.py"
#: Histograms have three digits.
ROUNDING = 1.002


def lines_of(path):
    return [json.loads(line) for line in path.read_text().splitlines()]


def percentile(values, percent):
    return sorted(values)[math.ceil(len(values) * percent / 100) - 1]


def results_of(result):
    return {row["limit"].rpartition("} ")[0] + "}": row for row in result.check("thresholds")["evidence"]["results"]}
