"""Learns which declared update works, and decides for each of its fields whether the load sends it."""

import contextlib
from collections.abc import Callable, Iterable, Iterator, Mapping, Sequence
from dataclasses import dataclass, replace
from functools import cache, partial
from itertools import groupby, islice
from typing import Any, Final

from swarmproof.commands.new.api.bodies import Refer, Reference, update_template
from swarmproof.commands.new.api.description import Description, Unusable
from swarmproof.commands.new.api.fields import Editable, editable_fields
from swarmproof.commands.new.api.identifiers import Made, edit_paths
from swarmproof.commands.new.api.operations import Declared
from swarmproof.commands.new.api.pacing import affordable_fields
from swarmproof.commands.new.api.recipe import Found, Recipe, Refused, with_member
from swarmproof.commands.new.api.session import duration_s
from swarmproof.core.json_members import leaves
from swarmproof.records.histories.entry_values import MAX_FIELDS
from swarmproof.workloads.resources.api import ABSENT, Exchange
from swarmproof.workloads.resources.documents import MISSING, members, texts_in, value_at
from swarmproof.workloads.resources.fields import Field
from swarmproof.workloads.resources.ids import IdSource
from swarmproof.workloads.resources.proof import AFTER_LEFTOVER, CREATE, UPDATE, ResourceProof
from swarmproof.workloads.resources.templates import TEXT

#: Of one method. Each is a whole proof.
_MAX_TRIALS: Final = 8
#: No other body would get another answer.
_NOT_THE_BODY: Final = frozenset({401, 404, 405, 415, 501})
#: How applications answer an id of the wrong kind.
_MAY_BE_THE_ID: Final = frozenset({400, 403, 404, 422, 500})
_TOO_SLOW: Final = "trying its values too would take long; declare them with Field(..., values=)"


@dataclass(frozen=True)
class Trial:
    """One proof of a recipe, with its exchanges."""

    recipe: Recipe
    proof: ResourceProof
    exchanges: Sequence[Exchange]

    def evidence(self, name: str) -> Exchange | None:
        """Return the exchange for which a field was dropped."""
        evidence = self.proof.exchanges.get(name)
        return next((exchange for exchange in reversed(self.exchanges) if exchange.transcript() == evidence), None)

    @property
    def unanswered_update(self) -> Exchange | None:
        """The first update, if it has ended the proof."""
        method = self.recipe.update.method if self.recipe.update and not self.proof.update_statuses else ""
        silent = (exchange for exchange in self.exchanges if exchange.method == method and not exchange.status)
        return next(silent, None) if CREATE in self.proof.operations and not self.proof.ok else None

    @property
    def statuses(self) -> set[int]:
        """Those for which fields were dropped."""
        return {exchange.status for name, exchange in self.proof.exchanges.items() if name in self.proof.dropped}

    @property
    def merit(self) -> tuple[bool, bool, bool]:
        """All are false if the application has plainly refused the update."""
        return bool(self.proof.fields), bool(self.proof.accepted), any(map(_is_failure, self.statuses))


