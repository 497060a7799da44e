"""The base of all users: a host, a client, and as many lanes as requests may be in flight.

A *lane* is one greenlet that runs the user's tasks. With `--depth 16` a user has sixteen lanes on its one
connection, so `-u 20` still means twenty connections. Each lane is a shallow copy of the user after `on_start`:
what tasks keep on `self` is the lane's own, what `on_start` made is shared. To Locust they are one user: they
start, pause and stop with it.
"""

import contextlib
import copy
import inspect
import logging
import sys
from collections.abc import Callable, Iterator, Sequence
from time import monotonic_ns
from typing import Any, ClassVar, Final

import gevent
from gevent import GreenletExit
from locust import User, events
from locust.env import Environment
from locust.exception import StopTest, StopUser
from locust.user.wait_time import constant

from swarmproof.client.base import BaseClient, Client
from swarmproof.client.connections.hooks import defines
from swarmproof.client.connections.transport import Endpoint, client_context
from swarmproof.client.connections.url_options import hide_secrets_of, take_tls
from swarmproof.client.engine.connection import EngineConnection
from swarmproof.client.engine.loop import engine_of_this_thread
from swarmproof.client.engine.turns import turns_of
from swarmproof.client.recording.failures import ConnectFailed
from swarmproof.client.recording.requests import Recording
from swarmproof.client.tasks import Tasks
from swarmproof.core.network.addresses import Host
from swarmproof.core.open_files import raise_descriptor_limit
from swarmproof.load import options
from swarmproof.load.locust_adapter.environment.state import EnvironmentState
from swarmproof.load.locust_adapter.stop_requests import report_stop_test
from swarmproof.load.locust_adapter.users import (
    RUNNING,
    STOPPING,
    WAITING,
    set_greenlet,
    set_state,
    set_task_set,
    state_of,
)
from swarmproof.load.locust_adapter.visits.slots import slot_of
from swarmproof.load.options import OptionMistake
from swarmproof.load.options.own import own_option
from swarmproof.load.process import attachment  # noqa: F401  (so that plain `locust` records and checks these users)
from swarmproof.load.scheduling import scheduler  # noqa: F401  (so that a rate works with Locust as a library)
from swarmproof.load.scheduling.timing import open_load
from swarmproof.load.scheduling.timing.pace import Pace
from swarmproof.load.scheduling.timing.ramp_up import RampUpFreezer
from swarmproof.load.script.user_census import note_end
from swarmproof.load.tracking.recorder import recorder
from swarmproof.protocols.errors import LocalProtocolError
from swarmproof.protocols.host import parse_host
from swarmproof.protocols.host_forms import without_tls

logger = logging.getLogger(__name__)

# A user whose settings are wrong says so in the failure table this often, instead of spinning.
_MISTAKE_PAUSE_S = 1.0

_FREEZER: Final = EnvironmentState[RampUpFreezer]("ramp_up_freezer")


