"""`Load`, with which a script or a plan describes the load of one user class."""

import functools
import inspect
import math
import re
from collections import deque
from collections.abc import Collection, Mapping, Sequence
from dataclasses import dataclass, fields
from itertools import pairwise
from typing import Any, Final

from swarmproof.records.durations import parse_duration_s
from swarmproof.records.rates import MAX_RATE_PER_S, AmbiguousStage, Stage, Stages, parse_stages

#: The limit of a rate without `users`. One process can hold this many connections to a server that has stalled.
DEFAULT_MAX_USERS: Final = 1000
#: The same as k6's `gracefulStop`.
DEFAULT_STOP_TIMEOUT_S: Final = 30.0
#: The master keeps an entry for each user.
MAX_USERS: Final = 1_000_000
#: Arrivals are numbered with floats, which are exact up to here.
MAX_ITERATIONS: Final = 2**53
#: A year. Times must fit into 64 bits as nanoseconds.
_MAX_TIME_S: Final = 365 * 86400
#: Between the classes of "after A, B and C".
_CLASS_SEPARATOR: Final = re.compile(r" ?, ?(?:and )?| and ", re.IGNORECASE)


class LoadError(ValueError):
    """A load that is invalid or has no clear meaning. The message is one sentence."""


class LoadArgumentError(LoadError, TypeError):
    """An argument that `Load` does not take."""


#: The latest `Load`s that the script has created. Each should belong to a user class.
CREATED_LOADS: Final[deque[Load]] = deque(maxlen=10_000)
#: The classes that have them. Locust may import a file twice, and the first classes must not vanish before the check.
_OWNERS: Final[deque[type]] = deque(maxlen=CREATED_LOADS.maxlen)


def _checking_calls[Class: type](cls: Class) -> Class:
    """Refuse wrong arguments with a LoadError, which `--dry-run` tells from other errors, and fill `CREATED_LOADS`."""
    initialize = vars(cls)["__init__"]

    @functools.wraps(initialize)
    def checked(self: Load, *unnamed: object, **arguments: object) -> None:
        if unnamed:
            raise LoadArgumentError("the arguments of a Load need names, as in Load(users=10) or Load(rate=10)")
        _check_names(arguments)
        initialize(self, **arguments)
        CREATED_LOADS.append(self)

    cls.__init__ = checked  # type: ignore[misc]
    return cls


