"""The defaults of the options for times, which clients also use where there are no options."""

from typing import Final

REPLY_TIMEOUT_S: Final = 5.0
CONNECT_DEADLINE_S: Final = 5.0  # all attempts of one open()
BREAKER_RESET_S: Final = 60.0
#: Enough for the common scrape intervals of 15 and 30 s.
METRICS_WAIT_S: Final = 35.0
