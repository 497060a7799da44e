"""A testbed of commands, and the run of a plan that has them."""

from pathlib import Path
from typing import Any

from swarmproof.records.run_directory import RunDirectory
from swarmproof.supervisor.testbed import Testbed
from swarmproof.systems.command.config import CommandTable
from tests.support.programs import SWARMPROOF

RUN = SWARMPROOF.with_arguments("run", "plan.toml", "--out", "runs")


def supervisor(folder: Path, **targets: dict[str, Any]) -> Testbed:
    tables = [CommandTable(kind="command", name=name, **keys).relative_to(folder) for name, keys in targets.items()]
    return Testbed(RunDirectory.create(folder / "runs", "test"), tables, seed=1, say=lambda _: None)
