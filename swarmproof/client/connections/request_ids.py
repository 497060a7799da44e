"""Request ids that look random, never repeat, and tell where they were born.

The protocol asks for unique random u64 ids. Drawn at random they would have to be remembered to tell a duplicate
reply from an unknown one. Instead each connection counts in a *lane* of its own, and the count is scrambled by
a bijection of the 64-bit numbers (a Weyl sequence: multiply by an odd constant, add a random start):

    id = start + STEP * (lane << 32 | count)    (mod 2**bits)

Unique for as long as a process lives, spread over the whole range, one addition each. And invertible: of any id
that comes back, `origin` tells the lane and number, so that every duplicate and every reply meant for another
connection is recognised, however old, without keeping a single id.
"""

import itertools
import os
from typing import TYPE_CHECKING, Any, ClassVar, Final, NamedTuple

from swarmproof.protocols.errors import LocalProtocolError

if TYPE_CHECKING:
    from locust import User

# 2**64 divided by the golden ratio, odd: consecutive ids land far apart (Knuth, TAOCP 6.4).
_STEP: Final = 0x9E3779B97F4A7C15
# Ids of one lane: at 100,000 requests a second on one connection they last twelve hours; a reconnect takes a new lane.
_COUNT_BITS: Final = 32
#: What a signed 32-bit integer holds, and what a double holds exactly.
SMALL_BITS: Final = 31
JSON_BITS: Final = 53


#: An id as text: a u64 in hexadecimal, the form of protocols whose ids are JSON strings.
HEX_CHARS: Final = 16


def from_hex(text: Any) -> int | None:
    """The number of an id that came back as text; None for what cannot be one of ours."""
    if not isinstance(text, str) or len(text) != HEX_CHARS:
        return None
    try:
        return int(text, 16)
    except ValueError:
        return None


class Origin(NamedTuple):
    """Where an id came from."""

    lane: int
    number: int


class IdSpace:
    """All ids of one process. `bits` is 64, or 53 for peers that keep numbers in doubles (JSON)."""

    __slots__ = ("_inverse", "_lanes", "_start", "can_be_narrowed", "mask", "step")

    #: Whose ids `origin` recognises.
    scope: ClassVar[str] = "process"

    def __init__(self, bits: int = 64, *, can_be_narrowed: bool = False) -> None:
        #: Whether the script can choose smaller ids with `id_bits`.
        self.can_be_narrowed = can_be_narrowed
        self.mask = (1 << bits) - 1
        self.step = _STEP & self.mask
        self._inverse = pow(self.step, -1, 1 << bits)
        self._lanes = 0
        self._restart()

    def _restart(self) -> None:
        # From the kernel, not from `random`: forked workers share the state of `random`, and must not share ids.
        self._start = int.from_bytes(os.urandom(8), "big") & self.mask

    def new_lane(self) -> tuple[int, int]:
        """A fresh lane and its id number 0, which is not used: the first request adds `step` to it."""
        lane = self._lanes & (self.mask >> _COUNT_BITS)  # visitors can use up the two million lanes of 53 bits
        self._lanes += 1
        return lane, (self._start + self.step * (lane << _COUNT_BITS)) & self.mask

    def origin(self, request_id: int) -> Origin | None:
        """Which lane, and which number in it, an id belongs to; None when this process cannot have issued it."""
        if not 0 <= request_id <= self.mask:
            return None
        number = ((request_id - self._start) * self._inverse) & self.mask
        lane, in_lane = number >> _COUNT_BITS, number & ((1 << _COUNT_BITS) - 1)
        return Origin(lane, in_lane) if lane < self._lanes and in_lane else None


class SmallIds(IdSpace):
    """The ids of one connection at a time, for servers that keep an id in 32 bits.

    Each connection counts up from a random start, so a reply that was meant for another one almost never matches.
    """

    __slots__ = ()

    scope = "connection"
    _numbers: ClassVar = itertools.count()

    def __init__(self) -> None:
        self.mask, self.step, self.can_be_narrowed = 2**SMALL_BITS - 1, 1, False
        self._lanes = self._start = 0

    def new_lane(self) -> tuple[int, int]:
        self._lanes, self._start = next(self._numbers), int.from_bytes(os.urandom(4), "big") >> 3
        return self._lanes, self._start

    def origin(self, request_id: int) -> Origin | None:
        number = (request_id - self._start) & self.mask
        return Origin(self._lanes, number) if number and 0 <= request_id <= self.mask else None


def needs_small_ids(user: User) -> bool:
    """Whether the user's `id_bits` rules out the default ids. Raises LocalProtocolError."""
    bits = getattr(user, "id_bits", JSON_BITS)
    if type(bits) is not int or not SMALL_BITS <= bits <= 64:
        raise LocalProtocolError(f"{type(user).__name__}.id_bits must be from {SMALL_BITS} to 64, not {bits!r}")
    return bits < JSON_BITS


#: The process's ids. One space for all protocols, so that a reply that strays between them is recognised too.
request_ids = IdSpace()
#: Those of protocols that may write them as JSON numbers: JavaScript and others round what is larger than 2**53.
json_request_ids = IdSpace(JSON_BITS, can_be_narrowed=True)
if hasattr(os, "register_at_fork"):
    for _space in (request_ids, json_request_ids):
        os.register_at_fork(after_in_child=_space._restart)
