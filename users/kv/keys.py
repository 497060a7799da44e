"""The keys of a run: few, shared by all users, and in two families that are judged by different rules.

    <run>/a7.2    append family: only appends of unique tokens, and reads
    <run>/r7      register family: put, cas, delete, and reads

A key belongs to one family for good (a history that mixes them is far harder to judge). Keys start with a mark of
the run, so that a second run on the same cluster does not find values that its own history cannot explain. An
append key that has grown long is left for the next *generation* (`a7.3`), so that reads stay cheap.
"""

import hashlib
import math
import random
import secrets
from typing import TYPE_CHECKING, Any, Final

from swarmproof.load import options
from swarmproof.load.options.run_settings import RunSettings
from swarmproof.protocols.kv import Value

if TYPE_CHECKING:
    from locust.env import Environment

# About 240 tokens: long enough to show a lost or doubled one between many others, short enough to read often.
MAX_APPENDED_BYTES: Final = 4_096


def number_of_keys(parsed_options: Any) -> int:
    """How many keys all users share: `--keys`, or `--keys-per-client` for each user that was asked for."""
    keys: int = options.value(parsed_options, "keys")
    for_each: float = options.value(parsed_options, "keys_per_client")
    # A load shape names no number of users.
    users = RunSettings.of(parsed_options).users or getattr(parsed_options, "num_users", None)
    return max(2, math.ceil(for_each * users)) if for_each and users else keys


def mark_of(parsed_options: Any, group: str) -> str:
    """The mark under which the preflight registered the run at an existing cluster; "" if it did not."""
    return RunSettings.of(parsed_options).cluster_marks.get(group, "")


class Keyspace:
    """Keys and what this process last saw in them. Shared by the users of a process."""

    _current: tuple[str, int, dict[str, Keyspace]] | None = None

    def __init__(self, prefix: str, count: int) -> None:
        self.prefix = prefix
        self._appends = max(1, count // 2)
        self.register_count = max(1, count - count // 2)
        self._generations = [0] * self._appends
        self._seen: dict[str, Value | None] = {}

    @classmethod
    def of_run(cls, environment: Environment, group: str = "") -> Keyspace:
        """The keyspace of the run that this process takes part in: the same prefix in all its workers.

        `group` names one of several stores in a run; each has keys of its own.
        """
        parsed = environment.parsed_options
        count = number_of_keys(parsed)
        run = f"{getattr(parsed, 'run_dir', '')}{RunSettings.of(parsed).token}"
        if cls._current is None or cls._current[:2] != (run, count):
            cls._current = (run, count, {})
        spaces = cls._current[2]
        mark = mark_of(parsed, group)
        if mark and (group not in spaces or spaces[group].prefix != mark):
            spaces[group] = cls(mark, count)
        elif group not in spaces:
            digest = hashlib.blake2s((run + group).encode(), digest_size=4).hexdigest() if run else secrets.token_hex(4)
            spaces[group] = cls(digest, count)
        return spaces[group]

    def append_key(self) -> str:
        """A random key of the append family, in its current generation."""
        number = random.randrange(self._appends)
        return f"{self.prefix}/a{number}.{self._generations[number]}"

    def register_key(self) -> str:
        """A random key of the register family."""
        return f"{self.prefix}/r{random.randrange(self.register_count)}"

    def appended(self, key: str, value: Value | None) -> None:
        """A read of an append key. When it has grown long, its next generation begins."""
        if value is None or len(value) < MAX_APPENDED_BYTES:
            return
        self.retire(key)

    def retire(self, key: str) -> None:
        """No more appends to this key from here."""
        name, _, generation = key.rpartition(".")
        number = int(name.rpartition("a")[2])
        if self._generations[number] == int(generation):
            self._generations[number] += 1

    def saw(self, key: str, value: Value | None) -> None:
        """What a register held (None: absent), to be expected by the next cas."""
        self._seen[key] = value

    def last_seen(self, key: str) -> Value | None:
        return self._seen.get(key)
