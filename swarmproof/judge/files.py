"""From a history in a file, whoever recorded it, to a verdict."""

import time
from collections.abc import Iterable, Iterator, Sequence
from contextlib import suppress
from itertools import chain, islice
from pathlib import Path
from typing import Final

from swarmproof.core.registry import PluginError
from swarmproof.judge.checker import NIL, Checker, Recording, checker_of, usable_checkers
from swarmproof.judge.checks.gaps import with_history_damage
from swarmproof.judge.claims import KEYS, stated_in, why_uncheckable
from swarmproof.judge.exports import judge_export
from swarmproof.judge.foreign import registers
from swarmproof.judge.foreign.events import READS, WRITES, Event
from swarmproof.judge.foreign.formats import OWN, Format, beginning_of, first_of_own, format_of, header_of, read_events
from swarmproof.judge.judging import judge_operations
from swarmproof.judge.lost_workers import with_lost_workers
from swarmproof.judge.public_check import as_checks
from swarmproof.judge.verdict import Verdict
from swarmproof.records.histories.operations import OPS, HistoryError
from swarmproof.records.run.run_info import RunInfo
from swarmproof.records.workloads import SPECS, installed

#: So many operations tell what a history is about.
_TELLING: Final = 1000


def judge_file(
    path: Path | str, *, model: str | None = None, initial: str | None = None, claims: str | None = None
) -> Verdict:
    """Check the history in a file and return the `Verdict`, whose `taken_for` names the detected kind of history.

    `model` names the workload, which is otherwise inferred from the operations. `initial` is the value that every key
    starts with, or "nil" for absent. `claims` is the consistency model or isolation level to check.

    Raises HistoryError if the file cannot be read, is not a history, or does not fit these options.
    """
    started = time.monotonic()
    with suppress(MemoryError):  # leaving the block frees the memory that the message needs
        verdict = _judge_file(Path(path), model, initial, claims)
        verdict.judged_in_s = time.monotonic() - started
        return verdict
    raise HistoryError(f"{path}: the history does not fit into memory: split it by key, or allow more memory")


def _judge_file(path: Path, model: str | None, initial: str | None, claims: str | None) -> Verdict:
    found = format_of(path)
    if found is None:
        raise HistoryError(
            f"{path}: unrecognized history format: it begins with {beginning_of(path)!r}; "
            "docs/reference/stores.md#histories shows the formats"
        )
    header = header_of(path) if found is OWN else None
    if header is None:
        return _judge_history(path, found, model, initial, claims)
    info = RunInfo.from_json(header)
    if initial in (None, *NIL) and (model is None or (model,) == info.workloads):
        verdict = judge_export(path, header, claims)
    else:
        verdict = _judge_history(path, found, model, initial, claims or stated_in(header))
        verdict.checks = as_checks(with_history_damage(check, info.damaged_files) for check in verdict.assessments)
        verdict.omissions.append("the run's own checks and its lagging nodes: --model or --initial was given")
    _refuse_uncheckable(path, claims, [one.workload for one in verdict.claimed])
    return verdict


def _judge_history(path: Path, found: Format, model: str | None, initial: str | None, claims: str | None) -> Verdict:
    line = first_of_own(path) if found is OWN else {}
    # An export's workload is never guessed, even if it is not installed: another checker could find it valid.
    if model is None and isinstance(named := line.get("model"), str) and (named in installed() or header_of(path)):
        model = named
    if found is OWN and model in (None, KEYS) and line.get("op", OPS[0]) in OPS:  # whoever reads it says what is wrong
        _refuse_uncheckable(path, claims, [KEYS])
        return judge_operations(registers.HeldAtFirst(path, None if initial in NIL else initial), claims)
    lost: list[str] = []
    events = read_events(path, found, lost)
    first = _beginning(events)
    history = Recording(first, chain(first, events), found, initial, claims, lost)
    about = model or model_of(first)
    if about is None:
        names = ", ".join(sorted({event.what for event in first}))
        raise HistoryError(f"{path}: no model has the operations {names or '(none)'}; name one with --model")
    try:
        if SPECS.get(about) is None:
            raise HistoryError(f"{path}: there is no model {about}; there are {', '.join(installed())}")
        _refuse_uncheckable(path, claims, [about])
        with SPECS.blaming(about, passing=(HistoryError,)):
            verdict = checker_of(about).judge(history)
    except (HistoryError, PluginError) as error:
        said = str(error)
        raise HistoryError(said if said.startswith(str(path)) else f"{path}: {said}") from error
    except (TypeError, ValueError, AttributeError, ArithmeticError, LookupError) as error:
        raise HistoryError(f"{path}: it is not a history of the model {about}: {error}") from error
    verdict.checks = as_checks(with_lost_workers(check, lost) for check in verdict.assessments)
    verdict.omissions += history.omissions
    verdict.taken_for = f"{found.name}, {about}"
    return verdict


def _beginning(events: Iterator[Event]) -> list[Event]:
    """Enough operations to recognize the model. Writes and adds alone are ambiguous, so it includes a read."""
    first = more = list(islice(events, _TELLING))
    while more and all(event.what in WRITES or (event.what in READS and not event.told) for event in more):
        more = list(islice(events, _TELLING))
        first += more
    return first


def _refuse_uncheckable(path: Path, claims: str | None, workloads: Sequence[str]) -> None:
    if why := why_uncheckable(claims, workloads):
        raise HistoryError(f"{path}: {why}")


def model_of(events: Iterable[Event]) -> str | None:
    """The workload that has these operations; None if none is recognized."""
    events, checkers = list(events), list(usable_checkers())
    signs = {sign: checker.name for checker in reversed(checkers) for sign in checker.signs}
    found = chain(
        (signs[event.what] for event in events if event.what in signs),
        (checker.name for checker in checkers if _resembles(checker, events)),
    )
    return next(found, None)


def _resembles(checker: Checker, events: Sequence[Event]) -> bool:
    """A plugin that fails on the history of another workload must not keep that from being checked."""
    with suppress(PluginError), SPECS.blaming(checker.name):
        return checker.resembles(events)
    return False
