"""Reports the environment variables that the script looks for and does not find."""

import os
import sys
from collections.abc import Callable, Mapping
from types import FrameType
from typing import Any, Final

from swarmproof.load.locust_adapter.patches import Function, wrap

#: They implement `getenv`, `get` and `in`.
_FORWARDERS: Final = (os.__name__, Mapping.__module__)


def watch_variables(is_script: Callable[[FrameType], bool], on_missing: Callable[[str], None]) -> None:
    """Libraries look for many optional variables, so only the script's look-ups count."""

    def watched(original: Function) -> Function:
        def look_up(variables: object, name: Any) -> Any:
            try:
                return original(variables, name)
            except KeyError:
                caller = sys._getframe().f_back
                while caller is not None and caller.f_globals.get("__name__") in _FORWARDERS:
                    caller = caller.f_back
                if caller is not None and is_script(caller):
                    on_missing(os.fsdecode(name))
                raise

        return look_up

    wrap(type(os.environ), "__getitem__", watched)
