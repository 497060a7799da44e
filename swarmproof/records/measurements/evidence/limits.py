"""How much of each kind of evidence is kept."""

from typing import Final

#: Different exceptions, and different reasons, that are kept apart; what is beyond is counted under OTHERS.
KINDS_KEPT: Final = 100
#: The same for addresses: a cluster has many.
ADDRESSES_KEPT: Final = 1000
#: Enough to tell one page for each new object from a few pages for errors.
DIVERSIONS_KEPT: Final = 4
#: Characters kept of a message: it may hold a whole reply.
TEXT_KEPT: Final = 300

OTHERS: Final = "others"

#: A user that has waited for less when it is stopped does not count as blocked.
BLOCKED_AFTER_S: Final = 1.0
