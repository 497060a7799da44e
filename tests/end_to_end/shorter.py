"""Runs shipped plans, shortened or unedited."""

import os
import sys
from collections.abc import Iterable, Mapping
from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

from swarmproof.supervisor.plan.built_in import plan_files
from tests.support.real_runs import Result, real_run


def run_shorter(
    names: Iterable[str], shorter: Mapping[str, str], directory: Path, until: str | None = None
) -> dict[str, Result]:
    """Run these plans in `directory/NAME`, all at the same time: they mostly wait.

    `shorter`: what stands in them, and what does instead. What follows `until` is left out.
    """

    def run(name: str) -> Result:
        text = plan_files()[name].read_text()
        if until is not None:
            assert until in text
            text = text.partition(until)[0]
        for shown, typed in shorter.items():
            assert shown in text
            text = text.replace(shown, typed)
        (directory / name).mkdir()
        (directory / name / "mine.toml").write_text(text)
        done = real_run(directory / name, "mine.toml", rate=None)
        assert (directory / name / "runs" / "latest").exists(), done.stdout + done.stderr
        return done

    names = list(names)
    with ThreadPoolExecutor() as pool:
        return dict(zip(names, pool.map(run, names), strict=True))


def run_unedited(plan: str | Path, directory: Path, *, host: str = "", env: Mapping[str, str] | None = None) -> Result:
    """Run a plan as its user would, with the virtual environment activated, in `directory/NAME`."""
    (folder := directory / Path(plan).stem).mkdir()
    path = os.pathsep.join([str(Path(sys.executable).parent), *os.get_exec_path(), "/usr/sbin"])
    return real_run(folder, plan, *(["--host", host] if host else []), rate=None, env={"PATH": path, **(env or {})})
