"""How a sentence refers to a fault, and to the moment from which its recovery deadline counts."""

from typing import Final

from swarmproof.core.units import NS_PER_S
from swarmproof.judge.outages.detection import Impact
from swarmproof.records.run.faults import FaultRecord

#: A longer command would bury the sentence around it.
_MAX_COMMAND_CHARS: Final = 100


def fault_title(fault: FaultRecord) -> str:
    """Such as `the kill of postgres`, or `the link fault on app`."""
    if fault.traits.runs_command and 0 < len(fault.how) <= _MAX_COMMAND_CHARS:
        return f"the command {fault.how}"
    if fault.isolated_first:
        return f"the isolation and kill of {fault.victims}"
    return fault.wording.title.replace("{who}", fault.victims) or f"the {fault.kind} fault on {fault.victims}"


def end_of(fault: FaultRecord) -> str:
    """Complete `after` or `before`: `the restart of postgres`, or `the pause of app ended`."""
    return f"the restart of {fault.victims}" if fault.ends_nodes else f"{fault_title(fault)} ended"


def end_in_words(impact: Impact) -> str:
    """The same for the moment `Impact.healed_s`, at which an earlier fault may have ended."""
    healed_ns = impact.fault.healed_ns
    return "the faults ended" if healed_ns and healed_ns / NS_PER_S < impact.healed_s else end_of(impact.fault)
