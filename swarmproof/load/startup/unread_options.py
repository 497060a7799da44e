"""Finds the options that were given, and that no user class of the test would read."""

import contextlib
import sys
from collections.abc import Iterator
from importlib import resources
from pathlib import Path
from typing import TYPE_CHECKING, Any, Final

from swarmproof.load.options.offers import offered, offered_by
from swarmproof.load.options.own import own_option
from swarmproof.load.options.profiles import profile_of
from swarmproof.load.startup.target_options import options_of_targets
from swarmproof.protocols.errors import LocalProtocolError

if TYPE_CHECKING:
    from locust.env import Environment

#: Options that also apply to the rate of a `Load`.
_OF_ANY_RATE: Final = ("arrivals", "arrivals_seed", "max_lateness")
#: Options that only the default workload of a store reads.
_OF_KEYS_WORKLOAD: Final = ("mix", "stale_reads")
#: Options that the base classes of all users read, whichever module has offered them.
OF_ALL_USERS: Final = ("depth", "engine", "timeout", "connect_deadline")
_SCHEMES_WITHOUT_TLS: Final = ("ws", "tcp", "kv", "grpc")
_USERS_PACKAGE: Final = "swarmproof.users."


def without_effect(environment: Environment) -> Iterator[str]:
    """Yield one sentence for each option that differs from its default, and that no user of this test would read."""
    parsed, users = environment.parsed_options, environment.user_classes
    defaults = {name: offered[name].default for name in offered_by if name not in options_of_targets(environment)}
    given = [name for name, default in defaults.items() if own_option(parsed, name, default) != default]
    of_shape = ["rate"] if environment.shape_class else []  # as `RateShape` does, it may set one
    has_class_rate = any(group.rate for group in profile_of(environment).class_groups)
    for name in given:
        if has_class_rate and name in _OF_ANY_RATE:
            continue
        flag, needs = offered[name].flag, offered[name].needs
        if needs and needs not in (*given, *of_shape):
            yield f"{flag} has no effect without --{needs}"
        elif name in _OF_KEYS_WORKLOAD and "workload" in given and all(map(_is_built_in, users)):
            yield f"{flag} has no effect on the workload {own_option(parsed, 'workload')}; leave it out"
        elif not any(_may_read(user, name) for user in users):
            yield f"{flag} has no effect on {', '.join(user.__name__ for user in users)}; leave it out"
        elif name == "tls_ca":
            schemes = [_scheme(user, environment) for user in users if _may_read(user, name)]
            if set(schemes) <= set(_SCHEMES_WITHOUT_TLS):
                takes_tls = any("tls" in getattr(user, "schemes", ()) for user in users)
                secure = "wss" if "ws" in schemes else "tls" if takes_tls else ""
                remedy = f"use a {secure}:// host, or leave it out" if secure else "leave it out"
                yield f"{flag} has no effect, because {'ws' if 'ws' in schemes else schemes[0]}:// has no TLS; {remedy}"


def _is_built_in(user: type) -> bool:
    """Whether the class is one of a built-in scenario. Locust imports those by their path."""
    file = getattr(sys.modules.get(user.__module__), "__file__", None)
    scenarios = Path(str(resources.files("swarmproof.locustfiles"))).resolve()
    return file is not None and Path(file).resolve().parent == scenarios


def _may_read(user: type, name: str) -> bool:
    """Whether a user class may read an option. A built-in one reads those that the modules of its bases offer."""
    modules = offered_by[name]
    if name in OF_ALL_USERS or not all(one.startswith(_USERS_PACKAGE) for one in modules) or not _is_built_in(user):
        return True
    bases = {base.__module__ for base in user.__mro__}
    # A module without a user class, such as that of a client, serves the users of its package.
    helpers = {one.rpartition(".")[0] for one in modules if not _defines_a_user(one)}
    return bool(bases & modules or helpers & {base.rpartition(".")[0] for base in bases})


def _defines_a_user(module: str) -> bool:
    found = vars(sys.modules[module]).values()
    return any(isinstance(one, type) and one.__module__ == module and hasattr(one, "follows_rate") for one in found)


def _scheme(user_class: Any, environment: Environment) -> str:
    """The scheme of the host that a user class will load; "" if that is not known."""
    with contextlib.suppress(AttributeError, LocalProtocolError):
        return str(user_class.target(environment).scheme)
    return ""
