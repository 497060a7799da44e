"""Which user classes of a locustfile use the same data. They share keys; two stores must not, in one history.

Classes use the same data if their hosts have a node and the database in common and no write method differs between
them. A class without write methods reads the data of another. `keyspace` in a class overrides both rules.
"""

from collections.abc import Sequence
from typing import TYPE_CHECKING, Any, Final

from swarmproof.protocols.errors import LocalProtocolError
from swarmproof.records.workloads import needed_methods
from swarmproof.targets.stores.store import Store

if TYPE_CHECKING:
    from locust.env import Environment

    from swarmproof.users.kv.user import KvUser

_WRITES: Final = ("put", "append", "cas", "delete", "transaction", "transfer", "send", "add", "increment", "acquire")


def group_of(user_class: type[KvUser], classes: Sequence[type[KvUser]], environment: Environment) -> str | None:
    """The name of the group of one of `classes`, the same in every process; None if there is only one group."""
    if len(classes) == 1:
        return None
    places = {one: _places(one, environment) for one in classes}
    groups: dict[Any, str] = {}
    for one in sorted(classes, key=lambda one: (_only_reads(one), not one.keyspace, -len(places[one]), one.__name__)):
        alike = [other for other in groups if places[one] & places[other] and _write_alike(one, other)]
        if _only_reads(one):
            alike += list(groups)
        groups[one] = one.keyspace or (groups[alike[0]] if alike else f"class {one.__name__}")
    return groups[user_class] if len(set(groups.values())) > 1 else None


def _places(user_class: type[KvUser], environment: Environment) -> set[tuple[Any, str]]:
    try:
        host = user_class.target(environment)
    except LocalProtocolError:  # its own users report that
        return set()
    return {(address, host.path) for address in host.addresses}


def _write_methods(user_class: type[KvUser]) -> set[str]:
    if not issubclass(user_class, Store):
        return set()
    # Any method that a plugin's workload adds may write.
    added = [name for needs in needed_methods().values() for name in needs if not hasattr(Store, name)]
    return set(user_class.having([*_WRITES, *added]))


def _only_reads(user_class: type[KvUser]) -> bool:
    return issubclass(user_class, Store) and not _write_methods(user_class)


def _write_alike(one: Any, other: Any) -> bool:
    if issubclass(one, Store) != issubclass(other, Store):
        return False
    return all(getattr(one, name) is getattr(other, name) for name in _write_methods(one) & _write_methods(other))
