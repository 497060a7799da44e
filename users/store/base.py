"""What users of all stores with client libraries have in common: a host with every node, and a mix of operations."""

import inspect
import itertools
from collections.abc import Callable, Collection, Mapping, Sequence
from typing import Any, ClassVar

from locust import User, events
from locust.env import Environment

from swarmproof.core.network.addresses import Host
from swarmproof.core.registry import PluginError
from swarmproof.load import options
from swarmproof.load.locust_adapter.listeners import listeners_of
from swarmproof.load.options import OptionMistake
from swarmproof.load.options.mix import OPERATIONS
from swarmproof.load.options.run_settings import RunSettings
from swarmproof.protocols.errors import LocalProtocolError
from swarmproof.protocols.kv import APPEND, DELETE, GET, PUT
from swarmproof.records.workloads import KEYS, SPECS, needed_methods
from swarmproof.targets.stores.address import Login, parse_store_host
from swarmproof.targets.stores.housekeeping import Housekeeper
from swarmproof.targets.stores.schemes import load_schemes, resolve_scheme, store_class
from swarmproof.targets.stores.store import Store
from swarmproof.targets.stores.tls import Tls
from swarmproof.targets.stores.url_check import check_url
from swarmproof.users.kv.client import ATTEMPT_TIMEOUT_S, KvClient
from swarmproof.users.kv.keys import mark_of
from swarmproof.users.kv.mix import DEFAULT_MIX, Operations, parse_mix, tasks_of
from swarmproof.users.kv.user import KvUser
from swarmproof.users.store.client import StoreClient
from swarmproof.users.store.connections import Access
from swarmproof.users.store.first_contact import why_turned_away
from swarmproof.users.store.workloads import WORKLOADS
from swarmproof.users.store.workloads.base import Workload

options.allow_workloads([KEYS, *WORKLOADS])
options.offer("patient", "store_password", "tls_ca", "workload")

_numbers = itertools.count(1)


