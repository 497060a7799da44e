"""A master's messages about joining workers, which must reach the console also under a supervisor."""

import logging
from contextlib import suppress
from typing import Final

from swarmproof.load.startup.script_output import announce_fleet
from swarmproof.records.plain_text import printable

logger = logging.getLogger("swarmproof.fleet")

#: Peers decide how many there are, and parts of their text.
_MAX_NOTICES: Final = 200
MAX_PEER_CHARS: Final = 2000


class _Notices:
    def __init__(self) -> None:
        self.is_supervised = False
        self._shown: set[str] = set()

    def show(self, text: str, level: int = logging.WARNING) -> None:
        """Show each text once."""
        if (text := printable(text[:MAX_PEER_CHARS])) in self._shown or len(self._shown) >= _MAX_NOTICES:
            return
        self._shown.add(text)
        if len(self._shown) == _MAX_NOTICES:
            text += " (further messages about joining workers are not shown)"
        self.write(text, level)

    def write(self, text: str, level: int = logging.INFO) -> None:
        """Show a text that no peer has caused."""
        if self.is_supervised:
            with suppress(OSError):  # a full disk must not end the greenlets that serve the channel
                announce_fleet(text)
        else:
            logger.log(level, "%s", text)


NOTICES: Final = _Notices()
