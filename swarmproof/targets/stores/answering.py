"""One key-value request, asked of a store: what its client library gives or raises becomes a reply."""

import re
from collections.abc import Callable
from functools import cache
from typing import Any

from swarmproof.core.redaction import redact
from swarmproof.protocols.kv import (
    APPEND,
    CAS,
    CAS_FAILED,
    DELETE,
    ERROR,
    GET,
    NOT_FOUND,
    NOT_LEADER,
    OK,
    PUT,
    UNKNOWN,
    KvReply,
    KvRequest,
    Value,
)
from swarmproof.targets.stores.store import NotDone, Store
from swarmproof.targets.stores.systems import SYSTEMS

# Of a library's error, for the failure table: longer texts are whole statements.
MAX_ERROR_CHARACTERS = 200

#: Are called with every exception that a store's method raises.
error_listeners: list[Callable[[Exception], None]] = []


class WrongAnswer(TypeError):
    """A method of the store returned what it must not. One sentence."""


class Withheld(Exception):
    """A write was not sent, to protect the store. It fails at once: retries would pass for the server's latency."""


def answer(store: Store, request: KvRequest) -> KvReply:
    """The store's answer. NOT_LEADER: surely not applied, another node may do it. UNKNOWN: nobody knows.

    After either of them the connection is not to be used again: what was under way on it may still come. ERROR: a read
    returned what is no value, or a write was withheld.
    """
    try:
        return _asked(store, request)
    except Exception as error:
        return _reply_to(store, error, reads=request.op == GET)


class Question:
    """Something else that is asked of a store: `call` does it, and gives the answer. `reads`: it changes nothing."""

    def __init__(self, call: Callable[[Store], Any], *, reads: bool = False) -> None:
        self._call = call
        self._reads = reads
        self.answer: Any = None
        self.is_answered = False
        #: Why the store did nothing, in its own words.
        self.not_done: str | None = None

    def ask(self, store: Store) -> KvReply:
        """OK: it was answered, `answer` and `not_done` know how. The others as in the function `answer`."""
        try:
            self.answer = self._call(store)
        except NotDone as refusal:
            self.not_done = words_of(refusal)
        except Exception as error:
            return _reply_to(store, error, reads=self._reads)
        self.is_answered = True
        return KvReply(OK)


def _reply_to(store: Store, error: Exception, *, reads: bool) -> KvReply:
    for listener in error_listeners:
        listener(error)
    if isinstance(error, WrongAnswer):
        return KvReply(ERROR if reads else UNKNOWN, error=str(error))
    if isinstance(error, Withheld):
        return KvReply(ERROR, error=words_of(error))
    return KvReply(NOT_LEADER if store.is_refusal(error) else UNKNOWN, error=words_of(error))


def words_of(error: BaseException) -> str:
    """What a library's error says, in one line."""
    match error.args:
        case (int(), str(said), *_) if said:  # of the system, and of database drivers: a code and a text
            pass
        case _:
            said = str(error)
    text = _noise().sub("", " ".join(redact(said).split())) or type(error).__name__
    return text if len(text) <= MAX_ERROR_CHARACTERS else f"{text[:MAX_ERROR_CHARACTERS]}..."


@cache
def _noise() -> re.Pattern[str]:
    return re.compile("|".join(system.error_noise for system in SYSTEMS.usable().values() if system.error_noise))


def as_text(value: Value | None) -> Value | None:
    """Libraries give bytes for what was written as text."""
    if isinstance(value, bytes):
        try:
            return value.decode()
        except UnicodeDecodeError:
            return value
    return value


def _asked(store: Store, request: KvRequest) -> KvReply:
    key, value = request.key, as_text(request.value)
    if request.op == GET:
        found = as_text(store.get(key))
        if not isinstance(found, str | bytes | None):
            raise WrongAnswer(f"get() must return text, bytes or None, not {type(found).__name__}")
        return KvReply(OK if found is not None else NOT_FOUND, found)
    if request.op == PUT:
        store.put(key, str(value))
    elif request.op == APPEND:
        store.append(key, str(value))
    elif request.op == CAS:
        expect = as_text(request.expect)
        done = store.cas(key, str(expect) if expect is not None else None, str(value))
        if done is None:  # what a method without a return gives: it would pass for "no"
            raise WrongAnswer("cas() must return whether it wrote, not None")
        return KvReply(OK if done else CAS_FAILED)
    elif request.op == DELETE:
        store.delete(key)
    return KvReply(OK)
