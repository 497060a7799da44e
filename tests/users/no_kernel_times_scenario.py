"""Envelope users on a system whose kernel does not say when replies came."""

from swarmproof.load.scheduling.timing import kernel_times
from swarmproof.locustfiles.envelope import *  # noqa: F403

kernel_times.HAS_TIMES = False  # type: ignore[misc]