class StoreBaseUser(KvUser):
    """The base of users that reach a store through a client library. Without tasks it runs `--mix` or `--workload`."""

    abstract = True
    host = None
    schemes = ()  # it takes any
    #: The timeout of one request to one node, and of connecting to it, in seconds.
    attempt_timeout_s: ClassVar[float] = ATTEMPT_TIMEOUT_S
    #: This user's instance of the workload that `--workload` selects.
    workload: Workload
    #: Whether this user does the final reads.
    reads_are_final: bool = False
    #: Whether `tasks` are those of the mix, and not the author's.
    _has_mix: ClassVar[bool] = True

    def __init_subclass__(cls, **arguments: Any) -> None:
        super().__init_subclass__(**arguments)
        if cls._has_mix:  # so far: what the author adds takes its place
            inherited = [task for base in cls.__bases__ for task in getattr(base, "tasks", ())]
            own = cls.tasks[len(inherited) :]
            cls._has_mix = not own
            cls.tasks = own or tasks_of(parse_mix(DEFAULT_MIX), cls.operations)

    @classmethod
    def operations_at(cls, target: Host) -> Collection[str]:
        """Return the key operations of the store at `target`. Raises LocalProtocolError if the class cannot use it."""
        return OPERATIONS

    @classmethod
    def methods_at(cls, target: Host) -> Collection[str]:
        """Return the store's methods for workloads other than keys, such as "transaction" or "send"."""
        return ()

    @classmethod
    def target(cls, environment: Environment) -> Host:
        target = cls.address(environment)[0]
        offered = cls.operations_at(target)
        if cls._has_mix and cls.__workload(environment.parsed_options, target) is None:
            cls.__mix(environment.parsed_options, offered)
        return target

    @classmethod
    def address(cls, environment: Environment) -> tuple[Host, Login]:
        """Return the nodes and login from the host and options. Raises LocalProtocolError if they are invalid."""
        host = environment.host or cls.host
        if not host:
            raise LocalProtocolError(
                f"{cls.__name__} does not know its nodes; give --host, such as tcp://127.0.0.1:7001,127.0.0.1:7002"
            )
        parsed = environment.parsed_options
        tls_ca = options.value(parsed, "tls_ca")
        ignores_tls = issubclass(cls, Store) and not cls.supports_tls
        if tls_ca and ignores_tls and len(environment.user_classes) > 1:
            tls_ca = ""  # it is for another class
        target, login = parse_store_host(host, options.value(parsed, "store_password"), tls_ca)
        if ignores_tls and login.tls == Tls() and resolve_scheme(host.partition("://")[0])[1]:
            login = login._replace(tls=None)  # the class's own `connect` decides what its scheme means
        if issubclass(cls, Store):
            check_url(cls, target, login)
        return target, login

    def configure(self, parsed_options: Any) -> None:
        super().configure(parsed_options)
        percent: int = options.value(parsed_options, "patient")
        number = next(_numbers)
        self.is_patient = number * percent // 100 > (number - 1) * percent // 100
        target = self.address(self.environment)[0]
        if not RunSettings.of(parsed_options).may_read_replicas:
            store = self if isinstance(self, Store) else target.scheme in load_schemes() and store_class(target.scheme)
            self.spares_replicas = bool(store and store.has_async_replicas)
        if self._has_mix:
            workload = self.__workload(parsed_options, target)
            if workload is not None:
                self.workload = workload(self)
                self.tasks = workload.locust_tasks()
            else:
                self.tasks = _tasks_of(self.__mix(parsed_options, self.operations_at(target)), self.operations)

    def access(self, target: Host, new_store: Callable[[Any], Store]) -> Access:
        """Return the connection settings for `target`. `new_store(user)` makes the `Store` for one connection."""
        timeout_s = None if self.is_patient else self.attempt_timeout_s
        login = self.address(self.environment)[1]
        return Access(new_store, login, target.path[1:], timeout_s, self.attempt_timeout_s, target.scheme)

    @classmethod
    def __workload(cls, parsed_options: Any, target: Host) -> type[Workload] | None:
        """The chosen one; None: the mix. Raises LocalProtocolError when the store there has no such thing.

        A store without keys gets the first that it can do.
        """
        name = options.value(parsed_options, "workload")
        if name == KEYS and cls.operations_at(target):
            return None
        offered = set(cls.methods_at(target))
        if name == KEYS:
            return next((WORKLOADS[one] for one, needs in needed_methods().items() if offered.issuperset(needs)), None)
        try:
            workload = WORKLOADS[name]
        except PluginError as error:
            raise LocalProtocolError(f"--workload {name}: {error}") from error
        if lacking := [method for method in workload.needs if method not in offered]:
            raise LocalProtocolError(f"--workload {name}: {cls.__name__} has no {' and no '.join(lacking)}")
        return workload

    @classmethod
    def housekeeper(cls, environment: Environment, target: Host, mark: str) -> Housekeeper | None:
        global _numbers
        user = cls(environment)
        _numbers = itertools.count(1)  # the load's first user is the first
        if user.mistake:
            raise LocalProtocolError(user.mistake)
        user.run_mark = mark
        client = user._final_client(target)
        user.reads_are_final = False  # permissions are checked for the reads that the load makes
        if not isinstance(client, StoreClient):
            return cls._built_in_housekeeper(environment, target, mark)
        kind = cls if issubclass(cls, Store) else store_class(target.scheme)
        access = client.access
        keeper = Housekeeper(kind, lambda: access.new_store(user), access.login.nodes(target, None), mark)
        keeper.connect_within_s = max(keeper.connect_within_s, cls.attempt_timeout_s)
        return keeper

    @classmethod
    def may_need_on_start(cls) -> bool:
        return inspect.getattr_static(cls, "on_start") is not User.on_start and issubclass(cls, Store)

    def _final_client(self, target: Host) -> KvClient:
        own, login = self.address(self.environment)
        # The supervisor appends the nodes of its cluster that the users' host leaves out.
        if login.password and own.addresses != target.addresses[: len(own.addresses)]:
            raise LocalProtocolError("the users wrote to another host than the one that the password was given for")
        self.reads_are_final = True
        self.is_patient = False  # a node that hangs must not block the verdict
        return super()._final_client(target)

    @classmethod
    def _read_workloads(cls, environment: Environment, names: Mapping[str, Sequence[str]]) -> str:
        return str(cls._overriding("finish_workloads", environment).finish_workloads(environment, names) or "")

    @classmethod
    def finish_workloads(cls, environment: Environment, names: Mapping[str, Sequence[str]]) -> str:
        """Do each workload's final reads after the load; returns what went wrong in a sentence, or "".

        `names`: by workload, the lists, queues, sets and so on that the run used.
        """
        user = cls._reading_user(environment)
        if user.mistake:
            return user.mistake
        for model, of_model in names.items():
            if model in WORKLOADS and isinstance(user.client, StoreClient):
                try:
                    with SPECS.blaming(model):
                        workload = WORKLOADS[model](user)
                        if reading := user.client.reading:
                            reading.model, reading.split = model, workload.split
                        workload.finish(user.client, of_model)
                except PluginError as error:
                    return str(error)
        return ""

    @classmethod
    def __mix(cls, parsed_options: Any, offered: Collection[str]) -> dict[str, int]:
        """What is done how often. Raises LocalProtocolError for a chosen mix with what the store lacks."""
        try:
            mix = parse_mix(text := options.value(parsed_options, "mix"))
        except OptionMistake as mistake:
            raise LocalProtocolError(str(mistake)) from None
        if text == DEFAULT_MIX:
            # Where no read names the delete that it saw, a put takes its place (`delete_register`).
            return {name: mix[name] for name in mix if name in offered and (name != DELETE or PUT in offered)}
        lacking = [name for name, weight in mix.items() if weight and name not in offered]
        if lacking:
            has = ", ".join(name for name in OPERATIONS if name in offered)
            raise LocalProtocolError(f"--mix: {cls.__name__} has no {' and no '.join(lacking)}; it has {has}")
        return mix


