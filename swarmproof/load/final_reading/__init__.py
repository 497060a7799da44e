"""The final reads, in Locust: after the load, every kind of `FinalReader` reads back what the users wrote."""

from collections.abc import Sequence
from typing import TYPE_CHECKING

from swarmproof.load.final_reading.phase import READERS, FinalReader, FinalReadPhase
from swarmproof.load.final_reading.stores import StoreReader
from swarmproof.records.run_directory import RunDirectory

if TYPE_CHECKING:
    from locust.env import Environment

__all__ = ["FinalReadPhase", "begin_final_reads", "declared_reads"]


def _kinds() -> list[type[FinalReader]]:
    return [*READERS, StoreReader]


def declared_reads(user_classes: Sequence[type]) -> dict[str, list[str]]:
    """Return the names of the ledgers, invariants and stores by kind, without the kinds that have none."""
    return {one.kind: names for one in _kinds() if (names := one.declared(user_classes))}


def begin_final_reads(environment: Environment, run: RunDirectory) -> FinalReadPhase | None:
    """Prepare the final reads of the test that begins. Returns None if this process has nothing to read."""
    if not (kinds := [one for one in _kinds() if one.reads_in(environment)]):
        return None
    phase = FinalReadPhase(environment, run, kinds)
    phase.begin()
    return phase
