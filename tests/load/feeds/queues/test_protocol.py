"""A queue between a master and two workers, over a network that loses, repeats and reorders messages."""

from hypothesis import given, seed, settings
from hypothesis import strategies as st

from swarmproof.load.feeds.batches import BatchInbox, BatchItem, BatchOutbox
from swarmproof.load.feeds.queues.asker import NoRow, PlaceInLine, QueueAsker
from swarmproof.load.feeds.queues.messages import PUT
from swarmproof.load.feeds.queues.supply import QueueSupply


class Worker:
    """Messages stay in the network, so each may arrive at any later time, several times or never."""

    def __init__(self, name: str, fleet: Fleet) -> None:
        self.name, self.fleet = name, fleet
        self.asker, self.outbox, self.inbox = QueueAsker(), BatchOutbox(), BatchInbox()
        self.places: list[PlaceInLine] = []
        self.batches, self.receipts, self.answers = [], [], []

    def put(self, _: int = 0) -> None:
        self.fleet.put.append(b"%d" % len(self.fleet.put))
        self.outbox.add(BatchItem(PUT, "orders", self.fleet.put[-1]))

    def wait(self, _: int = 0) -> PlaceInLine:
        self.places.append(PlaceInLine(lambda: None))
        self.asker.join(self.places[-1])
        return self.places[-1]

    def expire(self, choice: int) -> None:
        if self.places:
            self.asker.expire(self.places[choice % len(self.places)])

    def stop_user(self, choice: int) -> None:
        if self.places:
            self.asker.leave(self.places.pop(choice % len(self.places)), takes_row=False)

    def resume_users(self, _: int = 0) -> None:
        for place in [place for place in self.places if place.result is not None]:
            self.places.remove(place)
            self.asker.leave(place, takes_row=True)
            if isinstance(place.result, bytes):
                self.fleet.taken.append(place.result)

    def close(self, choice: int) -> None:
        if not choice:
            self.asker.close()

    def repeat(self, _: int = 0) -> None:
        self.asker.repeat_question()
        self.batches.append(self.outbox.empty_batch())

    def send(self, _: int = 0) -> None:
        for kind, value in self.asker.items():
            self.outbox.add(BatchItem(kind, "orders", value))
        self.batches += self.outbox.batches()

    def deliver_batch(self, choice: int) -> None:
        if self.batches:
            items, receipt = self.inbox.receive(self.batches[-1 - choice % len(self.batches)])
            self.receipts.append(receipt)
            for item in items:
                self.fleet.supply.receive(self.name, item.kind, item.value)
            for worker, answer in self.fleet.supply.answers(lambda _: True):
                self.fleet.workers[worker].answers.append(answer)

    def deliver_receipt(self, choice: int) -> None:
        if self.receipts:
            self.outbox.on_receipt(self.receipts[-1 - choice % len(self.receipts)])

    def deliver_answer(self, choice: int) -> None:
        if self.answers:
            self.asker.on_answer(self.answers[-1 - choice % len(self.answers)])

    def exchange(self, _: int = 0) -> None:
        self.send()
        self.deliver_batch(0)
        self.deliver_receipt(0)
        self.deliver_answer(0)


class Fleet:
    def __init__(self) -> None:
        self.supply = QueueSupply()
        self.workers = {name: Worker(name, self) for name in "ab"}
        self.put: list[bytes] = []
        self.taken: list[bytes] = []

    def settle(self) -> None:
        """The network works again."""
        for _ in range(8):
            for worker in self.workers.values():
                worker.repeat()
                worker.exchange()
                worker.resume_users()


STEPS = [Worker.put, Worker.wait, Worker.exchange, Worker.send] * 2 + [
    *(Worker.expire, Worker.stop_user, Worker.resume_users, Worker.close, Worker.repeat),
    *(Worker.deliver_batch, Worker.deliver_receipt, Worker.deliver_answer),
]


@seed(124)
@settings(max_examples=200, deadline=None, database=None)
@given(st.lists(st.tuples(st.sampled_from(STEPS), st.sampled_from("ab"), st.integers(0, 4)), min_size=30, max_size=90))
def test_each_row_is_taken_once_or_left(steps):
    fleet = Fleet()
    supply = fleet.supply
    for step, worker, choice in steps:
        step(fleet.workers[worker], choice)
        assert supply.put == supply.taken + supply.left + supply.held
        assert supply.held >= 0
    fleet.settle()

    has_waiting_users = any(worker.places and not worker.asker.is_closed for worker in fleet.workers.values())
    assert not (has_waiting_users and supply.left)
    assert (supply.put, supply.taken, supply.held) == (len(fleet.put), len(fleet.taken), 0)
    clean_up = fleet.workers["master"] = Worker("master", fleet)
    for _ in range(supply.left):
        clean_up.wait()
    fleet.settle()
    assert sorted(fleet.taken) == sorted(fleet.put)


def test_rows_keep_their_order_when_they_come_back():
    fleet = Fleet()
    first, second = fleet.workers.values()
    for _ in range(3):
        first.put()
        first.wait()
    first.send()
    first.deliver_batch(0)
    for _ in range(3):
        first.stop_user(0)
        second.wait()
    first.deliver_answer(0)
    fleet.settle()
    assert fleet.taken == fleet.put


def test_a_waiting_worker_gets_a_row_without_asking_again():
    fleet = Fleet()
    buyer, packer = fleet.workers.values()
    place = packer.wait()
    packer.exchange()
    buyer.put()
    buyer.put()
    buyer.exchange()
    packer.deliver_answer(0)
    assert (place.result, fleet.supply.left) == (b"0", 1)


def test_an_answer_from_before_its_own_put_does_not_time_a_user_out():
    fleet = Fleet()
    worker = fleet.workers["a"]
    earlier = worker.wait()
    worker.expire(0)
    worker.send()
    worker.deliver_batch(0)
    worker.put()
    later = worker.wait()
    worker.expire(1)
    worker.deliver_answer(0)
    worker.exchange()
    assert (earlier.result, later.result) == (NoRow.TIMED_OUT, b"0")


def test_the_rows_of_a_worker_that_falls_silent_are_held():
    fleet = Fleet()
    worker = fleet.workers["a"]
    for _ in range(3):
        worker.put()
    worker.wait()
    worker.exchange()
    worker.resume_users()
    worker.asker.holders.add("a user that has not finished")
    worker.wait()
    worker.exchange()
    assert (fleet.supply.taken, fleet.supply.held, fleet.supply.left) == (0, 2, 1)
