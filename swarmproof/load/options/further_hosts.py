"""Gives each user class of a scenario with several servers the option that its `host_option` names."""

from collections.abc import Mapping
from functools import partial
from typing import Any

from locust import FastHttpUser, HttpUser, User, events
from locust.env import Environment

from swarmproof.load.locust_adapter.parsers import actions_by_flag
from swarmproof.load.options.option import Option
from swarmproof.load.options.own import add_own_options
from swarmproof.load.options.parser import add_options
from swarmproof.load.options.table import form_field
from swarmproof.protocols.host_forms import with_scheme


def user_classes_in(namespace: Mapping[str, Any]) -> tuple[type[User], ...]:
    """Return the classes that Locust would run if this namespace were that of a locustfile."""
    classes = (one for one in namespace.values() if isinstance(one, type) and issubclass(one, User))
    return tuple(dict.fromkeys(user for user in classes if not user.abstract))


def host_option_of(user: type[User]) -> str:
    """Return the option that holds the host of a class, such as `kv_host`; "" if it has none."""
    return str(getattr(user, "host_option", "")).replace("-", "_")


def address_of(user: type[User], environment: Environment) -> str:
    """Return the value of a class's host option; "" if it has none."""
    return str(getattr(environment.parsed_options, host_option_of(user), "") or "")


def offer_further_hosts(namespace: Mapping[str, Any]) -> None:
    """Add the host options that the classes of a module name, and that nothing else has offered.

    The namespace is read after the import, so it may get further classes below this call.
    """
    add_own_options(partial(_add_options, namespace))
    events.test_start.add_listener(_point_stock_users)


def _add_options(namespace: Mapping[str, Any], parser: Any, **_: Any) -> None:
    for user in filter(host_option_of, user_classes_in(namespace)):
        name = host_option_of(user)
        about = f"address of the server of {user.__name__} (this scenario ignores --host)"
        check = partial(_address_for, user)
        option = Option(name, user.host or "", about, type=check, variables=[], form=form_field(name))
        if option.flag not in actions_by_flag(parser):
            add_options(parser, [option])


def _address_for(user: type[User], address: str) -> str:
    """The address of a command begins with tcp://, whatever protocol it speaks."""
    schemes = ("http", "https") if issubclass(user, HttpUser | FastHttpUser) else getattr(user, "schemes", ())
    return address and with_scheme(address, schemes)


def _point_stock_users(environment: Environment, **_: Any) -> None:
    """Locust's own user classes know only `host`. A worker has the master's options by the start of a test."""
    for user in environment.user_classes:
        address = address_of(user, environment)
        reads_option_itself = hasattr(user, "resolved_host_text")
        if address and not reads_option_itself:
            user.host = address
