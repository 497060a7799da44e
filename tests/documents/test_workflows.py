"""The workflows in docs/guides/ci.md are YAML of the right shape, and a scene executes each of their commands."""

from typing import Any

from tests.documents.commands import all_blocks, steps_of
from tests.support.components import yaml_data


def test_every_command_of_the_workflows_is_where_a_runner_looks_for_it() -> None:
    github, gitlab = [
        block for block in all_blocks() if block.document == "docs/guides/ci.md" and block.info[:4] == "yaml"
    ]
    assert _of_github(yaml_data(github.text)) == [shown.command for shown in steps_of(github)]
    assert _of_gitlab(yaml_data(gitlab.text)) == [shown.command for shown in steps_of(gitlab)]


def _of_github(workflow: dict[str, Any]) -> list[str]:
    (job,) = workflow["jobs"].values()
    return [step["run"] for step in job["steps"] if "run" in step]


def _of_gitlab(workflow: dict[str, Any]) -> list[str]:
    (job,) = workflow.values()
    return [*job["before_script"], *job["script"]]
