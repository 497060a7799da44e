"""The messages with which a worker joins. This module must not import Locust.

Different versions must be able to name their mismatch. So the names of the messages, the field `version`, and
`AdmissionDecision` must not change.
"""

from functools import cache
from typing import Final, NotRequired, TypedDict

from swarmproof.records.run.versions import versions

#: Locust's request for `-f -`, which any master answers. Ours answer with OFFER if its data has that key.
LOCUSTFILE: Final = "locustfile"
OFFER: Final = "swarmproof_offer"
PIECE: Final = "swarmproof_piece"
FAILURE: Final = "swarmproof_worker_failure"
INTRODUCTION: Final = "swarmproof_introduction"
DECISION: Final = "swarmproof_decision"
#: From an admitted worker: the names of the environment variables that its script did not find.
MISSING_VARIABLES: Final = "swarmproof_missing_variables"
#: A worker asks for one piece of the archive at a time, which bounds the master's memory for each worker.
PIECE_BYTES: Final = 256 << 10
#: Set by `swarmproof worker` for its Locust processes: the id of the master whose offer it has taken.
MASTER_VARIABLE: Final = "SWARMPROOF_JOINED_MASTER"
#: Set by the supervisor for a master with a key that expects workers: `Supplies` as JSON.
SUPPLIES_VARIABLE: Final = "SWARMPROOF_WORKER_SUPPLIES"


class Supplies(TypedDict):
    """What a plan adds for workers with the key. The first three are arguments of `make_bundle`."""

    folder: str
    extra: list[str]
    words: list[str]
    env: dict[str, str]


class OfferRequest(TypedDict):
    version: str
    host: str
    #: The id of a master whose run the worker has finished. That master does not answer.
    finished: str
    wants_files: bool


class BundleListing(TypedDict):
    """The size of a `Bundle`'s archive, and its paths."""

    size_bytes: int
    cwd: str
    locustfiles: list[str]
    import_path: list[str]


class Offer(TypedDict):
    #: Unique for each master process.
    master: str
    refusal: str
    env: dict[str, str]
    files: NotRequired[BundleListing]


class PieceRequest(TypedDict):
    master: str
    offset: int


class WorkerFailure(TypedDict):
    """`swarmproof worker` could not start Locust, or that has ended with an error."""

    master: str
    host: str
    problem: str


class ScriptDigests(TypedDict):
    #: The name and digest of each locustfile, and the digests of the user's other modules by name.
    locustfiles: list[list[str]]
    modules: dict[str, str]
    is_built_in: bool
    user_classes: list[str]


class Introduction(TypedDict):
    version: str
    locust: str
    #: The value of MASTER_VARIABLE, or "".
    master: str
    script: ScriptDigests


class AdmissionDecision(TypedDict):
    refusal: str
    warnings: list[str]


@cache
def version_of(package: str) -> str:
    return versions().get(package, "(not installed)")


def version_mismatch(package: str, of_worker: str) -> str:
    """On the master: describe how a worker's version differs, or return ""."""
    if of_worker == (ours := version_of(package)):
        return ""
    return f"it has {package} {of_worker}, and the master has {ours}; install the same version on both"
