"""What the users of all key-value stores have in common: the keys of the run, and the operations of a workload."""

import random
from collections.abc import Mapping, Sequence
from typing import Any, ClassVar, cast

from locust import events
from locust.env import Environment

from swarmproof.client.user import ProtocolUser
from swarmproof.core.network.addresses import Host
from swarmproof.load import options
from swarmproof.load.locust_adapter.environment.parts import available_classes
from swarmproof.load.options.own import own_name
from swarmproof.load.scheduling.timing.pace import Pace
from swarmproof.protocols.kv import OK, KvReply
from swarmproof.records.histories.operations import OperationLog
from swarmproof.records.histories.writers import Written
from swarmproof.records.run.existing_clusters import read_clusters
from swarmproof.records.run.run_info import FinalRead
from swarmproof.records.run_directory import RunDirectory
from swarmproof.records.workloads import KEYS
from swarmproof.targets.stores.address import without_password
from swarmproof.targets.stores.housekeeping import Housekeeper
from swarmproof.targets.stores.schemes import resolve_scheme, scheme_of
from swarmproof.users.kv import existing
from swarmproof.users.kv.client import KvClient
from swarmproof.users.kv.final_reads import read_everything
from swarmproof.users.kv.groups import group_of
from swarmproof.users.kv.keys import Keyspace, mark_of, number_of_keys
from swarmproof.users.kv.mix import DEFAULT_MIX, Operations
from swarmproof.users.kv.reading import Reading

options.offer("catch_up")
options.offer("payload_bytes", "depth", "engine", "keys", "keys_per_client", "mix", "reads", "stale_reads")


