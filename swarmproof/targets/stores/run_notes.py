"""The note that a run keeps in an existing cluster. It proves that data is ours, and shows whether the run has ended.

On the machine of the run its process decides that. Elsewhere the note's age does: it is renewed during the load.
"""

import json
import re
import secrets
import time
from typing import Final, NamedTuple

from swarmproof.core.process_identity import is_here, process_namespace

RENEW_EVERY_S: Final = 30.0
#: Longer than the final reads, during which the note is not renewed.
EXPIRES_AFTER_S: Final = 600.0
_PREFIX: Final = "swarmproof run "


def new_mark() -> str:
    return secrets.token_hex(4)


def is_mark(text: str) -> bool:
    """Marks become parts of names and patterns, so nothing else may be taken for one."""
    return re.fullmatch(r"[0-9a-f]{8}", text) is not None


class RunNote(NamedTuple):
    """`process` is "" when the run has ended and kept its data."""

    namespace: str
    process: str
    written_at: float

    @classmethod
    def now(cls, process: str) -> RunNote:
        return cls(process_namespace(), process, time.time())

    @classmethod
    def parse(cls, stored: object) -> RunNote | None:
        """None for anything that swarmproof did not write."""
        text = stored.decode(errors="replace") if isinstance(stored, bytes) else stored
        if not isinstance(text, str) or not text.startswith(_PREFIX):
            return None
        try:
            fields = json.loads(text.removeprefix(_PREFIX))
            return cls(str(fields["namespace"]), str(fields["process"]), float(fields["written_at"]))
        except ValueError, TypeError, KeyError, RecursionError:
            return None

    def __str__(self) -> str:
        return _PREFIX + json.dumps(self._asdict())

    def why_active(self) -> str:
        """Why the run may still need its data; "" if it has ended."""
        if not self.process:
            return ""
        if self.namespace and self.namespace == process_namespace():
            return f"it is still running (pid {self.process.split()[0]})" if is_here(self.process) else ""
        age_s = max(time.time() - self.written_at, 0)
        return f"it was running on another machine {age_s:.0f} s ago" if age_s < EXPIRES_AFTER_S else ""
