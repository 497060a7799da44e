"""The lines that `swarmproof new api` prints. What they leave out for a large API is in the locustfile."""

from collections import defaultdict
from collections.abc import Iterable, Iterator, Mapping, Sequence
from pathlib import Path
from typing import Final

from swarmproof.commands.new.api.candidates import Candidate
from swarmproof.commands.new.api.discovery import LIST
from swarmproof.commands.new.api.pacing import WRITERS, Measured, Pace
from swarmproof.commands.new.api.recipe import Found, Refused
from swarmproof.commands.new.api.refusals import why_path_is_refused
from swarmproof.commands.new.api.skips import Skip, SkipKind
from swarmproof.core.portable import system
from swarmproof.judge.verdict import plural
from swarmproof.workloads.resources.proof import UPDATE

#: With more resources, each gets less room.
FEW: Final = 10
#: The failures that are shown with their request and reply.
_MAX_EXCHANGES: Final = 5
_MAX_NAMED: Final = 3
_INDENT: Final = " " * 12


def skips_of(candidates: Iterable[Candidate]) -> list[tuple[str, Skip]]:
    """Return each skipped resource and update. Those that an option adds, and that offer most, come first."""
    ranked = sorted(candidates, key=lambda candidate: (not candidate.can_delete, -len(candidate.covers)))
    found = [(candidate.item, candidate.skipped) for candidate in ranked if candidate.skipped]
    found += [(f"updates of {item.item}", item.update_skipped) for item in ranked if item.update_skipped]
    return sorted(found, key=lambda pair: (not pair[1].include, not pair[1].parameters))


def remedies(skip: Skip) -> list[str]:
    """Return the alternative options with which it is tried."""
    include = f"--include {system.quote(skip.include)}" if skip.include else ""
    further = f" --include {system.quote(skip.further_include)}" if skip.further_include else ""
    return list(filter(None, [include, _parameters(skip.parameters) + further]))


def _parameters(names: Iterable[str]) -> str:
    return " ".join(f"--parameter {system.quote(f'{name}=VALUE')}" for name in dict.fromkeys(names))


def skipped_lines(skips: Sequence[tuple[str, Skip]], others: Sequence[tuple[str, Skip]], most: int) -> Iterator[str]:
    for what, skip in skips[:most]:
        needs = f"; it needs {remedies(skip)[0]}" if skip.parameters and not skip.include else ""
        yield f"skipped   {what}: {skip}{needs}"
    if skips[most:]:
        yield f"skipped   {len(skips) - most} more: {_some(skips[most:])}"
    if others:
        yield f"skipped   {plural(len(others), 'write')} outside any resource: {_some(others)}"


def _some(skips: Sequence[tuple[str, Skip]]) -> str:
    return ", ".join(what for what, _ in skips[:_MAX_NAMED]) + (", ..." if skips[_MAX_NAMED:] else "")


def include_lines(skips: Sequence[tuple[str, Skip]], command: str) -> Iterator[str]:
    if skips and (options := remedies(skips[0][1])):
        skip = skips[0][1]
        which = "a skipped resource, for example" if skips[1:] else "the skipped resource"
        yield f"to try {which}{'' if skip.include else ', with the id of an existing parent as VALUE'}:"
        yield f"  {command} {options[0]}"
        yield from (f"or name an existing parent instead of the last option: {option}" for option in options[1:])


def endpoint_lines(tried: Sequence[Candidate], url: str, *, is_asking: bool) -> Iterator[str]:
    is_whole = is_asking or len(tried) <= FEW
    which = "These endpoints" if is_whole else plural(len(tried), "resource")
    yield f"{which} of {url} will be used to create, change and delete test objects{':' if is_whole else '.'}"
    if why := why_path_is_refused(prefix := tried[0].shared_prefix):
        yield f"  the shared prefix {prefix} causes no skip, although {why}"
    for candidate in tried:
        methods: dict[str, dict[str, None]] = defaultdict(dict, {candidate.create: {candidate.method: None}})
        for declared in filter(None, (candidate.read, *candidate.updates, candidate.delete)):
            methods[declared.endpoint.path][declared.endpoint.method] = None
        routes = [f"{', '.join(names)} {path}" for path, names in methods.items()]
        routes += [candidate.listing.endpoint.route] if candidate.listing else []
        if is_whole or candidate.overruled:
            yield f"  {'; '.join(routes)}"
        for reason in dict.fromkeys(candidate.overruled):
            if candidate.only_parent and reason.kind is SkipKind.NO_DELETE:
                yield "    only as a parent; it has no DELETE, so this command and each run leave one or a few behind"
            else:
                yield f"    included, although {reason}"


