"""How the results of `@invariant` functions are stored in run.json."""

from typing import Final

#: The key of a list of {"name", "outcome", "message"}, and the possible outcomes.
INVARIANTS: Final = "invariants"
HELD: Final = "held"
VIOLATED: Final = "violated"
UNDECIDED: Final = "undecided"
