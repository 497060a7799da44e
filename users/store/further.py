"""What users can do with a store beside its keys: each method asks, checks and writes down one thing."""

from collections.abc import Callable, Sequence
from typing import Any, Unpack

from swarmproof.records.histories.events import LIST_APPEND, TRANSACTION
from swarmproof.targets.stores import answering
from swarmproof.targets.stores.store import NotDone, Store
from swarmproof.users.store.asking import AskingClient, StoreAnswer, Where
from swarmproof.users.store.steps import READ, Step, as_text, as_values


class FurtherClient(AskingClient):
    """Operations on transactions, accounts, queues, sets, counters and locks, each recorded in the history.

    Each returns a `StoreAnswer`, or None after recording a failure. Reads go to the leader unless `anywhere=True` is
    given (see `Where`).
    """

    def transaction(
        self, steps: Sequence[Step], *, lists: bool = True, model: str = "", **where: Unpack[Where]
    ) -> StoreAnswer | None:
        """Run `steps` in one transaction. The answer's value is the steps with the results of their reads filled in.

        A step is `["append", key, number]`, or `["r", key, None]`, which reads a list. With `lists=False` the keys are
        registers, written with `["w", key, number]`. Never write the same number to a key twice. `model` names the
        workload that checks it, by default list-append or rw-register.
        """
        texts = as_text(steps, lists=lists)
        return self.ask(
            model or (LIST_APPEND if lists else "rw-register"),
            TRANSACTION,
            None,
            [list(step) for step in steps],
            lambda store: as_values(steps, store.transaction(texts), lists=lists),
            reads=all(step[0] == READ for step in steps),
            **where,
        )

    def transfer(self, source: str, target: str, amount: int) -> StoreAnswer | None:
        """Move money from one account to another."""
        value = {"from": source, "to": target, "amount": amount}
        return self.ask("bank", "transfer", None, value, _done(lambda store: store.transfer(source, target, amount)))

    def balances(self, **where: Unpack[Where]) -> StoreAnswer | None:
        """Read all accounts in one transaction. The answer's value maps each account to its balance."""
        return self.ask("bank", "read", None, None, lambda store: store.balances(), reads=True, **where)

    def send(self, queue: str, message: str) -> StoreAnswer | None:
        """Put a message into a queue. The message must be unique in the run."""
        return self.ask("queue", "send", queue, message, _done(lambda store: store.send(queue, message)))

    def receive(self, queue: str, **where: Unpack[Where]) -> StoreAnswer | None:
        """Take the next message from a queue. The answer's value is None if the queue is empty."""
        return self.ask("queue", "receive", queue, None, lambda store: answering.as_text(store.receive(queue)), **where)

    def add(self, name: str, element: int) -> StoreAnswer | None:
        """Put an integer into a set."""
        return self.ask("set", "add", name, element, _done(lambda store: store.add(name, element)))

    def members(self, name: str, **where: Unpack[Where]) -> StoreAnswer | None:
        """Read a set. The answer's value is the list of its elements."""
        return self.ask("set", "read", name, None, lambda store: list(store.members(name)), reads=True, **where)

    def increment(self, name: str, by: int = 1) -> StoreAnswer | None:
        """Add to a counter."""
        return self.ask("counter", "add", name, by, _done(lambda store: store.increment(name, by)))

    def count(self, name: str, **where: Unpack[Where]) -> StoreAnswer | None:
        """Read a counter. The answer's value is its current total."""
        return self.ask("counter", "read", name, None, lambda store: store.count(name), reads=True, **where)

    def acquire(self, lock: str) -> StoreAnswer | None:
        """Take a lock. The answer's value is the fencing token, if any; `done` is False if the lock is already held."""
        answer = self.ask("lock", "acquire", lock, None, lambda store: granted(store, lock))
        return answer._replace(value=answer.value["token"]) if answer is not None and answer.done else answer

    def release(self, lock: str, token: Any = None) -> StoreAnswer | None:
        """Release a lock, with the token that `acquire` returned."""
        return self.ask("lock", "release", lock, token, _done(lambda store: store.release(lock, token)))

    def guarded_write(self, lock: str, token: Any) -> StoreAnswer | None:
        """Write to the resource that the lock protects. `done` is False if the resource rejected the token."""

        def write(store: Store) -> None:
            if not store.guarded_write(lock, token):
                raise NotDone("the token is too old")

        return self.ask("lock", "write", lock, token, write)


def _done(call: Callable[[Store], Any]) -> Callable[[Store], None]:
    """Without what the method returned: it says nothing more than that it returned."""

    def call_only(store: Store) -> None:
        call(store)

    return call_only


def granted(store: Store, lock: str) -> dict[str, Any]:
    """As it is written down. Errors: NotDone when the lock is taken."""
    try:
        answer = store.acquire(lock)
    except NotDone:  # the judge recognizes contention by the text below
        answer = None
    if answer is None or answer is False:
        raise NotDone("the lock is taken")
    token = None if answer is True else answer
    if store.lease_s == float("inf"):  # which JSON cannot hold
        return {"token": token, "lease_s": None, "expires": False}
    return {"token": token, "lease_s": store.lease_s}
