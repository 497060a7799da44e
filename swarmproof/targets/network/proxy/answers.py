"""Whether an external HTTP service answers the requests that a link passes to it."""

import re
from typing import Final

#: What the TLS front ends of nginx, Go and Apache write in a 400 to a client that they do not let through.
_TLS_REFUSAL: Final = re.compile(
    rb"plain HTTP request was sent to HTTPS port|HTTP request to an HTTPS server|speaking plain HTTP to an SSL"
    rb"|No required SSL certificate was sent"
)


class Answers:
    """The counts of all connections of one link. `problem` is the latest reason for a missing answer."""

    def __init__(self) -> None:
        self.asked = self.answered = 0
        self.problem = ""
        #: Set while a fault hides the replies, for which the service is not to blame.
        self.is_cut = False

    def note_request(self) -> None:
        self.asked += not self.is_cut

    def note_reply(self) -> None:
        self.answered += 1

    def is_refusal(self, body: bytes) -> bool:
        """Take back the reply with status 400 to which this belongs, if it only refuses the connection."""
        if found := _TLS_REFUSAL.search(body):
            self.answered -= 1
            self.problem = f'it replied 400, "{found[0].decode()}"'
        return found is not None