class KvUser(ProtocolUser):
    """The base of key-value users: `client` is a `KvClient`, and `keys` hands out the keys of this run."""

    abstract = True
    client: KvClient
    #: The tasks that do each operation of `--mix`.
    operations: ClassVar[Operations]
    #: Classes with the same name here share their keys. Without one, see `store_group`.
    keyspace: ClassVar[str] = ""
    #: See `Store.run_mark`.
    run_mark: str = ""
    #: Whether it reads only at the leader, because replicas may lag and neither a claim nor `--reads` is given.
    spares_replicas = False
    #: While `read_written` runs: the user that does the final reads, whichever class's method asks for them.
    _final_user: ClassVar[KvUser | None] = None
    _began_reading = False

    def configure(self, parsed_options: Any) -> None:
        group = self.store_group(self.environment) or ""
        #: Provides the keys of this run, as with `keys.append_key()`. Begin other keys with `keys.prefix`.
        self.keys: Keyspace = Keyspace.of_run(self.environment, group)
        self.run_mark = mark_of(parsed_options, group)
        self.__payload_bytes: int = options.payload_bytes(parsed_options)
        self.__mix_was_chosen: bool = options.value(parsed_options, "mix") != DEFAULT_MIX
        self.__stale_share: float = options.value(parsed_options, "stale_reads") / 100
        self.__anywhere: bool = options.value(parsed_options, "reads") == "anywhere"

    @classmethod
    def store_group(cls, environment: Environment) -> str | None:
        """Return the name of the group of user classes that share this one's data and keys; None if all classes do."""
        known = {cls, *environment.user_classes, *available_classes(environment).values()}
        return group_of(cls, [one for one in known if issubclass(one, KvUser)], environment)

    @classmethod
    def housekeeper(cls, environment: Environment, target: Host, mark: str) -> Housekeeper | None:
        """Return the object that inspects and cleans up the existing cluster at `target`, or None if there is none.

        `mark` is the run's mark (see `Store.run_mark`). Raises LocalProtocolError for invalid settings.
        """
        return cls._built_in_housekeeper(environment, target, mark) if scheme_of(target.scheme).client else None

    @classmethod
    def _built_in_housekeeper(cls, environment: Environment, target: Host, mark: str) -> Housekeeper:
        parsed = environment.parsed_options
        url = cls.resolved_host_text(environment)
        if cls.target(environment) != target:  # typed into the web form: it must not get another host's login
            url = target.url
        password, tls_ca = (options.value(parsed, name) for name in ("store_password", "tls_ca"))
        if cls.host_option and not resolve_scheme(url.partition("://")[0])[1]:
            tls_ca = ""  # it may be for another target of the scenario
        return Housekeeper.at(url, mark, password=password, tls_ca=tls_ca)

    @classmethod
    def may_need_on_start(cls) -> bool:
        """Whether connecting may depend on the class's own `on_start`."""
        return False

    @staticmethod
    def hide_password(environment: Environment) -> None:
        """Move the password out of the host, which Locust shows."""
        _hide_password(environment)

    @staticmethod
    def remove_written(environment: Environment, run: RunDirectory) -> None:
        """After the final reads: remove the data of all classes from existing clusters."""
        existing.clean_up(environment, run)

    @classmethod
    def read_written(
        cls, environment: Environment, written: Written, run: RunDirectory, log: OperationLog
    ) -> dict[str, Any]:
        """Do the final reads as a new user of this class; returns its entry of `final_reads` in run.json."""
        user = cls(environment)
        if user.mistake:
            return FinalRead(keys=written.count, nodes={}, problem=user.mistake).to_json()
        # From the record: in the web UI the options may already be those of the next test.
        marks = {cluster.group: cluster.mark for cluster in read_clusters(run)}
        if mark := marks.get(cls.store_group(environment) or "", ""):
            user.keys = Keyspace(mark, number_of_keys(environment.parsed_options))
        user.run_mark = mark
        reading = Reading(written, run, options.value(environment.parsed_options, "catch_up"))
        # The host may have been typed into the web form.
        user.client = user._final_client(written.writer.host if written.writer else cls.target(environment))
        user.client.reading = reading
        user.client.use_pace(Pace())
        KvUser._final_user = user
        try:
            keys, others = written.names.get(KEYS), {name: some for name, some in written.names.items() if name != KEYS}
            found = (
                cls._overriding("read_everything", environment).read_everything(environment, keys, log) if keys else {}
            )
            if keys and not reading.asked:  # an override has read them in its own way
                reading.asked, reading.answered = len(keys), _by_number(found.get("nodes", {}))
            problem = (cls._read_workloads(environment, others) if others else "") or found.get("problem")
        finally:
            KvUser._final_user = None
            user.client.close()
        reading.is_leader_only = user.spares_replicas and user.client.cluster.has_async_replicas
        return reading.to_json() | FinalRead(problem=str(problem) if problem else None).to_json()

    @classmethod
    def _overriding(cls, method: str, environment: Environment) -> Any:
        """The class whose `method` is called: this one, or else one that uses the same data and overrides it."""
        group = cls.store_group(environment)
        for one in (cls, *environment.user_classes):
            is_overridden = sum(method in vars(base) for base in one.__mro__) > 1
            if is_overridden and issubclass(one, KvUser) and one.store_group(environment) == group:
                return one
        return cls

    @classmethod
    def _read_workloads(cls, environment: Environment, names: Mapping[str, Sequence[str]]) -> str:
        """Do the final reads of workloads other than keys; returns what went wrong, or ""."""
        return ""

    @classmethod
    def _reading_user(cls, environment: Environment) -> KvUser:
        """The user for final reads, started unless it has a `mistake`. Outside `read_written` it is a new one."""
        user = KvUser._final_user or cls(environment)
        if not (user.mistake or user._began_reading):
            user._began_reading = True
            user.on_start()
        return user

    def _final_client(self, target: Host) -> KvClient:
        return cast(KvClient, self._make_client(target))

    @classmethod
    def read_everything(cls, environment: Environment, keys: Sequence[str], log: OperationLog) -> dict[str, Any]:
        """Read `keys` at every node after the load; returns {"nodes": {"n1": answered, ...}} or {"problem": text}."""
        user = cls._reading_user(environment)
        return {"problem": user.mistake} if user.mistake else read_everything(user.client, keys, log)

    # -- what a workload is made of ----------------------------------------------------------------------------------

    def unique_value(self) -> str:
        """Return a value that no other write of the run has, of `--payload-bytes` characters but at least 16."""
        start = f"{self.client.new_id():016x}"
        filler = self.__payload_bytes - len(start)
        return start + random.randbytes((filler + 1) // 2).hex()[:filler] if filler > 0 else start

    def append_token(self) -> None:
        """A task: append a unique token to a random one of the run's append keys."""
        key = self.keys.append_key()
        if self.client.append(key, f"{self.client.new_id():016x},") is None:
            self.keys.retire(key)  # full, perhaps; the next generation costs nothing

    def read_appended(self) -> None:
        """A task: read a random one of the run's append keys, at the node that `--reads` selects."""
        key = self.keys.append_key()
        reply = self.__read(key)
        if reply is not None:
            self.keys.appended(key, reply.value)

    def put_register(self) -> None:
        """A task: write a unique value to a random register, which is a key that is overwritten as a whole."""
        key, value = self.keys.register_key(), self.unique_value()
        if self.client.put(key, value) is not None:
            self.keys.saw(key, value)

    def cas_register(self) -> None:
        """A task: compare-and-set a random register from the value that this process last saw to a unique one."""
        key, value = self.keys.register_key(), self.unique_value()
        reply = self.client.cas(key, self.keys.last_seen(key), value)
        if reply is not None and (reply.result == OK or self.client.tells_what_cas_saw):
            self.keys.saw(key, value if reply.result == OK else reply.value)

    def read_register(self) -> None:
        """A task: read a random register, at the node that `--reads` selects."""
        key = self.keys.register_key()
        reply = self.__read(key)
        if reply is not None:
            self.keys.saw(key, reply.value)

    def delete_register(self) -> None:
        """A task: delete a random register.

        If the store's reads do not say which delete they saw, the default `--mix` overwrites the register instead.
        """
        if not self.client.names_tombstones and not self.__mix_was_chosen:
            self.put_register()
            return
        key = self.keys.register_key()
        if self.client.delete(key) is not None:
            self.keys.saw(key, None)

    def __read(self, key: str) -> KvReply | None:
        return self.client.get(key, stale=random.random() < self.__stale_share, anywhere=self.__anywhere)


def _by_number(nodes: Mapping[str, int]) -> dict[int, int]:
    return {
        int(name[1:]) if name[1:].isdecimal() else number: int(got)
        for number, (name, got) in enumerate(nodes.items(), 1)
    }


KvUser.operations = {
    "append": [KvUser.append_token],
    "get": [KvUser.read_appended, KvUser.read_register],
    "cas": [KvUser.cas_register],
    "put": [KvUser.put_register],
    "delete": [KvUser.delete_register],
}


@events.init.add_listener  # type: ignore[untyped-decorator]
def _hide_password(environment: Environment, **_: Any) -> None:
    """Locust shows hosts on pages and in reports, so a password in one becomes an option, which it does not show."""
    parsed = environment.parsed_options
    ours = [user_class for user_class in environment.user_classes if issubclass(user_class, KvUser)]
    owners: list[type[KvUser] | Environment] = [*ours, environment]
    for owner in owners if ours and parsed is not None else ():
        if owner.host:
            owner.host, password = without_password(owner.host)
            setattr(parsed, own_name(parsed, "store_password"), password or options.value(parsed, "store_password"))
    if ours and environment.host and parsed is not None:
        parsed.host = environment.host


@events.init.add_listener  # type: ignore[untyped-decorator]
def _hide_typed_passwords(environment: Environment, **_: Any) -> None:
    """Also those that are typed into the web form."""
    environment.events.test_start.add_listener(_hide_password)