class Updates:
    """For one resource. `prove(recipe, vet_values)` raises Unusable if the recipe cannot be sent.

    `stores(recipe, field, value)` returns whether a create is seen to store that value.
    """

    def __init__(
        self,
        description: Description,
        recipe: Recipe,
        refer: Refer,
        prove: Callable[[Recipe, bool], Trial],
        stores: Callable[[Recipe, Field, Any], bool],
    ) -> None:
        self._prove, self._stores = prove, cache(partial(stores, recipe))
        self._description, self._recipe, self._refer = description, recipe, refer
        candidate = recipe.candidate
        self._editable = {update: editable_fields(description, candidate, update) for update in candidate.updates}
        self._invented = {_name(item) for items in self._editable.values() for item in items if item.is_invented}
        self._why_not: Unusable | None = None
        #: By method. No run could prove such an update, so the next is used, and this one is reported.
        self._unanswered: dict[str, Unusable] = {}
        #: How many fields with given values are tried. They are never declared untried.
        self._affordable = 0

    def described(self) -> Recipe:
        """Return the recipe with the likeliest update, without trying it."""
        for update in self._editable:
            with contextlib.suppress(Unusable):
                endpoint = replace(update.endpoint, body=self._bodies(update)[0])
                return self._with_fields(replace(self._recipe, update=endpoint), update)
        return self._recipe

    def learn(self, made: Made, *, can_vet: bool) -> Found:
        """Return the resource with the proof of exactly the fields that the load will send.

        `can_vet`: further objects may be created, which a field with given values needs.
        """
        self._affordable = affordable_fields(duration_s(made.create), duration_s(made.read)) if can_vet else 0
        if (trial := self._best_trial(made)) is None:
            unchecked = self._unchecked(self._editable, "its update cannot be sent")
            unchecked.update(self.described().unchecked)
            if skipped := self._recipe.candidate.update_skipped:
                unchecked["*"] = f"the update is skipped: {skipped}"
            trial = self._prove(replace(self._recipe, unchecked=unchecked), False)
        elif not trial.proof.fields and (name := next(filter(trial.evidence, trial.proof.dropped), None)):
            self._why_not = Refused("no field could be edited", trial.proof.exchanges[name])
        is_vetting = any(field.values for field in trial.recipe.fields)
        while trial.proof.ok and ((recipe := self._revised(trial)) != trial.recipe or is_vetting):
            trial, is_vetting = self._prove(recipe, False), False
        unused = {UPDATE: self._why_not} if self._why_not and not trial.recipe.fields else {}
        recipe = replace(trial.recipe, unsent=self._other_methods(trial.recipe))
        return Found(recipe, proof=trial.proof, doubts=trial.proof.dropped, unused=unused | self._unanswered)

    def _other_methods(self, recipe: Recipe) -> dict[str, str]:
        """A resource has one update. Return the reason for each other method that the description has."""
        methods = list(dict.fromkeys(update.endpoint.method for update in self._editable))
        if recipe.update is None:
            return {}
        place = methods.index(used := recipe.update.method)
        failed = dict.fromkeys(methods[:place], f"it did not work, so the load sends {used}")
        return failed | {
            other: f"the load sends only {used}; to test it, set update='{other}'" for other in methods[place + 1 :]
        }

    def _best_trial(self, made: Made) -> Trial | None:
        """A PUT that works must not conceal a PATCH that fails or loses edits, so it follows only a refusal."""
        best = None
        for _, updates in groupby(self._editable, key=lambda update: update.endpoint.method):
            trials = (trial for update in updates for trial in self._trials(update, made))
            for trial in islice(trials, _MAX_TRIALS):
                if crash := trial.unanswered_update:
                    self._unanswered[crash.method] = Refused("it got no response", crash)
                    break
                if trial.proof.fields or not trial.proof.ok:
                    return trial
                best = trial if best is None or trial.merit > best.merit else best
            if best and any(best.merit):
                break
        return best

    def _trials(self, update: Declared, made: Made) -> Iterator[Trial]:
        try:
            for place, (known, endpoint) in enumerate(edit_paths(self._recipe, update, made)):
                for body in self._bodies(update):
                    recipe = self._with_fields(replace(known, update=replace(endpoint, body=body)), update)
                    if not recipe.fields:
                        return
                    trial = self._trial(recipe)
                    # With a guessed id, a failure is no defect, and a 201 has made another object.
                    if not place or (trial.proof.accepted and 201 not in trial.statuses):
                        yield trial
                    if trial.proof.accepted:
                        return
                    if trial.statuses <= _NOT_THE_BODY:
                        break
                if not trial.statuses <= _MAY_BE_THE_ID:
                    return
        except Unusable as error:
            self._why_not = self._why_not or error

    def _trial(self, recipe: Recipe) -> Trial:
        """If other fields work, one that takes the object out of reach does not cost the whole resource."""
        trial = self._prove(recipe, True)
        proof = trial.proof
        last = proof.update_statuses.keys() - {*proof.accepted, *proof.dropped}
        if proof.failure_status not in ABSENT or not (last and proof.accepted):
            return trial
        unchecked = {**recipe.unchecked, **dict.fromkeys(last, "the object is not found after its update")}
        untried = [field.name for field in recipe.fields if field.name not in proof.update_statuses]
        unchecked |= dict.fromkeys(untried, AFTER_LEFTOVER)
        fields = tuple(field for field in recipe.fields if field.name not in (*last, *untried))
        return self._prove(replace(recipe, fields=fields, unchecked=unchecked), True)

    def _bodies(self, update: Declared) -> list[dict[str, Any] | None]:
        """Return what the update may need besides the edited field, as `Endpoint` takes it. The least comes first.

        Many descriptions give a PATCH the schema of the create, although it needs none of its required members.
        """
        created, declared = self._recipe.body, update.schema["properties"]
        if update.endpoint.is_json_patch:
            return [None]
        try:
            required = update_template(self._description, self._recipe.candidate, update, self._refer)
        except Unusable:  # the application may not insist on them
            required = {}
        whole = {name: value for name, value in created.items() if name in declared or not declared}
        for path, value in leaves(required):
            whole = with_member(whole, path, value) if value_at(whole, path) is MISSING else whole
        whole = required | whole
        if update.endpoint.is_whole:
            return [None if whole == created else whole]
        least = _without(required, {item.path for item in self._editable[update] if item.field})
        return [least or None] + ([] if whole == least else [whole])

    def _with_fields(self, recipe: Recipe, update: Declared) -> Recipe:
        fields = [item.field for item in self._editable[update] if item.field]
        sources = [f".{IdSource.parse(source).name}" for source in recipe.ids.values()]
        ids = [field.name for field in fields if any(source.endswith(f".{field.name}") for source in sources)]
        unchecked = self._unchecked(self._editable, "only another kind of update declares it")
        unchecked |= self._unchecked([update], f"a resource can have at most {MAX_FIELDS} fields")
        unchecked |= dict.fromkeys(ids, "it is the object's id")
        links = [field.name for field in fields if isinstance(value_at(recipe.body, field.name), Reference)]
        unchecked |= dict.fromkeys(links, "it refers to another object")
        late = [field.name for field in fields if field.values][self._affordable :]
        unchecked |= dict.fromkeys(late, _TOO_SLOW if self._affordable else "its values were not tried")
        kept = {field.name: field for field in fields[:MAX_FIELDS] if field.name not in (*ids, *links, *late)}
        unchecked = {name: why for name, why in unchecked.items() if name not in kept}
        return replace(recipe, fields=tuple(kept.values()), unchecked=unchecked)

    def _unchecked(self, updates: Iterable[Declared], otherwise: str) -> dict[str, str]:
        declared = (item for update in updates for item in self._editable[update] if not item.is_invented)
        return {_name(item): item.unsent.value if item.unsent else otherwise for item in declared}

    def _revised(self, trial: Trial) -> Recipe:
        recipe, dropped = trial.recipe, trial.proof.dropped
        gone = [field for field in recipe.fields if field.name in dropped and not self._is_suspect(trial, field)]
        without_effect = set(trial.proof.ignored_by_update) - self._invented
        ignored = [field.name for field in gone if field.name in without_effect]
        others = [field.name for field in gone if field.name not in without_effect]
        return replace(
            self._recipe
            if len(gone) == len(recipe.fields)
            else replace(recipe, body=self._body_with_checked_text(trial)),
            fields=tuple(field for field in recipe.fields if field not in gone),
            ignored=(*recipe.ignored, *ignored),
            unchecked={name: _short(dropped[name], trial.evidence(name)) for name in others} | dict(recipe.unchecked),
        )

    def _body_with_checked_text(self, trial: Trial) -> Mapping[str, Any]:
        """Duplicates are recognized by such a text."""
        body = trial.recipe.body
        texts = [field.name for field in trial.recipe.fields if field.name in trial.proof.fields and not field.values]
        if trial.recipe.listing and texts and all(value_at(body, name) is MISSING for name in texts):
            return with_member(body, texts[0], TEXT) if self._stores(Field(texts[0]), TEXT) else body
        return body

    def _is_suspect(self, trial: Trial, field: Field) -> bool:
        """Return whether a failed proof points to a defect rather than to a value that the field does not take."""
        proof, update = trial.proof, trial.evidence(field.name)
        if field.name in proof.moving or (field.name in self._invented and proof.fields):
            return False
        if field.name in proof.reset:
            return True
        if field.name not in proof.accepted:
            is_valid = value_at(trial.recipe.body, field.name) is not MISSING
            return update is not None and _is_failure(update.status) and (is_valid or not proof.fields)
        if field.name not in proof.ignored_by_update or update is None:
            return not field.values  # states and flags depend on each other
        value = value_at(update.sent, field.in_update) if field.values else TEXT
        if value is MISSING or self._stores(field, value):
            return True
        # Descriptions get outdated, and a setting may take effect only in some states.
        shown = (path for exchange in trial.exchanges if exchange.ok for path, _ in members(exchange.document))
        return any(map(field.may_be_at, shown)) and not _declines(update, field)


def _declines(update: Exchange, field: Field) -> bool:
    """Return whether the response keeps a setting. A text is one if the application has chosen its value."""
    shown = [value for path, value in leaves(update.document) if field.may_be_at(path)]
    if not field.values and not all(value and not texts_in(value) for value in shown):
        return False
    return bool(shown) and value_at(update.sent, field.in_update) not in shown


def _is_failure(status: int) -> bool:
    return status == 429 or (status >= 500 and status != 501)


def _name(item: Editable) -> str:
    return item.field.name if item.field else item.path


def _short(reason: str, evidence: Exchange | None) -> str:
    """The path of a test object means nothing later, and would keep equal reasons apart."""
    if evidence is None:
        return str(reason)
    return reason.replace(f": {evidence}", "") if evidence.ok else reason.replace(f" {evidence.path} ", " ")


def _without(template: Mapping[str, Any], paths: set[str], prefix: str = "") -> dict[str, Any]:
    return {
        name: _without(value, paths, f"{prefix}{name}.") if isinstance(value, dict) else value
        for name, value in template.items()
        if prefix + name not in paths
    }
