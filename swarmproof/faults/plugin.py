"""The fault class that plugins subclass, and its adapter to the full interface of the built-in kinds (`fault.py`).

One class cannot serve both: the built-in kinds need many more hooks, and their `heal` takes a node.
"""

import inspect
from collections.abc import Iterator, Sequence
from dataclasses import asdict
from typing import Any, ClassVar, Final

from swarmproof.core.registry import PluginError, check_items, check_method
from swarmproof.faults import fault as full
from swarmproof.faults.fault import Injection
from swarmproof.faults.options import Option
from swarmproof.faults.recipes import Recipe
from swarmproof.records.run.fault_traits import FaultWording, read_declared
from swarmproof.targets.base import Member
from swarmproof.targets.runtime.node import State
from swarmproof.targets.stores.systems import DATA


class Fault:
    """A kind of fault. Subclasses define `inject`, `evidence` and `heal`; the entry point's name is its `kind`.

    One instance serves all injections, each in a thread of its own, so keep state in `injection.memory`.
    An exception in any method is recorded with the plugin's name, and the run cannot be VALID.
    """

    #: One line for `swarmproof faults`.
    summary: ClassVar[str] = ""
    #: The capabilities that a system must have (`System.capabilities`). Plans for other systems are refused.
    #: With "data", a data folder that the run did not create is copied before `inject`.
    requires: ClassVar[Sequence[str]] = ()
    #: Its options. Each becomes a key of `[[fault]]` and a `name=value` word of `--fault`.
    accepts: ClassVar[Sequence[Option[object]]] = ()
    #: How `explore` tries it. None: only with `--all-faults`, on one node. An empty tuple: never.
    recipes: ClassVar[Sequence[Recipe] | None] = None
    #: How many seconds `evidence` may take to show the effect.
    effect_within_s: ClassVar[float] = 2.0
    #: Whether the nodes stop serving while it is active. If so, the failover is timed and other faults wait for them.
    silences: ClassVar[bool] = True
    #: Whether it is over once it is injected, such as deleting a file. Such a fault needs no `heal`.
    is_instant: ClassVar[bool] = False
    #: Whether it ends the nodes' processes. Their exit is then expected, and they are restarted after `heal`.
    is_deadly: ClassVar[bool] = False
    #: Whether it is meant to delay requests, so that slow replies under it are no outage.
    only_slows: ClassVar[bool] = False
    #: False for a fault that hits its nodes in turn. Each outage is then timed from its own start, not the fault's.
    has_one_outage: ClassVar[bool] = True
    #: With `is_deadly`: whether its nodes end at once and without warning, as with `kill`.
    is_crash: ClassVar[bool] = False
    #: With `is_crash`: whether it also discards the data that its nodes had not synced, as `power` does.
    cuts_power: ClassVar[bool] = False
    #: With `is_deadly`: whether it asks its nodes to exit, as `term` does.
    is_shutdown: ClassVar[bool] = False
    #: Whether it acts on connections or packets, and leaves the processes alone.
    acts_on_network: ClassVar[bool] = False
    #: How results refer to it. None gives general words, such as "the file-limit fault on app".
    wording: ClassVar[FaultWording | None] = None

    def inject(self, injection: Injection) -> None:
        """Start the fault on `injection.nodes`, without waiting for its effect. Raise NoEffect if it cannot."""
        raise NotImplementedError

    def evidence(self, injection: Injection) -> Sequence[str | None] | str | None:
        """Observe the effect: a short text for each node that shows it, and None for each that does not yet.

        It is called repeatedly until there is no None. If that takes longer than `effect_within_s`, the run is UNKNOWN.
        A single text, or None, stands for all nodes.
        """
        raise NotImplementedError

    def heal(self, injection: Injection) -> None:
        """Undo the fault. Called once after `inject`: when its time is over, the load ends or the run is interrupted.

        It is also called if `inject` or `evidence` raised, so undo only what `injection.memory` says was done.
        """


_ATTRIBUTES: Final = tuple(Fault.__annotations__)
#: Members of the full interface, which would have no effect in a subclass of the small one.
_UNSUPPORTED: Final = frozenset(name for name in vars(full.Fault) if not name.startswith("_")) - {
    *vars(Fault),
    # The manual does not reserve these names, so a plugin may use them for its own members.
    "heals_before_shutdown",
    "is_deployment",
    "acts_in_turn",
    "is_spike",
    "runs_command",
    "stops_all_first",
    "why_in_vain",
    "withdraw",
}


