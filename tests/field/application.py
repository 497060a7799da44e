"""What a case needs to know about an application.

Commands are shell text, and run in the case's folder. $PACKAGE is the installation, whose programs are in PATH.
The application listens on $PORT and keeps its state in ./data.
"""

from collections.abc import Callable, Mapping
from dataclasses import dataclass, field

from tests.field.calls import Call, http_call
from tests.field.capture import Exchange
from tests.field.packages import Package
from tests.field.truth import Objects, Refs

#: Each case has its own network namespace.
PORT = 8080
#: Like a snapshot of the volume: the application stands still, so that its files are of one moment.
_SNAPSHOT = "kill -s STOP -- -$(cat group); cp -a data backup || true; kill -s CONT -- -$(cat group)"


@dataclass(frozen=True)
class Api:
    """The input of `new api`."""

    description: str
    authorization: str = ""
    options: tuple[str, ...] = ()
    #: Known defects of the application: a pattern of checks, and the verdict that they may have without a loss.
    defects: Mapping[str, str] = field(default_factory=dict)


@dataclass(frozen=True)
class Application:
    name: str
    language: str
    package: Package
    start: str
    truths: tuple[Refs | Objects, ...]
    #: Without it, the load is locustfiles/NAME_ledger.py, and NAME_stock.py if that exists.
    api: Api | None = None
    host: str = f"http://127.0.0.1:{PORT}"
    decode: Callable[[Exchange], Call | None] = http_call
    setup: str = ""
    env: Mapping[str, str] = field(default_factory=dict)
    #: In a loss case, the first runs some seconds before the kill, and the second before the restart.
    backup: str = _SNAPSHOT
    restore: str = "rm -r data; mv backup data"
    #: Instead of those: variables with which a kill alone loses writes.
    lossy_env: Mapping[str, str] = field(default_factory=dict)
    #: A pattern for the line that it prints for each request of a user.
    access_log: str = ""
