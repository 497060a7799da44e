"""The stored data of each release, in data/COMMIT/.

`runs.tar.gz` has its runs, with relative paths and without HTML files. `figures.json` has commands in the order in
which they run, and what each gave. `tests/compat-corrections.toml` replaces the figures that a release got wrong.
"""

import json
import shutil
import tarfile
import tomllib
from dataclasses import dataclass
from pathlib import Path

DATA = Path(__file__).with_name("data")
CORRECTIONS = Path(__file__).parents[1] / "compat-corrections.toml"


@dataclass(frozen=True)
class Release:
    commit: str
    version: str
    #: The folders of its archive.
    runs: str
    #: Further keys of the JSON whose texts are figures, and further keys that name a row. See `figures.flatten`.
    words: str = ""
    row_keys: str = ""
    #: Whether the `check` of a correction begins with the commit.
    has_prefix: bool = True

    def unpack(self, folder):
        shutil.copytree(DATA / self.commit, folder, dirs_exist_ok=True)
        with tarfile.open(folder / "runs.tar.gz") as archive:
            archive.extractall(folder)
        if self.commit == "2c2e79b":  # its figures include those of the first run
            FIRST.unpack(folder / "first")
            (folder / "first/run").rename(folder / "raft")

    def recorded(self):
        """Return the figures of each command, as they were recorded."""
        return json.loads((DATA / self.commit / "figures.json").read_bytes())

    def check_name(self, command):
        return f"{self.commit}: {command}" if self.has_prefix else command

    def expected(self):
        """Return the figures of each command, with their corrections."""
        figures, rows = self.recorded(), corrections()
        for command in figures:
            for row in rows:
                if row["check"] == self.check_name(command):
                    figures[command] |= row["figures"]
        return figures


def corrections():
    return tomllib.loads(CORRECTIONS.read_text(encoding="utf-8"))["correction"]


#: It has no figures.json, but the export of its run and the data directory of a Raft node.
FIRST = Release("aa1d0a8", "0.1.0", "node run")
SEARCHES = Release("b1843e1", "0.1.0", "capacity cluster explore graph program repeat shrink", has_prefix=False)
WITH_FIGURES = (
    Release(
        "2c2e79b",
        "0.1.0",
        "http http-slower http-wrong lost queue transactions transactions-invalid",
        has_prefix=False,
    ),
    SEARCHES,
    Release("1eac178", "0.2.0", "api rollout values"),
    Release("ab78297", "0.3.0", "calls forms plan", "value label effect", "limit kind subject"),
    Release("24b8f83", "0.4.0", "fleet lost-worker nodes", "value status request", "limit task"),
    Release("dcb625e", "0.5.0", "day killed stalled", "value rate_counts ending bodies last", "limit"),
    Release(
        "7755ab3",
        "0.6.0",
        "eased jam market",
        "value kind after service user_class unit user iteration own",
        "limit user_class number",
    ),
    Release(
        "a17cc7c",
        "0.7.0",
        "main ramp staging",
        "value kind until user_class unit header slower failing split_value build label_build",
        "limit user_class number begin_s response_ms",
    ),
    Release("e5e8ea3", "0.8.0", "base buyers lost main members new", "value kind effect says", "limit user_class"),
)
RELEASES = (FIRST, *WITH_FIGURES)
