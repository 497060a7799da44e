"""A master needs one open file for each worker. Locust keeps a limit of 1,024 unless it can have 10,000."""

from typing import Final

from swarmproof.core.open_files import allows_descriptors, raise_descriptor_limit
from swarmproof.load.fleet.joining.notices import NOTICES

#: A master has about 15 other files open, and a few more while it writes or reads records.
_OTHER_DESCRIPTORS: Final = 24


def make_room_for(workers: int) -> None:
    """Raise the limit, and warn if it is still too low: further workers would wait without an error."""
    raise_descriptor_limit()
    if not allows_descriptors(needed := workers + _OTHER_DESCRIPTORS):
        NOTICES.show(f"{workers} workers need {needed} open files in the master; raise `ulimit -n`")
