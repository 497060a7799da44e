"""The labels by which runs and `swarmproof clean` recognize their objects."""

import re
from collections.abc import Mapping
from typing import Final

#: The user sets this to `FAULTS_ALLOWED` on an existing namespace to permit faults in it.
FAULTS: Final = "swarmproof/faults"
FAULTS_ALLOWED: Final = "allowed"
#: On every object that a run creates for itself. The value identifies the run.
RUN: Final = "swarmproof/run"
#: What such an object is for: "namespace", "worker", "relay" or "migration".
ROLE: Final = "swarmproof/role"


def is_migration(labels: Mapping[str, str]) -> bool:
    """A migration's pod has the labels of its workload, but gets no requests."""
    return labels.get(ROLE) == "migration"


def agent_name(run: str, suffix: str) -> str:
    """An ephemeral container has no labels, so its name identifies the run. `suffix`: a word, and 4 hex digits."""
    return f"swarmproof-{run}-{suffix}"


def run_of_agent(name: str) -> str:
    """The inverse of `agent_name`; "" for any other container."""
    found = re.fullmatch(r"swarmproof-([0-9a-f]+)-[a-z]+[0-9a-f]{4}", name)
    return found[1] if found else ""
