"""The clients' connections and their waits in a PostgreSQL server, read without taking a connection slot.

The figures come through the connection on which the supervisor already polls the server's status. A table's name is
only in its database's catalog. It is read through a short replication connection, which `max_connections` does not
count. Both run as the superuser, so they use only the catalog.
"""

import contextlib
import threading
import time
from collections import Counter, defaultdict
from collections.abc import Collection, Iterable, Sequence
from typing import Any, Final, NamedTuple

from swarmproof.records.store_activity import DISK, LOCK, RUNNING, WAL, StoreActivity
from swarmproof.systems.postgres.store import PostgresStore
from swarmproof.targets.store_cluster import connected
from swarmproof.targets.stores.store import Node

#: The `application_name` of the supervisor's connections as the application's role.
SUPERVISOR: Final = "swarmproof supervisor"
#: The status is polled five times a second, and a server has a quarter of a second to answer.
_ANSWER_WITHIN_S: Final = 0.6
#: A lookup starts a process, so its result is kept. A renamed table has its old name for so long.
_NAMES_KEPT_S: Final = 10.0
#: A lookup leaves free as many replication connections as pg_basebackup needs.
_SPARE_SENDERS: Final = 2
#: Smaller ones belong to the catalog.
_FIRST_USER_OID: Final = 16384
#: The shortest that there is; 0 would mean no limit.
_NO_LOCK_WAIT: Final = "set local lock_timeout = 1"

# Only swarmproof and Patroni know the superuser's password. The locks are read only while a client waits for one.
_SAMPLE: Final = f"""
{_NO_LOCK_WAIT};
with clients as (
    select pid, datname, state, wait_event_type, wait_event from pg_stat_activity
    where backend_type = 'client backend' and usename <> session_user and application_name <> '{SUPERVISOR}'
), transactions as (
    select pid,
           bool_or(not granted) as waits,
           coalesce(max(relation::int8) filter (where not granted),
                    max(relation::int8) filter (where locktype = 'tuple')) as relation,
           max(transactionid::text) filter (where not granted) as awaited,
           array_agg(transactionid::text) filter (where granted and locktype = 'transactionid') as ids,
           array_agg(relation::int8) filter (where mode in ('RowShareLock', 'RowExclusiveLock')
                                             and locktype = 'relation') as written,
           bool_or(mode = 'AccessExclusiveLock' and (relation < {_FIRST_USER_OID} or classid = 'pg_database'::regclass))
               as blocks_logins
    from pg_locks where exists(select from clients where wait_event_type = 'Lock')
    group by pid, virtualtransaction
)
select (select json_object_agg(state, total)
        from (select state, count(*) as total from clients where state is not null group by state) as states),
       (select json_agg(json_build_array(wait_event_type, wait_event)) from clients where state = 'active'),
       (select json_agg(json_build_array(case when waits then datname end, relation, awaited, ids, written))
        from transactions left join clients using (pid) where waits or ids is not null),
       current_setting('max_wal_senders')::int - (select count(*) from pg_stat_get_wal_senders()) > {_SPARE_SENDERS}
           and not exists(select from transactions where blocks_logins)
"""
# An index stands for its table.
_NAMES: Final = """
select locked.oid::int8, nspname, owner.relname, owner.relkind = 'r'
from pg_class as locked
left join pg_index on indexrelid = locked.oid
join pg_class as owner on owner.oid = coalesce(indrelid, locked.oid)
join pg_namespace on pg_namespace.oid = owner.relnamespace
where locked.oid in ({})
"""


class _Transaction(NamedTuple):
    #: None unless it is a client's and waits for a lock.
    database: str | None
    #: The relation that it waits for. The first to wait for a row holds a `tuple` lock, which also has one.
    relation: int | None
    #: The transaction whose end it awaits.
    awaited: str | None
    ids: list[str] | None
    #: The relations in which it may have changed or locked rows.
    written: list[int] | None


class _Wait(NamedTuple):
    database: str
    #: The relations that it may be about.
    relations: Collection[int]
    is_exact: bool


class _Relation(NamedTuple):
    name: str = ""
    #: False for a sequence, a view or a partitioned table. One that was not found may have rows.
    has_rows: bool = True


class _Sample(NamedTuple):
    connections: dict[str, int]
    active: Counter[str]
    waits: list[_Wait]
    #: False if a further connection would be scarce, or would wait for a lock before any timeout applies.
    allows_lookup: bool
    leads: bool