def refuse_who_is_turned_away(environment: Environment, **_: Any) -> None:
    """Headless, a store that lets nobody in ends the run before it starts, in one sentence."""
    global _numbers
    parsed = environment.parsed_options
    if parsed is None or not getattr(parsed, "headless", False) or getattr(parsed, "worker", False):
        return
    for user_class in environment.user_classes:
        # What its own on_start makes may be needed to connect.
        if user_class.on_start is not User.on_start or not issubclass(user_class, StoreBaseUser):
            continue
        if options.value(parsed, "no_preflight") or mark_of(parsed, user_class.store_group(environment) or ""):
            continue  # an existing cluster, for which the preflight is responsible
        client = user_class(environment).client
        _numbers = itertools.count(1)  # the load's first user is the first
        said = why_turned_away(client) if isinstance(client, StoreClient) else ""
        if said:
            raise SystemExit(f"locust: error: {said}")


@events.init_command_line_parser.add_listener  # type: ignore[untyped-decorator]
def _after_the_locustfiles_own_listeners(**_: Any) -> None:
    """They may make what is needed to connect. The final read goes before, and ends the process."""
    if refuse_who_is_turned_away not in listeners_of(events.init):
        events.init.add_listener(refuse_who_is_turned_away)


def _tasks_of(mix: Mapping[str, int], operations: Operations) -> list[Any]:
    """Reads go to the keys that are written: those of appends, registers, or both."""
    writes = {name for name, weight in mix.items() if weight} - {GET}
    read_appended, read_register = operations[GET]
    reads = [*([read_appended] if APPEND in writes else []), *([read_register] if writes - {APPEND} else [])]
    return tasks_of(mix, {**operations, GET: reads or operations[GET]})
