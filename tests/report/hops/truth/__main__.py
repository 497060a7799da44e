"""Prints each figure of the cases as recorded, and as logged.

python -m tests.report.hops.truth [CASE...]
"""

import io
import sys
import tempfile
from contextlib import redirect_stdout
from pathlib import Path

from tests.report.hops.truth.cases import CASES
from tests.report.hops.truth.comparing import compare


def main() -> None:
    if unknown := set(sys.argv[1:]) - CASES.keys():
        sys.exit(f"unknown case {min(unknown)}; choose from {', '.join(CASES)}")
    print(
        "| case, recorded / logged | calls/s | replies/s | unanswered | oldest, s | not accepted | seconds in a row |"
    )
    print("|---|--:|--:|--:|--:|--:|--:|")
    for name in sys.argv[1:] or CASES:
        with tempfile.TemporaryDirectory() as folder, redirect_stdout(console := io.StringIO()):
            try:
                services = compare(CASES[name], Path(folder))
            except AssertionError:
                print(console.getvalue(), file=sys.stderr)
                raise
        for service in services:
            pairs = zip(service.recorded, service.logged, (1, 1, 1, 2, 1), strict=True)
            cells = [
                "-" if logged is None else f"{ours:.{digits}f} / {logged:.{digits}f}" for ours, logged, digits in pairs
            ]
            cells.append(f"{sum(row.length_s for row in service.rows) / len(service.rows):.1f}")
            print("|", " | ".join([name + f", at {service.service}" * (len(services) > 1), *cells]), "|", flush=True)


if __name__ == "__main__":
    main()
