"""Commands in a plan that would act on the user's real stack instead of the run's project."""

import re
from typing import Final

from swarmproof.systems.compose.cli import Model

_DOCKER: Final = re.compile(r"(?<![\w.-])docker(?P<compose>[- ]compose)? +(?P<rest>[^;&|\n]*)")


def check_command(text: str, model: Model, *, knows_project: bool) -> None:
    """`knows_project`: it runs with the run's COMPOSE_PROJECT_NAME. Errors: ValueError."""
    real_names = {entry.get("container_name") for entry in model["services"].values()}
    for found in _DOCKER.finditer(text):
        words = [word.strip("\"'") for word in found["rest"].split()]
        if not found["compose"]:
            if named := next((word for word in words if word in real_names), None):
                raise ValueError(f"{named} is a container of your real stack; `init` and `leader` have {{container}}")
        elif not (knows_project and words[:1] == ["exec"]):
            raise ValueError(
                "this Compose command would act on your real stack; use a service listed in `jobs`, a built-in fault, "
                "or `docker compose exec` in the `init` or `leader` of the compose target"
            )
