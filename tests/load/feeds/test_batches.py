"""The stream from a worker to the master, over a network that loses, repeats and reorders messages."""

from hypothesis import given, seed, settings
from hypothesis import strategies as st

from swarmproof.load.feeds.batches import (
    MAX_BATCH_BYTES,
    MAX_BATCH_ITEMS,
    BatchInbox,
    BatchItem,
    BatchOutbox,
    ItemBatch,
    Receipt,
)

STEPS = st.lists(st.tuples(st.sampled_from(["add", "send", "ask", "batch", "receipt"]), st.integers(0, 9)), max_size=80)


@seed(124)
@settings(max_examples=200, deadline=None, database=None)
@given(STEPS)
def test_items_arrive_once_and_in_order(steps):
    outbox, inbox = BatchOutbox(), BatchInbox()
    added, arrived = [], []
    batches: list[ItemBatch] = []  # any of them may arrive at any later time, or never
    receipts: list[Receipt] = []

    def deliver(batch):
        items, receipt = inbox.receive(batch)
        arrived.extend(items)
        return receipt

    for step, choice in steps:
        if step == "add":
            added.append(BatchItem("put", "orders", b"%d" % len(added)))
            outbox.add(added[-1])
        elif step == "send":
            batches += outbox.batches()
        elif step == "ask":
            batches.append(outbox.empty_batch())
        elif step == "batch" and batches:
            receipts.append(deliver(batches[-1 - choice % len(batches)]))
        elif step == "receipt" and receipts:
            outbox.on_receipt(receipts[-1 - choice % len(receipts)])
        assert arrived == added[: len(arrived)]

    for _ in range(2):
        for batch in list(outbox.batches()):
            deliver(batch)
        outbox.on_receipt(deliver(outbox.empty_batch()))
    assert arrived == added
    assert (len(outbox), outbox.size_bytes) == (0, 0)


def test_a_batch_is_limited_in_items_and_bytes():
    outbox = BatchOutbox()
    for value in [1] * (MAX_BATCH_ITEMS + 1) + [bytes(MAX_BATCH_BYTES)] * 2:
        outbox.add(BatchItem("put", "orders", value))
    assert [len(batch.items) for batch in outbox.batches()] == [MAX_BATCH_ITEMS, 2, 1]
