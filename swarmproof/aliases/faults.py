"""The released form of the fault interface. The lists of kinds are frozen: capabilities have replaced them."""

import inspect
from typing import Any, Final

from swarmproof.aliases import _with_old_keywords

FAULT_OPTIONS: Final = (
    *("mode", "delay", "share", "bytes", "cut_links", "torn"),
    *("names", "jump", "drift", "command", "check", "heal"),
)


def keep_released_interface(fault: Any) -> None:
    """Give a subclass of Fault the `strike` keyword, and the attributes that its declarations have replaced."""
    own = dict(vars(fault))
    for name, method in own.items():
        if inspect.isfunction(method) and not name.startswith("_") and "injection" in method.__code__.co_varnames:
            setattr(fault, name, _with_old_keywords(method, {"strike": "injection"}))
    if "accepts" in own:
        fault.options = {option.name: option.example for option in fault.accepts}
        fault.readers = {option.name: option.read for option in fault.accepts}
        fault.required = tuple(option.name for option in fault.accepts if option.required)
