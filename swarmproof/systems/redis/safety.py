"""Protects the data that a Redis server already has: memory and permission checks, and removal of a run's keys.

At maxmemory Redis evicts anybody's keys, or refuses everybody's writes. So our writes stop before it gets there.
"""

import math
import re
from collections.abc import Iterator, Sequence
from itertools import islice
from time import monotonic
from typing import Any, Final, NamedTuple

from redis.exceptions import NoPermissionError, ResponseError

from swarmproof.core.network.addresses import format_address
from swarmproof.records.steps import advance
from swarmproof.systems.redis.connection import address_of, info, refuse_key_proxy, replication_of, text_of
from swarmproof.targets.stores.answering import Withheld
from swarmproof.targets.stores.store import RUN_KEY_SUFFIX

STOP_AT: Final = 0.9
# Memory is checked again after this time, or after this share of the free room was written: other processes write too.
RECHECK_S: Final = 1.0
RECHECK_SHARE: Final = 1 / 32
KEY_OVERHEAD_BYTES: Final = 128
BATCH: Final = 1000

_TOO_FULL: Final = (
    "Redis is close to maxmemory, where writes displace existing data; fill_memory=true in the URL allows it"
)
_EVICTING: Final = "Redis has evicted keys during the run, so writes have stopped; fill_memory=true allows them"
_ROOM_UNKNOWN: Final = (
    "INFO does not show maxmemory, so writes could displace existing data; grant +info, or accept that with "
    "fill_memory=true in the URL"
)


class _Allowance(NamedTuple):
    size: float
    until: float


_allowances: dict[tuple[str, int], _Allowance] = {}
# By mark and server process.
_evicted_at_first: dict[tuple[str, object], int] = {}


def reserve_memory(client: Any, size: int, mark: str = "") -> None:
    """Call before a write of `size` bytes. Raises Withheld unless the server is known to have room for it."""
    address, needed = address_of(client), 2 * size + KEY_OVERHEAD_BYTES  # APPEND allocates double
    left, until = _allowances.get(address, (0, 0))
    if left < needed or monotonic() > until:
        state = info(client, "default")
        if state.get("role") == "slave" and state.get("slave_read_only"):
            return  # it refuses the write; behind a load balancer, its room must not count for the master
        _allowances.pop(address, None)
        room, evicted = _room(state), state.get("evicted_keys", 0)
        if evicted > _evicted_at_first.setdefault((mark, state.get("run_id", address)), evicted):
            raise Withheld(_EVICTING)
        if room < needed:
            raise Withheld(_TOO_FULL)
        left, until = room * RECHECK_SHARE, monotonic() + RECHECK_S
    _allowances[address] = _Allowance(left - needed, until)


def evictions(clients: Sequence[Any]) -> dict[str, int]:
    """How many keys each server process has evicted, by its run_id. Servers that do not say are left out."""
    states = [info(client, "default") for client in clients]
    return {str(one.get("run_id")): int(one["evicted_keys"]) for one in states if "evicted_keys" in one}


def inspect(client: Any, unused_key: str, *, may_fill: bool) -> list[str]:
    """Warnings about one server. Raises an error if a run there would fail or do harm."""
    refuse_key_proxy(client)
    replication = replication_of(client)
    _require(client, "GET", unused_key)
    if replication["role"] != "master":
        if replication.get("slave_read_only", 1):
            return []
        return ["replica-read-only is off: a master that is demoted during the run will still accept its users' writes"]
    _require(client, "SCAN", 0, "MATCH", unused_key, "COUNT", 1)
    _require(client, "DEL", unused_key)
    warnings = _memory_warnings(client, may_fill)
    if not _is_allowed(client, "EVAL", "return 0", 0):
        warnings.append(
            "the user may not run EVAL, so cas and the release of locks will fail; grant +eval or set --mix"
        )
    return warnings


