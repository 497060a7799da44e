"""The files through which Locust and the supervisor coordinate the audit: the reading of ledgers and invariants.

Locust writes the status. The supervisor creates one empty file when all faults are healed.
"""

import json
from dataclasses import asdict, dataclass, field
from pathlib import Path
from typing import Final

from swarmproof.records.run_directory import RunDirectory, write_atomically

LOADING: Final = "loading"
READY: Final = "ready"
DONE: Final = "done"

#: The key in run.json of a list of {"name", "outcome", "message"}, and the outcomes.
INVARIANTS: Final = "invariants"
HELD: Final = "held"
VIOLATED: Final = "violated"
UNDECIDED: Final = "undecided"


@dataclass
class AuditStatus:
    stage: str = LOADING
    #: Why scheduled faults must wait, and until when at most (monotonic clock).
    hold: str = ""
    hold_until_s: float = 0.0
    #: All console lines so far.
    lines: list[str] = field(default_factory=list)
    #: Increases while Locust's event loop runs.
    heartbeat: int = 0

    def write(self, run: RunDirectory) -> None:
        """Errors: OSError."""
        write_atomically(run.nodes_dir / ".audit.json", json.dumps(asdict(self)))

    @classmethod
    def read(cls, run: RunDirectory) -> "AuditStatus | None":
        """None if the locustfile has nothing to audit."""
        try:
            return cls(**json.loads((run.nodes_dir / ".audit.json").read_bytes()))
        except (OSError, ValueError, TypeError):
            return None


def healed_marker(run: RunDirectory) -> Path:
    return run.nodes_dir / ".healed"