class ActivityReader:
    """Of one server. The thread that polls its status calls `serve`, and another one calls the other methods."""

    def __init__(self, superuser: Node) -> None:
        self._superuser = superuser
        self._wanted, self._served = threading.Event(), threading.Event()
        self._sample: _Sample | None = None
        self._relations: dict[tuple[str, int], _Relation] = {}
        self._relations_until = 0.0

    def serve(self, connection: Any, *, leads: bool) -> None:
        """Take a sample if one was requested. Raises what psycopg raises."""
        if self._wanted.is_set():
            self._wanted.clear()
            cursor = connection.execute(_SAMPLE)
            cursor.nextset()
            states, events, rows, allows_lookup = cursor.fetchone()
            active = Counter(_awaited(*event) for event in events or ())
            waits = _waits([_Transaction(*row) for row in rows or ()])
            self._sample = _Sample(states or {}, active, waits, allows_lookup, leads)
            self._served.set()

    def request(self) -> None:
        self._served.clear()
        self._wanted.set()

    def sample(self, deadline: float) -> _Sample | None:
        return self._sample if self._served.wait(max(deadline - time.monotonic(), 0.0)) else None

    def tables_of(self, sample: _Sample) -> list[str]:
        """Return the table of each wait for a lock; "" if it has none, or several are possible."""
        if time.monotonic() > self._relations_until:
            self._relations, self._relations_until = {}, time.monotonic() + _NAMES_KEPT_S
        missing: defaultdict[str, set[int]] = defaultdict(set)
        for wait in sample.waits:
            missing[wait.database] |= {oid for oid in wait.relations if (wait.database, oid) not in self._relations}
        for database, oids in missing.items():
            if oids and sample.allows_lookup:
                self._relations |= {(database, oid): _Relation() for oid in oids}  # a failure is kept too
                with contextlib.suppress(Exception):  # the server may be paused, or the database gone
                    self._look_up(database, oids)
        return [self._table_of(wait) for wait in sample.waits]

    def _table_of(self, wait: _Wait) -> str:
        relations = (self._relations.get((wait.database, oid), _Relation()) for oid in wait.relations)
        names = {relation.name for relation in relations if wait.is_exact or relation.has_rows}
        return names.pop() if len(names) == 1 else ""

    def _look_up(self, database: str, oids: Iterable[int]) -> None:
        # These override what the database's owner has set for it.
        options = "-clock_timeout=1 -cstatement_timeout=1s -cdefault_transaction_isolation=read\\ committed"
        parameters = {"replication": "database", "client_encoding": "UTF8"}
        parameters["options"] = f"{self._superuser.parameters['options']} {options}"
        with connected(PostgresStore(), self._superuser._replace(database=database, parameters=parameters)) as store:
            for oid, schema, name, has_rows in store.connection.execute(_NAMES.format(",".join(map(str, oids)))):
                self._relations[database, oid] = _Relation(name if schema == "public" else f"{schema}.{name}", has_rows)


def _awaited(event_type: str | None, event: str) -> str:
    """Return the key in `StoreActivity.active` for a wait event of pg_stat_activity."""
    if event_type is None:
        return RUNNING
    # One backend writes the log (IO), and the others queue behind it (LWLock). Version 17 spells it "Wal".
    if event_type in ("IO", "LWLock") and event.upper().startswith("WAL"):
        return WAL
    return {"IO": DISK, "Lock": LOCK}.get(event_type, f"{event_type}:{event}")


def _waits(transactions: Sequence[_Transaction]) -> list[_Wait]:
    """A wait for a duplicate key has no `tuple` lock. Its table is among those that both transactions have written."""
    written = {xid: transaction.written or () for transaction in transactions for xid in transaction.ids or ()}
    waits = []
    for transaction in transactions:
        if transaction.database is None:
            continue
        if transaction.relation is not None:
            waits.append(_Wait(transaction.database, [transaction.relation], is_exact=True))
        else:
            shared = set(transaction.written or ()).intersection(written.get(transaction.awaited or "", ()))
            waits.append(_Wait(transaction.database, shared, is_exact=False))
    return waits


def read_activity(readers: Sequence[ActivityReader]) -> StoreActivity | None:
    """Return the sum over the servers that answer; None unless a primary is among them."""
    deadline = time.monotonic() + _ANSWER_WITHIN_S
    for reader in readers:
        reader.request()
    samples = {reader: sample for reader in readers if (sample := reader.sample(deadline))}
    if not any(sample.leads for sample in samples.values()):
        return None
    connections: Counter[str] = Counter()
    lock_waits: Counter[str] = Counter()
    active: Counter[str] = Counter()
    for reader, sample in samples.items():
        connections.update(sample.connections)
        lock_waits.update(reader.tables_of(sample))
        active.update(sample.active)
    return StoreActivity(dict(connections), dict(lock_waits), dict(active))
