"""NATS JetStream, through nats-py: keys are those of one replicated key-value bucket.

Any server takes any request and passes it on. Writes go to the bucket's leader. Reads do so only with `reads` set to
"leader": where the bucket allows direct reads, they are answered by the nearest replica.

A bucket has no append and no comparison of values, but it refuses a write whose author did not know the latest
revision. So these two read first, and begin again when another writer was faster.
"""

import contextlib
import re
from collections.abc import Callable
from typing import Any, ClassVar, Final

from swarmproof.systems.nats.buckets import BUCKET, Buckets, bucket_name, is_ours, limit_warnings
from swarmproof.systems.nats.connection import (
    PARAMETERS,
    NatsSession,
    connect_options,
)
from swarmproof.targets.stores.answering import Withheld
from swarmproof.targets.stores.store import RUN_KEY_SUFFIX, Node, Preflight, Standing, Store

# One of the writers that meet at a key succeeds each time.
MOST_ATTEMPTS: Final = 200


class TooManyWriters(Exception):
    """Others were first each time: nothing was written."""


class NatsStore(Store):
    """One connection to one server. A database in the address names a bucket whose settings are copied."""

    #: "leader": the bucket's leader answers reads; else whoever the bucket allows to.
    reads: str = "anywhere"
    #: Of a bucket that `prepare` makes.
    replicas: int = 3
    load_options: ClassVar[tuple[str, ...]] = ("reads",)
    has_async_replicas = relays_reads = True
    url_parameters = tuple(PARAMETERS)
    supports_tls = True

    _name = BUCKET
    _readers: Any = None

    @classmethod
    def check_url(cls, node: Node) -> None:
        if not re.fullmatch(r"[A-Za-z0-9_-]*", node.database):
            raise ValueError("the path must be the name of a bucket: letters, digits, _ and -")
        connect_options(node)

    async def connect(self, node: Node) -> Any:
        from nats.js.kv import KeyValue

        session = self._session = NatsSession(node)
        await session.open()
        self._buckets = Buckets(session)
        self._template = node.database
        self._name = bucket_name(self.run_mark, node.database)
        self._stream = session.client.jetstream(timeout=session.timeout_s)
        self._leader = KeyValue(self._name, f"KV_{self._name}", f"$KV.{self._name}.", self._stream, direct=False)
        return session.client

    async def prepare(self) -> None:
        """Create the users' bucket unless it exists."""
        await self._buckets.create(self._name, self._template, self.replicas)

    async def preflight(self) -> Preflight:
        try:
            await self._session.api("INFO")
        except PermissionError as error:
            raise Withheld(
                f"{error}; with its quota unknown, the run could fill the account (--no-preflight accepts that)"
            ) from None
        template = await self._buckets.info(self._template) if self._template else None
        warnings = limit_warnings(await self._buckets.config(self._name, template, self.replicas))
        creates, role = f"bucket {self._name}", "server"
        if template is not None:
            creates += f" with the settings of {self._template}"
            if template.get("cluster", {}).get("leader") == self._session.server_name:
                role = f"leader of {self._template}"
        elif self._template:
            warnings.append(f"there is no bucket {self._template}; the run's bucket gets the default settings")
        existing = await self._buckets.info(self._name)
        if existing is not None and not is_ours(existing):
            raise FileExistsError(f"the bucket {self._name} exists, and was not created by swarmproof")
        if existing is None:
            try:
                await self._buckets.delete(self._name)
            except PermissionError:
                warnings.append(f"the bucket will stay: the user may not use $JS.API.STREAM.DELETE.KV_{self._name}")
        return Preflight([creates], warnings, role)

    async def register_run(self, mark: str, note: str) -> None:
        from nats.errors import NoRespondersError

        if await self._buckets.set_note(bucket_name(mark), note):
            # Try each subject that the users need: under load, a denial would look like a timeout.
            key = mark + RUN_KEY_SUFFIX
            await self._session.permitted(self.put(key, ""))
            await self._session.permitted(self._find(self._leader, key))
            with contextlib.suppress(TimeoutError, NoRespondersError):  # direct reads begin a little after the creation
                await self._session.permitted(self.get(key))

    async def list_runs(self) -> dict[str, str]:
        return await self._buckets.notes()

    async def remove_run(self, mark: str) -> list[str]:
        name = bucket_name(mark)
        return [f"bucket {name}"] if await self._buckets.delete(name) else []

    async def get(self, key: str) -> str | None:
        if self.reads == "leader" or self.reads_are_final:  # a damaged replica is no proof of a lost write
            return (await self._find(self._leader, key))[0]
        if self._readers is None:
            self._readers = await self._stream.key_value(self._name)  # it asks whether direct reads are allowed
        return (await self._find(self._readers, key))[0]

    async def put(self, key: str, value: str) -> None:
        await self._leader.put(key, value.encode())

    async def append(self, key: str, value: str) -> None:
        await self._change(key, lambda found: (found or "") + value)

    async def cas(self, key: str, expect: str | None, value: str) -> bool:
        return await self._change(key, lambda found: value if found == expect else None)

    async def delete(self, key: str) -> None:
        await self._leader.delete(key)

    def is_refusal(self, error: BaseException) -> bool:
        """Nobody listened for the write, or it was never sent. Other errors of the server leave it open."""
        from nats.errors import BadSubjectError, ConnectionClosedError, MaxPayloadError
        from nats.js.errors import InvalidKeyError, NoStreamResponseError

        never = (NoStreamResponseError, ConnectionClosedError, BadSubjectError, MaxPayloadError, InvalidKeyError)
        return isinstance(error, (*never, TooManyWriters))

    async def standing(self) -> Standing | None:
        """As the bucket's leader tells it, whoever is asked. The term is the moment since when it leads.

        None on a cluster that we did not start: the URL need not name the server that leads the run's new bucket.
        """
        from nats.js.errors import NotFoundError

        if self.run_mark:
            return None
        server = self._session.server_name
        try:
            found = await self._session.permitted(self._stream.stream_info(f"KV_{self._name}"))
        except NotFoundError, PermissionError:  # it does not exist yet, or this user may not ask
            return None
        cluster = found.cluster
        if cluster is None:
            return None
        behind = {one.name: one.lag or 0 for one in cluster.replicas or ()}
        since = cluster.leader_since.timestamp() if cluster.leader_since else 0
        position = found.state.last_seq - behind.get(server, 0)
        return Standing(cluster.leader == server, int(since * 1000), position, bool(cluster.leader))

    async def _change(self, key: str, new: Callable[[str | None], str | None]) -> bool:
        """Replace the value by what `new` makes of it, in one step; False when that is None."""
        from nats.js.errors import KeyWrongLastSequenceError

        for _ in range(MOST_ATTEMPTS):
            found, revision = await self._find(self._leader, key)
            value = new(found)
            if value is None:
                return False
            with contextlib.suppress(KeyWrongLastSequenceError):  # another writer was first
                await self._leader.update(key, value.encode(), revision)
                return True
        raise TooManyWriters(f"the write conflicted with other writers {MOST_ATTEMPTS} times")

    @staticmethod
    async def _find(bucket: Any, key: str) -> tuple[str | None, int]:
        """The value, None when there is none, and the revision, also that of a delete."""
        from nats.js.errors import KeyNotFoundError

        try:
            entry = await bucket.get(key)
        except KeyNotFoundError as absent:
            return None, absent.entry.revision if absent.entry is not None else 0
        return (entry.value or b"").decode(), entry.revision
