"""The search for the overload and for the place where requests waited."""

from swarmproof.core.exit_codes import EXIT_VALID
from swarmproof.records.run.internal_errors import bug_text
from swarmproof.report.contents import Causes, Contents
from swarmproof.report.overload.detection import overload_at_peak
from swarmproof.report.overload.wording import ShownOverload, describe_overload
from swarmproof.report.topics.waiting import waiting_of


def causes_of(contents: Contents) -> Causes:
    """Search once. An error in that changes the result, so call this before the result is first shown."""
    if contents.causes is None:
        overload, waiting = _overload_of(contents), waiting_of(contents)
        if waiting and waiting.problem and contents.result.exit_code == EXIT_VALID:
            contents.add_own_error(waiting.problem)
        contents.causes = Causes(overload, waiting)
    return contents.causes


def _overload_of(contents: Contents) -> ShownOverload:
    try:
        whole = contents.with_warm_up or contents.latency.whole_run
        if found := overload_at_peak(whole, contents.info.load, contents.faults):
            return describe_overload(found, contents.info, contents.stored)
    except Exception as error:  # the verdict must still be shown
        contents.add_own_error(bug_text(error, "the overload check"))
    return ShownOverload()
