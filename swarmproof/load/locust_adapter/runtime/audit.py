"""One audit hook for all listeners. Python calls every hook for every audited operation, even for `id()`."""

import sys
from collections.abc import Callable
from typing import Any, Final

from swarmproof.load.tracking.internal_errors import bookkeeping

Listener = Callable[[str, tuple[Any, ...]], None]

_LISTENERS: Final[dict[str, list[Listener]]] = {}


def add_audit_listener(listener: Listener, *events: str) -> None:
    """Call `listener(event, arguments)` for these audit events, until the process ends."""
    listeners = _LISTENERS  # the hook outlives this module's globals

    def dispatch(event: str, arguments: tuple[Any, ...]) -> None:
        if event in listeners:
            for notify in listeners[event]:
                notify(event, arguments)

    if not listeners:
        sys.addaudithook(dispatch)
    for event in events:  # an exception of a hook reaches the audited call, whose caller may swallow it
        listeners.setdefault(event, []).append(bookkeeping(listener))