class ProtocolUser(User):
    """The base of swarmproof's protocol users: a Locust user whose `client` checks and records each request.

    Subclasses set `client_class`, `schemes` and a default `host`. With `--depth N`, the tasks run in N greenlets
    (lanes) that share the user's connection. Each further lane is a shallow copy of the user, made after `on_start`.
    """

    abstract = True
    wait_time = constant(0)

    client_class: ClassVar[type[BaseClient]]
    #: False keeps the class off a schedule of tasks. `swarmproof capacity` searches by rate if all classes have True.
    follows_rate: ClassVar[bool] = True
    #: Whether `--rate` can count this class's requests; see `swarmproof.records.loads.resolution`.
    _schedules_requests: ClassVar[bool] = True
    #: Whether plain `locust` gives a verdict on these users; see `swarmproof.load.process.verdicts.claims`.
    _checks_replies: ClassVar[bool] = True
    #: The URL schemes that `host` may have.
    schemes: ClassVar[tuple[str, ...]] = ("tcp",)
    #: In a scenario with several targets: the option that holds this class's host, which is used instead of --host.
    host_option: ClassVar[str] = ""
    #: The advice in the error message when `--engine` is not supported for this class or these options.
    instead_of_engine: ClassVar[str] = "leave it out, and raise --depth, --processes or -u for more load"
    #: Internal: whether each connection reads the user's `host`, as those of TCP and WebSocket users do.
    reads_host_again: ClassVar[bool] = False
    __compute_host: ClassVar[Any] = None
    environment: Environment  # Locust leaves it untyped

    def __init_subclass__(cls, **keywords: Any) -> None:
        """Set aside a method or property `host`, because Locust overwrites the attribute with --host."""
        super().__init_subclass__(**keywords)
        client_class = getattr(cls, "client_class", None)
        has_one_connection = isinstance(client_class, type) and issubclass(client_class, Client)
        cls.reads_host_again = has_one_connection and not {"tcp", "ws"}.isdisjoint(map(without_tls, cls.schemes))
        host = inspect.getattr_static(cls, "host")
        if cls.reads_host_again and hasattr(host, "__get__"):
            inherited = (vars(base).get("host") for base in cls.__mro__)
            cls.__compute_host, cls.host = host, next((text for text in inherited if isinstance(text, str)), None)

    def __init__(self, environment: Environment) -> None:
        super().__init__(environment)
        #: The host that the client was made for, and the latest one that the script has assigned.
        self.__client_host: str | None = None
        self.__assigned_host: str | None = None
        self.client: Any = None
        self.lane_greenlet: Any = None
        self.mistake = ""
        self.is_being_killed = False
        self._may_finish = False  # whether it was stopped with a stop timeout
        self.depth = 1
        self._lanes: list[ProtocolUser] = []
        self.engine_connection: EngineConnection | None = None
        try:
            self.depth = options.value(environment.parsed_options, "depth")
            if slot_of(gevent.getcurrent()) is None:  # visitors have a scheduler, which has checked them
                open_load.check_options(environment.parsed_options)
            self.__configure(environment.parsed_options)
            self.client = self.__first_client(self.target(environment))
            if options.value(environment.parsed_options, "engine"):
                self.engine_connection = self._make_engine_connection()
        except (LocalProtocolError, OptionMistake) as mistake:
            self.mistake = str(mistake)

    def configure(self, parsed_options: Any) -> None:
        """Override this to read further options. It runs once per user, before `client` exists.

        Raise `OptionMistake` for an invalid value: the user then runs no tasks and reports it as a failed "connect".
        """

    @classmethod
    def resolved_host_text(cls, environment: Environment) -> str:
        """Internal: return the host that this user connects to, as text."""
        given = getattr(environment.parsed_options, cls.host_option, "") if cls.host_option else environment.host
        return given or cls.host or ""

    @classmethod
    def target(cls, environment: Environment) -> Host:
        """Return the parsed host that this class will load. Raises LocalProtocolError if it is invalid."""
        return cls._parse_target(cls.resolved_host_text(environment))

    @classmethod
    def _parse_target(cls, host: str) -> Host:
        target = parse_host(host)
        if target.scheme not in cls.schemes:
            wanted = " or ".join(f"{scheme}://" for scheme in cls.schemes)
            raise LocalProtocolError(f"{cls.__name__} needs a host that starts with {wanted}, not {host!r}")
        take_tls(target.path, is_secure=endpoint_of(target).tls)  # refuses a wrong parameter before the load starts
        return target

    def endpoint_for_connection(self) -> Endpoint | None:
        """Internal: return where the script wants to connect, if it says. Raises LocalProtocolError, OptionMistake."""
        if (host := self.__current_host()) is None:
            return None
        hide_secrets_of(host)
        target = self._parse_target(host)
        first = self._parse_target(self.__client_host) if self.__client_host else self.target(self.environment)
        if without_tls(target.scheme) != without_tls(first.scheme):
            raise LocalProtocolError(f"a user's host cannot change from {first.scheme}:// to {target.scheme}://")
        return with_tls(endpoint_of(target), self.environment.parsed_options)

    def __current_host(self) -> str | None:
        lanes = (self, *self._lanes)
        # They share the connection, so an assignment in any of them applies to all.
        if changed := [lane.host for lane in lanes if vars(lane).get("host") != self.__assigned_host]:
            for lane in lanes:
                lane.host = self.__assigned_host = changed[0]
        if type(self).__compute_host is None:
            return None if self.__assigned_host is None else str(self.__assigned_host)
        self.host = self.__assigned_host or self.resolved_host_text(self.environment)
        computed = self.__compute_host
        return str(computed() if callable(computed) else computed)

    def __configure(self, parsed_options: Any) -> None:
        """Call `configure`, and refuse a script's task or helper that has replaced this hook by accident."""
        if not hasattr(self.configure, "locust_task_weight"):
            try:
                return self.configure(parsed_options)
            except TypeError as error:
                if _is_from_callee(error):
                    raise
        raise OptionMistake(f"{type(self).__name__}.configure replaces a method of swarmproof: rename it")

    def __first_client(self, target: Host) -> Any:
        """Call `_make_client`, and refuse a script's helper that has replaced this hook by accident."""
        try:
            client: Any = self._make_client(target)
        except TypeError as error:
            if _is_from_callee(error):
                raise
        else:
            if isinstance(client, BaseClient) or hasattr(client, "recording"):  # an HTTP session is no BaseClient
                return client
        raise OptionMistake(f"{type(self).__name__}._make_client replaces an internal method of swarmproof: rename it")

    def _make_client(self, target: Host) -> BaseClient:
        endpoint = endpoint_of(target)
        return self.client_class(
            self, with_tls(endpoint, self.environment.parsed_options) if endpoint.tls else endpoint
        )

    def separate_client(self, host: str | None = None) -> Any:
        """Give a user that never runs a new client, for `host` if given. Raises LocalProtocolError or OptionMistake."""
        self.__client_host = host
        if host and host != self.resolved_host_text(self.environment):
            self.host = host
        self.client = self._make_client(self._parse_target(host) if host else self.target(self.environment))
        return self.client

    def _make_engine_connection(self) -> EngineConnection | None:
        connection_class = self.engine_connection_class()
        if connection_class is not None:
            for hook in ("on_connect", "leader_hint"):
                if defines(type(self), hook):
                    raise OptionMistake(f"--engine cannot run {type(self).__name__}.{hook}: {self.instead_of_engine}")
            engine = engine_of_this_thread()
            connection = connection_class(engine, self.client, self.depth, turns_of(engine, self))
            self.client.connection = connection
            return connection
        parsed = self.environment.parsed_options
        if not any(offers_engine(user_class, parsed) for user_class in self.environment.user_classes):
            raise OptionMistake(no_engine_for([type(self)]))
        return None

    def engine_connection_class(self) -> type[EngineConnection] | None:
        """Return the class that sends this user's requests with `--engine`, or None to run its tasks instead."""
        return None

    @classmethod
    def has_engine(cls, parsed_options: Any) -> bool:
        """Whether this class supports `--engine` with these options."""
        return cls.engine_connection_class is not ProtocolUser.engine_connection_class

    @property
    def pace(self) -> Any:
        """The schedule that gives this lane's requests their intended start times; None without a client."""
        return self.client.pace if self.client is not None else None

    # -- Locust's life of a user -------------------------------------------------------------------------------

    def run(self) -> None:  # type: ignore[misc]  # final to scenarios; this class adds lanes to it
        """Run `on_start`, the tasks in each lane (or the engine) and `on_stop`, then close the client.

        Locust calls this. Override `on_start` and `on_stop` instead.
        """
        if self.mistake:
            self._tell_mistake()
            return
        on_start, on_stop, client = self.on_start, self.on_stop, self.client
        slot, has_own_on_start = slot_of(gevent.getcurrent()), "on_start" in vars(self)

        def start_and_fan_out() -> None:
            set_task_set(self, Tasks(self))
            if isinstance(client, BaseClient):
                client.start(on_start)
            else:  # such as an HTTP session
                on_start()
            if slot is not None:  # a visitor has one task, and connecting is part of its first request
                return
            if self.engine_connection is not None:
                self._live_in_engine(self.engine_connection)
            if self.client.connects_ahead and open_load.has_rate(self):
                self.__connect_ahead()
            self.__fan_out()

        def fan_in_and_stop() -> None:
            note_end(self)  # before its pace is replaced
            self.__fan_in()
            client: Any = self.client
            # Open load is over by then: no arrival is due for what on_stop asks.
            if isinstance(client, BaseClient):
                client.use_pace(Pace())
            else:
                client.pace = Pace()
            on_stop()

        self.on_start: Callable[[], None] = start_and_fan_out
        self.on_stop: Callable[[], None] = fan_in_and_stop
        try:
            super().run()  # type: ignore[no-untyped-call]
        finally:
            if has_own_on_start:
                self.on_start = on_start
            else:  # the wrapper or a bound method would be a reference cycle
                vars(self).pop("on_start", None)
            self._kill_lanes()
            if slot is None:
                self.client.recording.statistics.flush()
            else:  # a batch for each visit would cost more than its requests
                slot.on_end = self.client.recording.statistics.flush
            self.client.close()

    def __connect_ahead(self) -> None:
        """A user that was added for an arrival makes that arrival wait meanwhile."""
        if isinstance(self.client, Client):  # it counts the wait itself
            self.client.connect()
            return
        with self.client.pace.connecting():
            self.client.connect()

    def _live_in_engine(self, connection: EngineConnection) -> None:
        # A waiting user is stopped at once, a running one is given its stop timeout (`stop`).
        set_state(self, RUNNING if self.environment.stop_timeout else WAITING)
        connection.run()
        raise GreenletExit  # as a stopped user ends: on to on_stop, without running tasks

    def stop(self, force: bool = False) -> bool:
        """Stop the user as Locust does. With `--engine`, requests in flight get `--stop-timeout` to finish."""
        self.is_being_killed = force or state_of(self) == WAITING
        self._may_finish = not force and bool(self.environment.stop_timeout)
        stopped: bool = super().stop(force)
        if self.engine_connection is not None and not stopped:
            self.engine_connection.finish()
        return stopped

    def _tell_mistake(self) -> None:
        # Store and HTTP users make their clients without a `client_class`.
        request_type = self.client_class.request_type if hasattr(self, "client_class") else type(self).__name__
        recording = Recording.of_user(self, request_type, "")
        failure = ConnectFailed(self.mistake)
        recorder.evidence.add_idle(f"{type(self).__name__}: {self.mistake}")
        set_state(self, WAITING)  # it may be stopped at any time
        try:
            while True:
                now_ns = monotonic_ns()
                recording.connection_attempt(now_ns, now_ns, failure)
                gevent.sleep(_MISTAKE_PAUSE_S)
        except GreenletExit:
            pass

    # -- lanes -------------------------------------------------------------------------------------------------

    @contextlib.contextmanager
    def sharing_with_lanes(self) -> Iterator[None]:
        """Give the other lanes the attributes that this block sets, such as a new session's token."""
        before = dict(vars(self)) if self._lanes else {}
        yield
        if before:
            changed = {name: value for name, value in vars(self).items() if before.get(name, before) is not value}
            changed.pop("_state", None)  # each lane runs and waits by itself
            for lane in self._lanes:
                vars(lane).update(changed)

    def __fan_out(self) -> None:
        for _ in range(self.depth - 1):
            lane = copy.copy(self)
            for name in ("on_start", "on_stop", "_lanes"):
                lane.__dict__.pop(name, None)
            lane.client = self.client.for_lane(lane)
            lane.lane_greenlet = gevent.spawn(lane._run_lane)
            set_greenlet(lane, lane.lane_greenlet)
            self._lanes.append(lane)

    def _run_lane(self) -> None:
        set_state(self, RUNNING)
        tasks = Tasks(self)
        set_task_set(self, tasks)
        try:
            tasks.run()  # type: ignore[no-untyped-call]
        except (GreenletExit, StopUser, StopTest) as error:
            report_stop_test(error)

    def __fan_in(self) -> None:
        """The user stops. Its lanes finish their tasks if it ended by itself or has a stop timeout."""
        ended_itself = isinstance(sys.exc_info()[1], StopUser)
        if self._lanes and (ended_itself or self._may_finish):
            for lane in self._lanes:
                if state_of(lane) == WAITING:
                    lane.lane_greenlet.kill(block=False)
                else:
                    set_state(lane, STOPPING)
            # Locust kills a user whose first lane is waiting, and then waits for it without a limit.
            timeout_s = self.environment.stop_timeout if self._may_finish else None
            gevent.joinall([lane.lane_greenlet for lane in self._lanes], timeout=timeout_s)
        self._kill_lanes()

    def _kill_lanes(self) -> None:
        if self._lanes:
            gevent.killall([lane.lane_greenlet for lane in self._lanes])
            self._lanes = []


