"""What the methods of the reference server must answer, for tasks and for the engine."""

import time
from typing import Any, Final

from swarmproof.protocols.rpc import INTERNAL_ERROR, RpcReply

# How far a server's clock may be from ours before `get_time` is called implausible: hosts without NTP drift by
# minutes, a wrong unit (ms for s) or another id's result is off by years.
MAX_CLOCK_DIFFERENCE_S: Final = 86_400


def is_correct(method: str, params: Any, reply: RpcReply) -> bool:
    """Whether the result or error is the right one; the id is for the caller to check."""
    if method == "error_test":
        return reply.error is not None and reply.error["code"] == INTERNAL_ERROR
    return reply.error is None and not wrong_result(method, params, reply.result)


def wrong_result(method: str, params: Any, result: Any) -> str:
    """What is wrong with a method's result, or ""."""
    if method == "echo":
        return "" if result == params else "the result is not the params"
    if method == "add":
        if type(result) is dict and type(result.get("result")) is int and result["result"] == params["a"] + params["b"]:
            return ""
        return "the result is not the sum"
    if method == "get_time":
        timestamp = result.get("timestamp") if type(result) is dict else None
        if isinstance(timestamp, bool) or not isinstance(timestamp, (int, float)):
            return "the timestamp is not a number"
        if abs(timestamp - int(time.time())) > MAX_CLOCK_DIFFERENCE_S:
            return "the timestamp is more than a day from our clock"
    return ""
