"""The defaults of the options for timeouts, which every load process has even if it opens none of our connections."""

from typing import Final

REPLY_TIMEOUT_S: Final = 5.0
CONNECT_DEADLINE_S: Final = 5.0  # all attempts of one open()