def endpoint_of(target: Host) -> Endpoint:
    """Return the endpoint of a host, at its first address."""
    host, port = target.addresses[0]
    nodes = tuple(target.addresses) if target.addresses[1:] else ()
    return Endpoint(host, port, tls=target.scheme in ("wss", "tls"), path=target.path, nodes=nodes)


def with_tls(endpoint: Endpoint, parsed_options: Any) -> Endpoint:
    """Return the endpoint with the CA of `--tls-ca` and the TLS parameters of its URL. Raises OptionMistake."""
    ca_file: str = options.value(parsed_options, "tls_ca")
    if endpoint.tls:
        try:
            client_context(ca_file)
        except OSError as error:
            raise OptionMistake(f"--tls-ca: {ca_file!r} is not a CA certificate file ({error})") from None
    try:
        path, tls = take_tls(endpoint.path, is_secure=endpoint.tls, ca_file=ca_file)
        return endpoint._replace(ca_file=ca_file, path=path, context=tls.context() if tls else endpoint.context)
    except ValueError as error:
        raise OptionMistake(str(error)) from None


def offers_engine(user_class: type[User], parsed_options: Any = None) -> bool:
    """Whether users of this class have a way to speak in engine mode."""
    return issubclass(user_class, ProtocolUser) and user_class.has_engine(parsed_options)