@_checking_calls
@dataclass(frozen=True, kw_only=True, repr=False)
class Load:
    """The load of one user class. Assign it to the class attribute `load`.

        class Visitor(HttpUser):
            load = Load(rate="0..20 in 1m, 20 for 5m", fresh_session=True)

    The class then takes no part in `-u` and `--rate`, unless `fresh_session` is the only argument. It is done after its
    last stage or iteration, and the run ends when all classes are done. Invalid arguments raise ValueError.
    """

    #: A number of users, or stages such as "0..10 in 30s, 10 for 1m"; 1 by default. With `rate`, the most users that
    #: may be added; 1000 by default.
    users: int | str | None = None
    #: Tasks started per second, or stages in the syntax of `--rate`. `wait_time` then has no effect between tasks.
    rate: float | str | None = None
    #: When the class begins, counted from the start of the load: seconds, or a duration such as "2m". With
    #: "after Importer", it begins when the last user of that class has ended, and with "after Importer, Indexer", when
    #: both classes have ended.
    start: float | str | None = None
    #: The number of tasks that all users of the class run together.
    iterations: int | None = None
    #: The number of tasks that each user runs.
    iterations_per_user: int | None = None
    #: Whether each task gets a new user object, with new cookies and connections.
    fresh_session: bool = False
    #: How long a begun task may continue after a ramp-down, the last stage or `-t`. By default `--stop-timeout`, or
    #: 30 s without that option.
    stop_timeout: float | str | None = None

    def __post_init__(self) -> None:
        if not isinstance(self.fresh_session, bool):
            raise LoadError(f"fresh_session must be true or false, not {self.fresh_session!r}")
        for name in ("iterations", "iterations_per_user"):
            if (count := getattr(self, name)) is not None:
                _check_count(name, count, MAX_ITERATIONS)
        stages_s = sum(stage.duration_s or 0 for stage in (*self.rate_stages, *self.user_stages))
        if self.start_s + stages_s + (self.stop_timeout_s or 0) > _MAX_TIME_S:
            raise LoadError("a Load cannot last longer than a year")
        self._check_combination()

    def _check_combination(self) -> None:
        users = self.user_stages
        if not self.has_schedule and self.arguments() != {"fresh_session": True}:
            raise LoadError("a Load needs users, rate, iterations or iterations_per_user")
        if self.iterations and self.iterations_per_user:
            raise LoadError("a Load takes either iterations or iterations_per_user, not both")
        if self.rate is not None and self.iterations_per_user:
            raise LoadError("a rate has no fixed number of users; use iterations instead of iterations_per_user")
        if self.rate is not None and users and users[0].duration_s is not None:
            raise LoadError(f"with a rate, users is a limit and must be a number, not {self.users!r}")
        if users and not any(first or last > 1 for first, last, _ in users):
            raise LoadError(f"users={self.users!r} ends when it reaches its first user; add a stage such as '1 for 1m'")
        if self.iterations_per_user and users:
            levels = [level for first, last, _ in users for level in (first, last)]
            if levels[-1] != levels[-2] or any(later < earlier for earlier, later in pairwise(levels)):
                raise LoadError("with iterations_per_user, users can only rise and then stay, as in '0..10 in 30s, 10'")

    def __set_name__(self, owner: type, name: str) -> None:
        _OWNERS.append(owner)

    def __repr__(self) -> str:
        return f"Load({', '.join(f'{name}={value!r}' for name, value in self.arguments().items())})"

    def arguments(self) -> dict[str, Any]:
        """Return the arguments that were given, as plain data."""
        return {name: value for name, value in vars(self).items() if value is not None and value is not False}

    @property
    def has_schedule(self) -> bool:
        """Whether it replaces `-u` and `--rate` for its class."""
        return any(value is not None for value in (self.users, self.rate, self.iterations, self.iterations_per_user))

    @property
    def start_s(self) -> float:
        """`start` in seconds; 0 if it names a class."""
        return 0.0 if self.awaited else _seconds("start", self.start) or 0.0

    @property
    def awaited(self) -> tuple[str, ...]:
        """The classes whose ends `start` waits for; none if it is a time."""
        if not (isinstance(self.start, str) and self.start.strip().lower().startswith("after")):
            return ()
        word, *rest = self.start.split()
        names = _CLASS_SEPARATOR.split(" ".join(rest))
        if word.lower() != "after" or not all(name.isidentifier() for name in names):
            raise LoadError(
                f"start must be a time such as '2m', or classes as in 'after Importer, Indexer', not {self.start!r}"
            )
        return tuple(names)

    @property
    def after(self) -> str | tuple[str, ...]:
        """The class whose end `start` waits for, or a tuple of several; "" if it is a time."""
        return one_or_several(self.awaited)

    @property
    def stop_timeout_s(self) -> float | None:
        """`stop_timeout` in seconds, if it was given."""
        return _seconds("stop_timeout", self.stop_timeout)

    @property
    def rate_stages(self) -> Stages:
        """The stages of `rate`; none if it was not given."""
        if self.rate is None:
            return ()
        if isinstance(self.rate, float) and 0 < self.rate <= MAX_RATE_PER_S:
            return (Stage(self.rate, self.rate, None),)  # its text may have an exponent
        try:
            return parse_stages(str(self.rate))
        except ValueError as error:
            raise LoadError(str(error)) from None

    @property
    def user_stages(self) -> Stages:
        """The stages of `users`; none if it was not given."""
        if self.users is None:
            return ()
        if not isinstance(self.users, str):
            _check_count("users", self.users, MAX_USERS)
        try:
            stages = () if "/" in str(self.users) else parse_stages(str(self.users), counts_users=True)
        except AmbiguousStage as error:
            raise LoadError(f"users: {error}") from None
        except ValueError:
            stages = ()
        levels = [level for first, last, _ in stages for level in (first, last)]
        if not stages or any(level != math.floor(level) or level > MAX_USERS for level in levels):
            raise LoadError(
                f"users must be a whole number up to {MAX_USERS:,} or stages such as '0..10 in 30s, 10 for 1m', "
                f"not {self.users!r}"
            )
        return stages


def one_or_several(names: Sequence[str]) -> str | tuple[str, ...]:
    """Return awaited classes as records and results have them: "" for none, one name, or a tuple of several."""
    return tuple(names) if names[1:] else "".join(names)


def declared_load(user_class: type) -> Load | None:
    """Return the `Load` of a class. An attribute `load` of any other type, such as a task, belongs to the script."""
    load = inspect.getattr_static(user_class, "load", None)
    return load if isinstance(load, Load) else None


def overridden(load: Load | None, changes: Mapping[str, Any]) -> Load | None:
    """Return `load` with a plan's arguments in place of its own. False removes an argument. Raises LoadError."""
    _check_names(changes)
    merged = {**(load.arguments() if load else {}), **changes}
    arguments = {name: value for name, value in merged.items() if value is not False}
    if not arguments:
        return None
    result = Load(**arguments)
    CREATED_LOADS.pop()  # the script has not created this one
    return result


def _check_names(names: Collection[str]) -> None:
    known = [field.name for field in fields(Load)]
    if unknown := set(names).difference(known):
        advice = 'write start="after Importer, Indexer"' if min(unknown) == "after" else f"it takes {', '.join(known)}"
        raise LoadArgumentError(f"a Load has no argument {min(unknown)!r}; {advice}")


def _check_count(name: str, count: object, most: int) -> None:
    if type(count) is not int or not 1 <= count <= most:
        raise LoadError(f"{name} must be a whole number from 1 to {most:,}, not {count!r}")


def _seconds(name: str, duration: float | str | None) -> float | None:
    try:
        return None if duration is None else parse_duration_s(duration)
    except ValueError as error:
        raise LoadError(f"{name}: {error}") from None
