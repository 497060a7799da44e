"""What users do with a store: `--workload`. Each is a class with its model, what it needs, its tasks, and its end."""

from typing import Final

from swarmproof.records.events import BANK, COUNTER, LIST_APPEND, LOCK, LONG_FORK, QUEUE, RW_REGISTER, SET
from swarmproof.users.store.workloads.base import Workload
from swarmproof.workloads.bank.tasks import Bank
from swarmproof.workloads.counter.tasks import Counter
from swarmproof.workloads.list_append.tasks import ListAppend
from swarmproof.workloads.lock.tasks import Lock
from swarmproof.workloads.long_fork.tasks import LongFork
from swarmproof.workloads.queue.tasks import Queue
from swarmproof.workloads.registers.tasks import Registers
from swarmproof.workloads.sets.tasks import Sets

#: By their names, which are also those of the models by which the judge knows them.
WORKLOADS: Final[dict[str, type[Workload]]] = {
    LIST_APPEND: ListAppend,
    QUEUE: Queue,
    RW_REGISTER: Registers,
    BANK: Bank,
    LONG_FORK: LongFork,
    SET: Sets,
    COUNTER: Counter,
    LOCK: Lock,
}