def no_engine_for(user_classes: Sequence[type[User]]) -> str:
    """Why `--engine` cannot be."""
    names = ", ".join(user_class.__name__ for user_class in user_classes)
    ways = [user_class.instead_of_engine for user_class in user_classes if issubclass(user_class, ProtocolUser)]
    return f"--engine is not supported for {names}: {ways[0] if ways else ProtocolUser.instead_of_engine}"


@events.init.add_listener  # type: ignore[untyped-decorator]
def refuse_engine_where_there_is_none(environment: Environment, **_: Any) -> None:
    """A scenario none of whose users has an engine mode does not start with `--engine`; a mixed one tells who has."""
    parsed = environment.parsed_options
    if not own_option(parsed, "engine", False) or getattr(parsed, "worker", False):
        return
    without = [user_class for user_class in environment.user_classes if not offers_engine(user_class, parsed)]
    if without and len(without) == len(environment.user_classes):
        raise SystemExit(f"locust: error: {no_engine_for(without)}")
    if without:
        names = ", ".join(user_class.__name__ for user_class in without)
        logger.warning("--engine drives the other users; %s run their tasks", names)


@events.init.add_listener  # type: ignore[untyped-decorator]
def refuse_wrong_hosts(environment: Environment, **_: Any) -> None:
    """Headless, a host that cannot work ends the run before it starts: one sentence, exit code 1.

    A worker learns its host from the master, and the web form can still change it: there the users say so.
    """
    parsed = environment.parsed_options
    if parsed is None or not getattr(parsed, "headless", False) or getattr(parsed, "worker", False):
        return
    for user_class in environment.user_classes:
        if not issubclass(user_class, ProtocolUser):
            continue
        try:
            user_class.target(environment)
        except LocalProtocolError as mistake:
            raise SystemExit(f"locust: error: {mistake}") from None


