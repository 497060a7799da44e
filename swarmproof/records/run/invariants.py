"""How the results of `@invariant` functions are stored in run.json."""

from typing import Final

#: The key of a list of {"name", "outcome", "message"}, and the possible outcomes.
INVARIANTS: Final = "invariants"
#: A message says why other instances of the application were not checked.
HELD: Final = "held"
VIOLATED: Final = "violated"
UNDECIDED: Final = "undecided"
#: It read variables or files that only workers had changed. The message names them.
BLIND: Final = "blind"

#: The kinds of observation that the checks of invariants report.
WORKER_ONLY_STATE: Final = "worker-only state"
UNTESTED_INVARIANTS: Final = "untested invariants"
