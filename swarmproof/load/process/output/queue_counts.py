"""The counts of the script's queues, for run.json."""

from locust.env import Environment

from swarmproof.load.control.queue_state import QUEUES
from swarmproof.records.run.load_info import LoadInfo, StoredQueue


def queue_counts(environment: Environment) -> LoadInfo:
    """Call it after the workers' last reports, and again after the clean-ups, which take rows too."""
    counts = current() if (current := QUEUES.get(environment)) else []
    queues = [
        StoredQueue(name=name, put=put, taken=taken, cleaned_up=taken_after, left=left, lost=held)
        for name, put, taken, taken_after, left, held in counts
    ]
    return LoadInfo(queues=queues) if queues else LoadInfo()
