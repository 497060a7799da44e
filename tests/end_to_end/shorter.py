"""Built-in plans, shortened: what they show has to show in seconds."""

import subprocess
from collections.abc import Iterable, Mapping
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from swarmproof.running.plan.schema import plan_files
from tests.support.leftovers import swarmproof


def run_shorter(
    names: Iterable[str], shorter: Mapping[str, str], directory: Path, until: str | None = None
) -> dict[str, "subprocess.CompletedProcess[str]"]:
    """Run these plans in `directory/NAME`, all at the same time: they mostly wait.

    `shorter`: what stands in them, and what does instead. What follows `until` is left out.
    """

    def run(name: str) -> "subprocess.CompletedProcess[str]":
        text = plan_files()[name].read_text()
        if until is not None:
            assert until in text
            text = text.partition(until)[0]
        for shown, typed in shorter.items():
            assert shown in text
            text = text.replace(shown, typed)
        (directory / name).mkdir()
        (directory / name / "mine.toml").write_text(text)
        done = swarmproof("run", "mine.toml", directory=directory / name, timeout_s=200)
        assert (directory / name / "runs" / "latest").exists(), done.stdout + done.stderr
        return done

    names = list(names)
    with ThreadPoolExecutor() as pool:
        return dict(zip(names, pool.map(run, names), strict=True))
