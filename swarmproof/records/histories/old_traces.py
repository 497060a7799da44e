"""Reads the description that ledger formats 1 and 2 stored for a block, such as `POST /orders -> 504, 201`."""

import re
from typing import Final

from swarmproof.core.network.grpc_codes import Code
from swarmproof.records.histories.attempts import Delivery, ServerAnswer
from swarmproof.records.histories.block_traces import GRPC_OK, BlockTrace, Ending, StoredAttempt

_EARLIER: Final = re.compile(r"(\d{1,9}) earlier")
_STATUS: Final = re.compile(r"(\d{3})(?:( \(failed\))| to (.*))?")
_DELIVERIES: Final = {
    "no response": Delivery.UNANSWERED,
    "not sent": Delivery.NOT_SENT,
    "sent without a reply": Delivery.ONE_WAY,
}


def parse_description(text: str) -> BlockTrace:
    """Callers of `LedgerLog` could store any text. A result in another form counts as not observed."""
    attempts: list[StoredAttempt] = []
    ending, exception, by_script, omitted = Ending.COMPLETED, "", False, 0
    for part in filter(None, text.split("; ")):
        if part == "acknowledged by the script":
            by_script = True
        elif part.startswith("ended by "):
            exception = part.removeprefix("ended by ")
            ending = Ending.STOPPED if exception == "GreenletExit" else Ending.RAISED
        elif earlier := _EARLIER.fullmatch(part):
            omitted = int(earlier[1])
        else:
            name, _, results = part.partition(" -> ")
            method, _, path = name.partition(" ")
            if not method.isupper():
                method, path = "", name
            attempts += [_attempt(method, path, result) for result in results.split(", ")]
    return BlockTrace(tuple(attempts), ending, exception, by_script, omitted, text)


def _attempt(method: str, path: str, results: str) -> StoredAttempt:
    *earlier, result = results.split(" -> ")
    hops = tuple(int(hop[1]) for hop in map(_STATUS.fullmatch, earlier) if hop)
    attempt = StoredAttempt(method, path, Delivery.ANSWERED, hops=hops)
    if status := _STATUS.fullmatch(result):
        return attempt._replace(status=int(status[1]), failed=bool(status[2]), location=status[3] or "")
    if result in Code.__members__:
        return attempt._replace(status=GRPC_OK + Code[result])
    if result in ("ok", "failed"):
        return attempt._replace(answer=ServerAnswer.REPLY, failed=result == "failed")
    return attempt._replace(delivery=_DELIVERIES.get(result))
