"""The outcomes of `@invariant` functions, as run.json stores them."""

from typing import Final

#: A message says why other instances of the application were not checked.
HELD: Final = "held"
VIOLATED: Final = "violated"
UNDECIDED: Final = "undecided"
#: It read variables or files that only workers had changed. The message names them.
BLIND: Final = "blind"

#: The kinds of observation that the checks of invariants report.
WORKER_ONLY_STATE: Final = "worker-only state"
UNTESTED_INVARIANTS: Final = "untested invariants"
