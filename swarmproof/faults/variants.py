"""Faults for the kinds of target that signals and links do not reach, such as pods.

Such a system names a table of variants in its descriptor. It supports only the kinds of fault in that table.

A pod cannot be stopped and started like a process: its controller replaces it, often before the old one has gone.
"""

import pkgutil
from collections.abc import Mapping, Sequence
from dataclasses import dataclass
from typing import Protocol

from swarmproof.faults.catalogue import CATALOGUE
from swarmproof.faults.fault import Fault
from swarmproof.faults.schedule import FaultMistake, FaultSpec
from swarmproof.targets.base import FaultUse
from swarmproof.targets.stores.systems import SYSTEMS


class _OfKind(Protocol):
    @property
    def kind(self) -> str: ...
    @property
    def name(self) -> str | None: ...


@dataclass(frozen=True, kw_only=True)
class Variant:
    """How one system carries out one kind of fault. Plans are still parsed by the catalogue's kind."""

    #: Replaces the catalogue's implementation, including its recipes for `explore`. None keeps that.
    fault: Fault | None = None

    def why_not(self, spec: FaultSpec) -> str:
        """Return why its options or duration cannot hold for this system; "" if they can."""
        return ""


def variants_of(target_kind: str) -> Mapping[str, Variant] | None:
    """By kind of fault; None if the system takes the catalogue's faults as they are."""
    reference = SYSTEMS[target_kind].faults if target_kind in SYSTEMS else ""
    return pkgutil.resolve_name(reference) if reference else None


def implementation(kind: str, targets: Sequence[_OfKind]) -> Fault:
    """The fault that acts on these targets, which `check_variant` has accepted."""
    variant = (variants_of(getattr(targets[0], "kind", "")) or {}).get(kind) if targets else None
    return (variant and variant.fault) or CATALOGUE[kind]


def check_variant(spec: FaultSpec, targets: Sequence[_OfKind]) -> None:
    """Raise FaultMistake if the system of a selected target cannot carry out the fault."""
    for target in targets:
        if (variants := variants_of(target.kind)) is None:
            continue
        if spec.kind not in variants:
            raise FaultMistake(
                f"{spec.what}: this fault does not apply to a target of kind {target.kind}; these do: "
                + ", ".join(variants)
            )
        if other := next((one for one in targets if one.kind != target.kind), None):
            raise FaultMistake(f"{spec.what}: {target.name} and {other.name} need separate faults")
        if why := variants[spec.kind].why_not(spec):
            raise FaultMistake(f"{spec.what}: {why}")


def use_of(spec: FaultSpec, targets: Sequence[_OfKind]) -> FaultUse:
    """Describe the fault to the targets, which cannot import this package."""
    names, repeats = [one.name or one.kind for one in targets], spec.every_s is not None
    return FaultUse(spec.kind, spec.what, names, spec.source, dict(spec.options), spec.target, repeats)
