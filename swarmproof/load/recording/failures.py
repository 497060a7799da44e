"""Why a request failed, in words that never change with ids, ports or payloads.

    RequestFailure
    ├── CheckFailed        a reply came and was not what the request asked for (its kind is a records.violations text)
    ├── ReplyTimeout       nothing came in time
    ├── ConnectionLost     the stream ended while the request was under way
    ├── ConnectFailed      there was no connection to send it on
    ├── ServerRefused      the server answered, and said no
    └── UserCodeRaised     the scenario's own code raised while the request was made or checked

Locust keys its error table by the text of the exception, so the text is all that `repr` shows: the same failure
is one line of the table, however often and wherever it happens.
"""

from swarmproof.records import violations


class RequestFailure(Exception):
    """A request that did not succeed. `str()` is stable text of low cardinality."""

    def __init__(self, text: str) -> None:
        super().__init__(text)
        self.text = text

    def __repr__(self) -> str:
        return self.text

    def __str__(self) -> str:
        return self.text


class CheckFailed(RequestFailure):
    """The reply broke the protocol; `text` starts with the kind of violation it was recorded as."""


class ReplyTimeout(RequestFailure):
    """No reply within the timeout. Its connection may be fine: only what became of this request is unknown."""

    def __init__(self) -> None:
        super().__init__(f"{violations.MISSING}: nothing came within the timeout")


class _GivenUp(ReplyTimeout):
    """The script's own timeout, such as `gevent.Timeout`, ended the wait."""

    def __init__(self) -> None:
        RequestFailure.__init__(self, "the script's timeout ended the request")


class ConnectionLost(RequestFailure):
    """The connection ended under the request: whether the server acted on it is unknown."""


class ConnectFailed(RequestFailure):
    """No connection could be made: the request was never sent."""


class ServerRefused(RequestFailure):
    """The server answered that it will not do it; `busy` when it asked to be asked again later."""

    def __init__(self, text: str, *, busy: bool = False) -> None:
        super().__init__(text)
        self.busy = busy


class UserCodeRaised(RequestFailure):
    """The scenario's own code raised: an `assert` about the server, or a mistake. The table shows the exception's type.

    `is_told`: Locust's `user_error` event is fired for it by whoever raised it.
    """

    def __init__(self, error: BaseException, *, is_told: bool = False) -> None:
        self.error = error
        self.is_told = is_told
        self.is_check = isinstance(error, AssertionError)
        what = "an assert of the scenario failed" if self.is_check else "the scenario's code raised"
        super().__init__(f"{what}: {type(error).__name__}")