def run_notes(clients: Sequence[Any], prefix: str) -> dict[str, Any]:
    """The note of each run at these servers, by mark; None for keys without one."""
    notes: dict[str, Any] = {}
    marked = re.compile(rf"{re.escape(prefix)}(?:(?:set|counter|lock|queue):)?([0-9a-f]{{8}})/")
    for client in clients:
        refuse_key_proxy(client)
        for found in filter(None, map(marked.match, _scan(client, f"{prefix}*"))):
            key, mark = found.string, found[1]
            notes.setdefault(mark, None)
            try:
                if key == prefix + mark + RUN_KEY_SUFFIX:
                    notes[mark] = ""  # a key of another type is the owner's
                    notes[mark] = client.get(key)
            except ResponseError as error:
                if "WRONGTYPE" not in str(error):
                    raise
    return notes


def remove_keys(clients: Sequence[Any], prefix: str, mark: str) -> int:
    """Delete the keys of one run at these masters, its note last; returns how many."""
    ours = re.compile(rf"{re.escape(prefix)}((set|counter|lock|queue):)?{re.escape(mark)}/")
    note, with_note, removed = prefix + mark + RUN_KEY_SUFFIX, [], 0
    for client in clients:
        refuse_key_proxy(client)
        if replication_of(client)["role"] != "master":
            raise ConnectionError(f"{format_address(*address_of(client))} has become a replica")
        keys = filter(ours.match, _scan(client, f"{prefix}*{mark}/*"))
        while batch := set(islice(keys, BATCH)):
            if note in batch:
                with_note.append(client)
            removed += _delete(client, batch - {note})
    return removed + sum(int(client.delete(note)) for client in with_note)


def _delete(client: Any, keys: set[str]) -> int:
    """A pipeline of redis-py would open a second connection, which a load balancer may send to another server."""
    advance("removing the run's keys")
    connection = client.connection
    # One by one: a cluster refuses a command with keys of several slots.
    connection.send_packed_command(connection.pack_commands([("DEL", key) for key in keys]))
    return sum(int(connection.read_response()) for _ in keys)


def _scan(client: Any, pattern: str) -> Iterator[str]:
    return map(text_of, client.scan_iter(match=pattern, count=BATCH))


def _room(memory: dict[str, Any]) -> float:
    if "maxmemory" not in memory:
        raise Withheld(_ROOM_UNKNOWN)
    if not memory["maxmemory"]:
        return math.inf
    return float(memory["maxmemory"] * STOP_AT - memory["used_memory"] + memory.get("mem_not_counted_for_evict", 0))


def _memory_warnings(client: Any, may_fill: bool) -> list[str]:
    memory = info(client, "memory")
    if "maxmemory" not in memory and may_fill:
        return ["cannot read maxmemory (it needs +info): if the server has a limit, the run may evict existing keys"]
    if _room(memory) == math.inf:
        return []
    policy = memory.get("maxmemory_policy", "unknown")
    if _room(memory) <= 0 and not may_fill:
        raise Withheld(f"{_TOO_FULL} (eviction policy {policy})")
    if policy == "noeviction":
        effect = "refuses the writes of all clients"
    elif policy.startswith("volatile"):
        effect = "evicts existing keys that have an expiry"
    else:
        effect = "evicts keys, existing ones too, and evicted keys of the run count as lost writes"
    return [
        f"{format_address(*address_of(client))} uses {memory['used_memory'] / memory['maxmemory']:.0%} of maxmemory "
        f"({policy}); at the limit it {effect}" + ("" if may_fill else f"; the run stops writing at {STOP_AT:.0%}")
    ]


def _is_allowed(client: Any, *words: str | int) -> bool:
    try:
        client.execute_command(*words)
    except ResponseError as error:  # others, such as MOVED, come after the permission check
        return not isinstance(error, NoPermissionError) and "unknown command" not in str(error)
    return True


def _require(client: Any, command: str, *arguments: str | int) -> None:
    if not _is_allowed(client, command, *arguments):
        raise PermissionError(
            f"the user may not run {command} on the run's keys; grant +{command.lower()} ~swarmproof:*"
        )