def proved_lines(found: Found, *, is_brief: bool) -> Iterator[str]:
    recipe, proof = found.recipe, found.proof
    if recipe.candidate.only_parent:
        yield f"parent    {recipe.candidate.item}: one object for all users, without load or checks"
        return
    operations = [f"{name} ({', '.join(proof.fields)})" if name == UPDATE else name for name in proof.operations]
    line = f"proved    {recipe.candidate.item}: {', '.join([*operations, *([LIST] if recipe.listing else [])])}"
    omitted = {f"{method} requests": why for method, why in recipe.unsent.items()} | dict(recipe.unchecked)
    yield line + (f"; not checked: {', '.join(omitted)}" if is_brief and omitted else "")
    for names, reason in _by_reason({} if is_brief else omitted):
        yield f"{_INDENT}not checked: {names}: {reason}"
    if not proof.absent_is_empty and (marks := [*proof.deleted_marker, *proof.deleted_states]):
        yield f"{_INDENT}deleted test objects stay in the application, marked by {', '.join(marks)}"
    if recipe.ignored:
        yield f"{_INDENT}warning: edits of {', '.join(recipe.ignored)} succeed without effect"
    for names, reason in _by_reason({name: why for name, why in found.doubts.items() if name in proof.accepted}):
        yield f"{_INDENT}edits of {names} may be lost, and the load will send them: {reason}"
    for names, reason in _by_reason({name: why for name, why in found.doubts.items() if name not in proof.accepted}):
        yield f"{_INDENT}updates of {names} fail, and the load will send them: {reason}"
    if (
        recipe.update
        and not recipe.update.is_whole
        and {*found.doubts} & {*proof.accepted} - {*proof.ignored_by_update}
    ):
        yield f'{_INDENT}if it should clear omitted fields, use Endpoint("{recipe.update.method}", replaces=True)'


def _by_reason(reasons: Mapping[str, str]) -> list[tuple[str, str]]:
    names = defaultdict(list)
    for name, reason in reasons.items():
        names[reason].append(name)
    return [(", ".join(group), reason) for reason, group in names.items()]


def unproved_lines(results: Sequence[Found], file: Path, lines: Mapping[Candidate, int]) -> Iterator[str]:
    """`lines` has the line of each declaration in that file."""
    failures = [("", found.recipe.candidate, found.failure) for found in results if found.failure]
    failures += [
        (f"the {name} of ", found.recipe.candidate, why) for found in results for name, why in found.unused.items()
    ]
    shown = 0
    for part, candidate, why in failures[:FEW]:
        operations = filter(
            None, (*candidate.creates, candidate.read, *candidate.updates, candidate.delete, candidate.listing)
        )
        missing = _parameters(name for declared in operations for name in declared.missing)
        edit = f"{file}:{lines[candidate]}" + (f", or add {missing}" if missing else "")
        if isinstance(why, Refused) and shown < _MAX_EXCHANGES:
            shown += 1
            yield f"unproved  {part}{candidate.item}: {why}"
            yield f"{_INDENT}request  {why.exchange.request}"
            yield f"{_INDENT}reply    {why.exchange.reply}"
            yield f"{_INDENT}edit     {edit}"
        else:
            yield f"unproved  {part}{candidate.item}: {why}; see {edit}"
    if more := [f"{part}{candidate.item}" for part, candidate, _ in failures[FEW:]]:
        yield f"unproved  {len(more)} more, with their reasons in {file}: {', '.join(more)}"


def pace_lines(measured: Measured, pace: Pace) -> Iterator[str]:
    if measured.overlap_failure:
        yield f"warning: a request failed when {WRITERS} clients wrote at once: {measured.overlap_failure}"
    start = f", and the start {measured.start_s:.1f} s" if measured.start_s else ""
    length = f"for {pace.run_time_s} s" if pace.run_time_s else f"and a kill after {pace.fault_at_s} s"
    users = plural(pace.users, "user")
    yield f"a request took {measured.request_s * 1000:.0f} ms{start}; the plan has {users} {length}"
