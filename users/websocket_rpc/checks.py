"""What the methods of the reference server must answer, for tasks and for the engine."""

import time
from typing import Any, Final

from swarmproof.client.base import first_difference
from swarmproof.core.redaction.data import redact_data
from swarmproof.core.redaction.names import is_secret_column
from swarmproof.protocols.calls.messages import as_bytes
from swarmproof.protocols.json_text import dump_json
from swarmproof.protocols.rpc import BAD_PARAMETERS, INTERNAL_ERROR, RpcReply
from swarmproof.records.measurements.violations import EXAMPLE_BYTES

# How far a server's clock may be from ours before `get_time` is called implausible: hosts without NTP drift by
# minutes, a wrong unit (ms for s) or another id's result is off by years.
MAX_CLOCK_DIFFERENCE_S: Final = 86_400


def is_correct(method: str, params: Any, reply: RpcReply) -> bool:
    """Whether the result or error is the right one; the id is for the caller to check."""
    if method == "error_test":
        return not wrong_error(reply.error)
    return reply.error is None and not wrong_result(method, params, reply.result)


def wrong_error(error: dict[str, Any] | None) -> str:
    """What is wrong with the error that `error_test` got, or "". The protocol defines its code, but no message."""
    if error is None:
        return f"a result instead of the error {INTERNAL_ERROR}"
    if error["code"] != INTERNAL_ERROR:
        return f"code {error['code']} instead of {INTERNAL_ERROR}"
    return "the error is that for bad parameters" if error["message"] == BAD_PARAMETERS else ""


def right_answer(method: str, params: Any) -> bytes:
    """The result or the error that a method should have returned, to show beside a wrong one."""
    if method == "echo":
        return dump_json(params)
    if method == "add":
        return dump_json({"result": params["a"] + params["b"]})
    if method == "get_time":
        return dump_json({"timestamp": int(time.time())})
    return dump_json({"code": INTERNAL_ERROR}) if method == "error_test" else b""


def wrong_result(method: str, params: Any, result: Any) -> str:
    """What is wrong with a method's result, or ""."""
    if method == "echo":
        return "" if result == params else f"the result is not the params{_distant_difference(params, result)}"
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


def _distant_difference(params: Any, result: Any) -> str:
    """Name the member that differs, if the params are so long that their example may not reach it."""
    if type(params) is not dict or type(result) is not dict or len(dump_json(params)) <= EXAMPLE_BYTES // 2:
        return ""
    for name, value in params.items():
        if name not in result:
            return f": it lacks {name}"
        if result[name] != value:
            members = [{name: value}, {name: result[name]}]
            if is_secret_column(str(name)) or redact_data(members) != members:
                return f": {name} differs"
            return f": {name} differs, {first_difference(_bytes_of(value), _bytes_of(result[name]))}"
    return ": it has more members"


def _bytes_of(value: Any) -> bytes:
    return as_bytes(value) if type(value) is str else dump_json(value)
