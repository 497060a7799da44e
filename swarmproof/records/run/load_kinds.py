"""The kinds of observations that concern the locustfile, its clients and the processes that run them."""

from typing import Final

from swarmproof.core.message import Message

FAILED_ASSERT: Final = "failed assert"
UNFINISHED_CHECK: Final = "unfinished check"
SCRIPT_EXCEPTION: Final = "exception"
INTERNAL_ERROR: Final = "internal error"
MACHINE_FAILURE: Final = "failure of the machine"
CUT_RESPONSE: Final = "response cut short"
UNFINISHED_BODY: Final = "unfinished body"
RESENT_REQUEST: Final = "request sent again"
OTHER_PROTOCOL: Final = "other protocol"
FAST_REQUESTS_UNUSED: Final = "fast requests unused"
OPTIMIZATION_UNUSED: Final = "optimization unused"
LATE_REPLY: Final = "late reply"
CUT_IDS: Final = "ids cut short"
UNRETURNED_IDS: Final = "ids not returned"
REFUSED_CERTIFICATE: Final = "certificate refused"
ALTERED_ECHO: Final = "altered echo"
EARLY_END: Final = "early end"
ABORTED_LOAD: Final = "aborted load"
STATISTICS_RESET: Final = "statistics reset"
BLOCKED_USERS: Final = "blocked users"
UNTIMED_EVENTS: Final = "untimed events"
SETUP_NOT_REPEATED: Final = "on_start not repeated"
NOT_RECONNECTED: Final = "not reconnected"
DOUBTFUL_ASSERT: Final = "doubtful assert"
ACCEPTED_ERRORS: Final = "accepted errors"
DIFFERENT_SCRIPT: Final = "different script"
DIFFERENT_FILES: Final = "different files"
MISSING_VARIABLE: Final = "missing variable"
SLOW_STOP: Final = "slow stop"

#: Ends the reason of each finding that `SETUP_NOT_REPEATED` puts in doubt.
_NO_SETUP: Final = "users reconnected without repeating the requests of on_start"
SETUP_REMEDY: Final = Message(
    _NO_SETUP, "move those requests from on_start to on_connect", details=f"{_NO_SETUP} (send them in on_connect)"
)


#: The next step after `UNRETURNED_IDS`.
NARROW_IDS: Final = "if the server keeps ids in 32 bits, set id_bits = 31 in the user class; otherwise see its log"
