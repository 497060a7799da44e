"""The Lease by which a run shows, in each namespace that it changes, that it is still alive.

`swarmproof clean` removes a run's objects only if its Lease proves that it has ended.
"""

import os
import secrets
import threading
from contextlib import suppress
from typing import Final

from swarmproof.core.process_identity import this_process
from swarmproof.targets.kubernetes_api import labels
from swarmproof.targets.kubernetes_api.namespace import Namespace, Object, Permission
from swarmproof.targets.runtime.errors import TargetError
from swarmproof.targets.stores.run_notes import RunNote

PERMISSIONS: Final = tuple(Permission(verb, "leases") for verb in ("create", "patch", "delete"))
ROLE: Final = "registration"
RENEW_EVERY_S: Final = 5.0
_NOTE: Final = "swarmproof/note"


class Registration:
    """Kubernetes removes it together with `owner`, if that is given. Errors: TargetError."""

    def __init__(self, namespace: Namespace, run: str, owner: Object | None = None) -> None:
        self._namespace, self.name = namespace, f"swarmproof-{run}-{secrets.token_hex(2)}"
        self._ended = threading.Event()
        metadata: Object = {"name": self.name, "labels": {labels.RUN: run, labels.ROLE: ROLE}, **_annotations()}
        if owner is not None:
            reference = {key: owner[key] for key in ("apiVersion", "kind")}
            metadata["ownerReferences"] = [reference | {key: owner["metadata"][key] for key in ("name", "uid")}]
        namespace.create("leases", {"metadata": metadata})
        threading.Thread(target=self._renew, name="registration", daemon=True).start()

    def end(self, *, is_clean: bool = True) -> None:
        """Unless everything has been undone (`is_clean`), the Lease stays, and lets `swarmproof clean` do the rest."""
        self._ended.set()
        with suppress(TargetError):
            if is_clean:
                self._namespace.delete("leases", self.name)

    def _renew(self) -> None:
        while not self._ended.wait(RENEW_EVERY_S):
            with suppress(TargetError):
                self._namespace.patch("leases", self.name, {"metadata": _annotations()}, how="merge")


def note_of(lease: Object) -> RunNote | None:
    return RunNote.parse((lease["metadata"].get("annotations") or {}).get(_NOTE))


def _annotations() -> Object:
    # Without /proc there is no identity, and an empty one would say that the run has ended.
    return {"annotations": {_NOTE: str(RunNote.now(this_process() or str(os.getpid())))}}