class _Adapter(full.Fault):
    heals_before_shutdown = True

    def __init__(self, fault: Fault) -> None:
        self._fault = fault
        vars(self).update({name: getattr(fault, name) for name in _ATTRIBUTES})
        self.heal_word = "restart" if fault.is_deadly else "for"

    def inject(self, injection: Injection) -> None:
        if DATA in self.requires:
            full.keep_originals(injection, injection.nodes)
        injection.has_begun = True
        if self.is_deadly:
            injection.may_exit.update(injection.nodes)
        self._fault.inject(injection)

    def evidence(self, injection: Injection) -> Sequence[str | None]:
        seen = self._fault.evidence(injection)
        texts: list[Any] = list(seen) if isinstance(seen, list | tuple | Iterator) else [seen]
        if wrong := [one for one in texts if not isinstance(one, str | None)]:
            raise PluginError(f"evidence must return a text or None for each node, not {type(wrong[0]).__name__}")
        return texts or [None]

    def end(self, injection: Injection) -> str:
        if injection.has_begun:
            self._fault.heal(injection)
        return ""

    def heal_one(self, injection: Injection, member: Member) -> None:
        if self.is_deadly and member.process.state is State.EXITED:
            member.start()

    def healed(self, members: Sequence[Member]) -> str:
        return "" if self.is_instant else super().healed(members)


def prepare(name: str, value: Any) -> Any:
    """Check the fault of a plugin's entry point, and give it the full interface. Errors: PluginError."""
    if isinstance(value, type) and issubclass(value, Fault):
        value = value()
    if isinstance(value, Fault):
        _check_methods(value)
        value = _Adapter(value)
    if isinstance(value, full.Fault):
        if not hasattr(value, "name"):
            value.name = name
        _check_attributes(value)
    return value


def _check_methods(fault: Fault) -> None:
    """Before anything is injected: a `heal` that cannot be called would be noticed too late."""
    kind = type(fault)
    if unsupported := sorted(name for name in _UNSUPPORTED if hasattr(fault, name)):
        raise PluginError(f"`{unsupported[0]}` has no effect in swarmproof.plugins.Fault; remove or rename it")
    for name in ("inject", "evidence", "heal"):
        method = getattr(kind, name)
        if method is getattr(Fault, name) and not (name == "heal" and (fault.is_instant or fault.is_deadly)):
            raise PluginError(f"{kind.__name__} must define {name}(self, injection)")
        check_method(fault, name, "injection")
        if inspect.iscoroutinefunction(method) or (name != "evidence" and inspect.isgeneratorfunction(method)):
            raise PluginError(f"{kind.__name__}.{name} must be a plain method, without `async` or `yield`")


def _check_attributes(fault: full.Fault) -> None:
    check_items(fault, "requires", str)
    check_items(fault, "accepts", Option)
    if not isinstance(fault.effect_within_s, int | float):
        raise PluginError("`effect_within_s` must be a number of seconds")
    if fault.wording is not None:
        _check_wording(fault.wording)
    if fault.recipes is not None:
        check_items(fault, "recipes", Recipe)
        for recipe in fault.recipes:
            _check_recipe(recipe, {option.name: option for option in fault.accepts})


def _check_wording(wording: object) -> None:
    """A record with wording of the wrong type would be skipped as damaged."""
    if not isinstance(wording, FaultWording):
        raise PluginError(f"`wording` must be a FaultWording, not {type(wording).__name__}")
    try:
        read_declared(asdict(wording), FaultWording())
    except TypeError as error:
        raise PluginError(f"in `wording`, {error}") from None


def _check_recipe(recipe: Recipe, options: dict[str, Option[object]]) -> None:
    """`explore` skips what does not fit a service, so it would skip a wrong recipe without a word."""
    what = f"the recipe {recipe.arguments!r}"
    words = recipe.arguments.split()
    if not words[0].startswith("{") or not all("=" in word for word in words[1:]):
        raise PluginError(f"{what} must be a placeholder, then options as name=value, without the kind or times")
    given = dict(word.split("=", 1) for word in words[1:])
    if unknown := sorted(given.keys() - options.keys()):
        raise PluginError(f"{what} has the option {unknown[0]}, which is not in `accepts`")
    for name, option in options.items():
        if name not in given and option.required:
            raise PluginError(f"{what} lacks the required option {name}")
        if name in given and "{" not in given[name]:
            try:
                option.read(given[name])
            except ValueError as error:
                raise PluginError(f"{what} has a bad value for {name}: {error}") from None
