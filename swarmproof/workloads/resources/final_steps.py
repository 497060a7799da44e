"""The steps of the resources around the final read of the ledgers: a late proof before it, lists and races after it."""

import itertools
import os
from collections.abc import Sequence
from dataclasses import asdict
from typing import ClassVar, Final

from gevent.lock import RLock

from swarmproof.core.message import Message
from swarmproof.core.redaction import redact
from swarmproof.load.final_reading.phase import READERS, FinalReader, FinalReadPhase
from swarmproof.load.rehearsal.hooks import Rehearsal
from swarmproof.records.histories import resource_notes as notes
from swarmproof.records.histories.events import EventLog
from swarmproof.records.histories.ledgers import LedgerLog
from swarmproof.workloads.invariants.invariant import InvariantFinalReader
from swarmproof.workloads.ledger.readers.read_client import problem_of
from swarmproof.workloads.ledger.readers.reading import LedgerFinalReader
from swarmproof.workloads.resources.auditor import Auditor
from swarmproof.workloads.resources.declaration import RESOURCES, Declaration
from swarmproof.workloads.resources.duplicates import find_later_copies, record_list
from swarmproof.workloads.resources.logins import mail
from swarmproof.workloads.resources.races import Budget, Race, RaceResult
from swarmproof.workloads.resources.turns import TURNS

_PROCESS: Final = "resource-reads"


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
            unchecked = [[redact(name), redact(why)] for name, why in declared.unchecked.items()]
            plan = {"races": races, "has_list": declared.has_list, "unchecked": unchecked, "source": declared.source}
            plan |= {"ignored": list(map(redact, declared.ignored)), "edits_all": declared.edits_all}
            plan |= {"proved": list(declared.proved), "variables": list(declared.login_variables)}
            plan["unsent"] = [[redact(request), redact(why)] for request, why in declared.unsent.items()]
            auditor.note(notes.PLAN, **plan, upserts=declared.upserts, has_links=True)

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
                auditor.renew_scope()
                if auditor.proof and auditor.declared.has_list:
                    record_list(auditor)
            raced = [
                auditor for auditor in auditors if auditor.proof and auditor.declared.races and not Rehearsal.journal
            ]
            budget = Budget(len(raced) * len(notes.RACE_KINDS))
            for auditor, race in itertools.product(raced, notes.RACE_KINDS):
                result = _race(auditor, race, budget)
                problem = result.problem or Message("")
                auditor.note(notes.RACE, **asdict(result) | {"problem": problem.text, "next_step": problem.next_step})
            for auditor in raced:
                find_later_copies(auditor)
        finally:
            for log in {auditor.log for auditor in auditors}:
                log.close()


def _race(auditor: Auditor, race: str, budget: Budget) -> RaceResult:
    assert auditor.proof is not None
    if search := os.environ.get(notes.SEARCH_VARIABLE):
        return RaceResult(race, why_not=f"`{search}` tries no races; `swarmproof run` does")
    if race == notes.FIELD_RACE:
        auditor.phase.say_routine(f"resource {auditor.name}: trying races")
    try:
        login = auditor.own_login()
        with auditor.objects(login, auditor.scope()) as objects, (second := login.api()).session:
            within_s, fields = auditor.declared.ledger.within_s, auditor.declared.fields
            return Race(race, objects, second, auditor.proof, within_s, fields=fields).run(budget.next_race())
    except Exception as error:  # from the script's functions
        return RaceResult(race, problem=problem_of(error))


def register(declared: Declaration) -> None:
    """Have the resource proved and raced in every test from now on."""
    RESOURCES[declared.ledger.name] = declared
    READERS.update((ResourceProofs, ResourceRaces))