@events.test_start.add_listener  # type: ignore[untyped-decorator]
def import_client_libraries(environment: Environment, **_: Any) -> None:
    """Resolving a host imports its client library, which blocks the event loop: do it before measuring begins.

    A worker learns its host only now. A wrong one is reported by the users.
    """
    for user_class in environment.user_classes:
        if issubclass(user_class, ProtocolUser):
            with contextlib.suppress(LocalProtocolError, OptionMistake):
                user_class.target(environment)


@events.test_start.add_listener  # type: ignore[untyped-decorator]
def prepare_for_many_users(environment: Environment, **_: Any) -> None:
    """Locust asks for 10,000 descriptors, which is too few for as many users."""
    raise_descriptor_limit()
    release_frozen_users(environment)
    if environment.runner is not None:
        _FREEZER.set(environment, RampUpFreezer(environment.runner.user_greenlets.__len__))


@events.test_stop.add_listener  # type: ignore[untyped-decorator]
def release_frozen_users(environment: Environment, **_: Any) -> None:
    """The garbage collector may have the users of the test that has ended."""
    if freezer := _FREEZER.get(environment):
        _FREEZER.clear(environment)
        freezer.close()


def _is_from_callee(error: TypeError) -> bool:
    """Whether it was raised inside the called method, and not by its signature."""
    return bool(error.__traceback__ and error.__traceback__.tb_next)
