"""The labels by which runs and `swarmproof clean` recognize their objects."""

from typing import Final

#: The user sets this to `FAULTS_ALLOWED` on an existing namespace to permit faults in it.
FAULTS: Final = "swarmproof/faults"
FAULTS_ALLOWED: Final = "allowed"
#: On every object that a run creates for itself. The value identifies the run.
RUN: Final = "swarmproof/run"
#: What such an object is for: "namespace", "worker" or "migration".
ROLE: Final = "swarmproof/role"


def agent_name(run: str, suffix: str) -> str:
    """An ephemeral container has no labels, so its name identifies the run. `suffix` has no hyphen."""
    return f"swarmproof-{run}-{suffix}"


def run_of_agent(name: str) -> str:
    """The inverse of `agent_name`; "" for any other container."""
    return name.removeprefix("swarmproof-").rpartition("-")[0] if name.startswith("swarmproof-") else ""
