"""Adds commands to the figures of a release that `releases.py` lists.

python -m tests.stored.record COMMIT "check main --json --no-store" "report main --exports --markdown summary.md"
"""

import json
import re
import sys
from contextlib import chdir
from pathlib import Path
from tempfile import TemporaryDirectory

from tests.stored.figures import figures_of
from tests.stored.releases import DATA, WITH_FIGURES

#: Answers, verdicts, limits and counts. Other evidence may change.
HELD = re.compile(
    r"^(exit|exit_code|verdict)$|^answers/\w+/value|^checks/[^/]+/verdict$|/results/.*/(holds|measured)$"
    r"|/evidence/(acknowledged\w*|indeterminate|lost|lost_writes|duplicated|violations|operations)$"
    r"|/recovery/faults/.*_s$|/faults/\d+/(kind|took_effect)$|^(failed or|in the page|rows/)"
)


def record(commit, *commands):
    (release,) = (release for release in WITH_FIGURES if release.commit == commit)
    file = DATA / commit / "figures.json"
    figures = release.recorded() if file.exists() else {}
    with TemporaryDirectory() as folder, chdir(folder):
        release.unpack(Path(folder))
        for command in [*figures, *commands]:  # a command may read what an earlier one wrote
            found = figures_of(release, command)
            held = {path: value for path, value in found.items() if HELD.search(path) and value != "not applicable"}
            figures.setdefault(command, held)
    file.write_text(json.dumps(figures, indent=0) + "\n", encoding="utf-8")


if __name__ == "__main__":
    record(*sys.argv[1:])
