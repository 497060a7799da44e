"""The steps of the resources around the final read of the ledgers: a late proof before it, lists and races after it."""

import itertools
import os
from collections.abc import Iterable, Sequence
from dataclasses import asdict
from typing import Any, ClassVar, Final

from gevent.lock import RLock

from swarmproof.core.advice import Advised
from swarmproof.load.fleet.final_reading.phase import READERS, FinalReader, FinalReadPhase
from swarmproof.records.histories import resource_notes as notes
from swarmproof.records.histories.entry_values import digest_of, token_of
from swarmproof.records.histories.events import EventLog
from swarmproof.records.histories.ledgers import LedgerLog
from swarmproof.workloads.invariants.invariant import InvariantFinalReader
from swarmproof.workloads.ledger.readers.read_client import BrokenReader, describe
from swarmproof.workloads.ledger.readers.reading import LedgerFinalReader
from swarmproof.workloads.resources.auditor import Auditor
from swarmproof.workloads.resources.declaration import RESOURCES, Declaration
from swarmproof.workloads.resources.documents import is_token, leaves, value_at
from swarmproof.workloads.resources.logins import mail
from swarmproof.workloads.resources.races import Budget, Race, RaceResult
from swarmproof.workloads.resources.routes import key_of
from swarmproof.workloads.resources.turns import TURNS

_PROCESS: Final = "resource-reads"
#: So many objects of a list are looked at, and so many that no create accounts for are recorded.
_MAX_LISTED: Final = 200_000
_MAX_STRANGERS: Final = 5000


class ResourceStep(FinalReader):
    kind = "resources"

    @classmethod
    def declared(cls, user_classes: Sequence[type]) -> list[str]:
        return list(RESOURCES)


class ResourceProofs(ResourceStep):
    """Gives each resource its auditor, and proves those that the load left no time for."""

    rank = LedgerFinalReader.rank - 1
    #: Those of the current test.
    auditors: ClassVar[dict[str, Auditor]] = {}

    def __init__(self, phase: FinalReadPhase) -> None:
        super().__init__(phase)
        log = EventLog(phase.run.events_dir / f"{_PROCESS}.msgpack", _PROCESS)
        proving, TURNS.runner = RLock(), phase.environment.runner
        for name, declared in RESOURCES.items():
            auditor = self.auditors[name] = declared.ledger.driver = Auditor(declared, phase, log, proving)
            mail().receivers[name] = auditor.receive
            LedgerLog(log, name).declare_edits(reads_may_be_stale=True)
            races = list(notes.RACE_KINDS) if declared.races else []
            auditor.note(notes.PLAN, races=races, has_list=declared.listing is not None, has_links=True)

    def read(self) -> None:
        for auditor in self.auditors.values():
            auditor.finish_proof()


class ResourceRaces(ResourceStep):
    """Comes last, so that no other check sees its objects."""

    rank = InvariantFinalReader.rank + 1

    def read(self) -> None:
        auditors = list(ResourceProofs.auditors.values())
        try:
            for auditor in auditors:
                auditor.close()
                if auditor.proof and auditor.declared.listing is not None:
                    _read_list(auditor)
            raced = [auditor for auditor in auditors if auditor.proof and auditor.declared.races]
            budget = Budget(len(raced) * len(notes.RACE_KINDS))
            for auditor, race in itertools.product(raced, notes.RACE_KINDS):
                result = _race(auditor, race, budget)
                auditor.note(notes.RACE, **asdict(result), next_step=Advised.of(result.problem).next_step)
        finally:
            for log in {auditor.log for auditor in auditors}:
                log.close()


def _race(auditor: Auditor, race: str, budget: Budget) -> RaceResult:
    assert auditor.proof is not None
    if search := os.environ.get(notes.SEARCH_VARIABLE):
        return RaceResult(race, why_not=f"`{search}` tries no races; `swarmproof run` does")
    if race == notes.FIELD_RACE:
        auditor.phase.say(f"resource {auditor.name}: trying races")
    try:
        login = auditor.own_login()
        with auditor.objects(login, auditor.scope()) as objects, (second := login.api()).session:
            return Race(race, objects, second, auditor.proof, auditor.declared.ledger.within_s).run(budget.next_race())
    except Exception as error:  # from the script's functions
        return RaceResult(race, problem=describe(error))


def _read_list(auditor: Auditor) -> None:
    """Record the tokens of the listed objects whose ids no create returned."""
    declared, problem = auditor.declared, ""
    strangers: dict[str | int, dict[str, str]] = {}
    known = {key.rpartition("/")[2] for key in auditor.refs}
    id_path = declared.routes.ids[-1] if declared.routes.ids else declared.routes.names[-1]
    try:
        with auditor.client(auditor.own_login()) as client:
            for row in itertools.islice(_rows(auditor, client), _MAX_LISTED):
                if not isinstance(row, dict) or type(name := _member(row, id_path)) not in (str, int):
                    raise BrokenReader(f"list= must give objects that have their {id_path}")
                if key_of(str(name)) not in known and len(strangers) < _MAX_STRANGERS:
                    values = {field: _member(row, field) for field in declared.fields}
                    strangers[name] = {
                        field: digest_of(token_of(one)) for field, one in values.items() if is_token(one)
                    }
    except Exception as error:
        problem = describe(error)
    auditor.note(notes.LIST, strangers=list(filter(None, strangers.values())), problem=problem)


def _member(row: dict[str, Any], path: str) -> Any:
    """The rows of a list often lack the envelope of a single object, such as "data"."""
    first, _, rest = path.partition(".")
    return value_at(row, rest if rest and first not in row else path)


def _rows(auditor: Auditor, client: Any) -> Iterable[Any]:
    listing = auditor.declared.listing
    if not isinstance(listing, str):
        assert listing is not None
        return listing(client)
    path = listing.removeprefix("GET ")
    for name, value in auditor.scope().items():
        path = path.replace(f"{{{name}}}", str(value))
    document = client.get(path).json()
    lists = [document] if isinstance(document, list) else [one for _, one in leaves(document) if isinstance(one, list)]
    if len(lists) != 1:
        raise BrokenReader(f"GET {path} did not return one list; pass a function as list=")
    return lists[0]


def register(declared: Declaration) -> None:
    """Have the resource proved and raced in every test from now on."""
    RESOURCES[declared.ledger.name] = declared
    READERS.update((ResourceProofs, ResourceRaces))
