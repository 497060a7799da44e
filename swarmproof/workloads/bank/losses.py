"""Lost transfers: the final balances must be the first ones, plus all acknowledged transfers and some unanswered ones.

Transfers carry no identity. Lost ones partly cancel out, so their count is a lower bound, and one that was applied
twice looks like the loss of its reverse.
"""

from collections import Counter, defaultdict
from collections.abc import Iterable, Sequence
from typing import Final, NamedTuple

from swarmproof.judge.data.loss_counts import NAME, FinalReads, Losses, end_ns, fewest, last_acknowledged, masked_by
from swarmproof.judge.foreign.events import Event
from swarmproof.judge.models.answers import Assessor, as_said, rounding
from swarmproof.judge.verdict import grouped, plural
from swarmproof.records.histories.operations import FAIL, OK

#: Combinations of unanswered transfers that are tried for one final read: about a second.
MAX_STEPS: Final = 200_000


class _Move(NamedTuple):
    source: str
    target: str
    amount: float


def losses(events: Sequence[Event], start_ns: int | None = None) -> Losses:
    """Of one bank."""
    transfers = [event for event in events if event.what == "transfer" and event.status != FAIL]
    done = [event for event in transfers if event.status == OK]
    final = FinalReads((event.key, event) for event in events if event.final and event.what == "read")
    found = Losses("transfer", len(done), at_least=True, undecided=final.gap(last_acknowledged(done)))
    if not done or not final.of:
        return found
    first = min((one for one in events if one.what == "read" and one.status == OK and one.told), key=end_ns)
    if problem := _problem(first, transfers):
        found.undecided = problem
        return found
    found.not_checked = masked_by(len(transfers) - len(done), "transfer")
    if early := sum(one.call_ns < end_ns(first) for one in done):
        found.not_checked += (f"{plural(early, 'transfer')} concurrent with the first read of the balances",)
    _note_cancelling(found, done)
    found.reason = f"the final balances agree with {plural(len(done), 'acknowledged transfer')}"
    assessor = Assessor(NAME, events, ("transfer", "read"), start_ns)
    reads = sorted((read for of_key in final.of.values() for read in of_key), key=lambda read: read.call_ns)
    for read in {frozenset(read.value.items()): read for read in reads}.values():
        _compare(assessor, first, transfers, read, found)
    return found


def _problem(first: Event, transfers: Sequence[Event]) -> str:
    if not all(isinstance(one.value, dict) and {"from", "to", "amount"} <= one.value.keys() for one in transfers):
        return "a transfer does not have from, to and amount, so the final balances cannot be computed"
    if any(one.key != first.key for one in transfers):
        return "lost transfers can be found in a history of one bank only"
    done = [one for one in transfers if one.status == OK]
    if any(end_ns(one) < first.call_ns for one in done) or all(one.call_ns < end_ns(first) for one in done):
        return "the balances were not read before the first transfer, so the final ones cannot be computed"
    return ""


def _compare(assessor: Assessor, first: Event, transfers: Sequence[Event], read: Event, found: Losses) -> None:
    """Put into `found` what this final read lacks, if that is more than any other does."""
    sure: list[_Move] = []
    optional: list[_Move] = []
    for one in transfers:
        source, target, amount = str(one.value["from"]), str(one.value["to"]), one.value["amount"]
        if source != target and one.call_ns <= end_ns(read):
            is_sure = one.status == OK and end_ns(first) <= one.call_ns and end_ns(one) < read.call_ns
            move = _Move(source, target, amount) if amount >= 0 else _Move(target, source, -amount)
            (sure if is_sure else optional).append(move)
    held = {str(name): balance for name, balance in read.value.items()}
    began = {str(name): balance for name, balance in first.value.items()}
    (paid, got), (may_pay, may_get) = _flows(sure), _flows(optional)
    names = sorted({*held, *began, *paid, *got, *may_pay, *may_get})
    off = {name: held.get(name, 0) - began.get(name, 0) - got[name] + paid[name] for name in names}
    slack = rounding([*held.values(), *began.values()], len(transfers))
    explained = _explained(off, optional, slack)
    if explained is None:
        found.undecided = f"{plural(len(optional), 'transfer')} without an answer allow too many final balances to try"
    if explained is not False:
        return
    # Each lost transfer leaves one account too high and one too low.
    high = sum(fewest((m.amount for m in sure if m.source == n), off[n] - may_get[n] - slack) for n in names)
    low = sum(fewest((m.amount for m in sure if m.target == n), -off[n] - may_pay[n] - slack) for n in names)
    if max(high, low, 1) <= found.lost:
        return
    found.lost = max(high, low, 1)
    found.reason = (
        f"the final balances do not follow from {plural(found.acknowledged, 'acknowledged transfer')}: "
        f"at least {grouped(found.lost)} lost or applied twice"
    )
    name = max(names, key=lambda one: abs(off[one]))
    sentence = (
        f"account {name} holds {held.get(name, 'nothing')} in the final read; its first balance and the acknowledged "
        f"transfers give {as_said(held.get(name, 0) - off[name])}"
    )
    if optional:
        sentence += f", and no outcome of {plural(len(optional), 'transfer')} in doubt explains all balances"
    found.example = assessor.violation("lost transfers", sentence, first, read).counterexample


def _flows(moves: Iterable[_Move]) -> tuple[dict[str, float], dict[str, float]]:
    """By account, what leaves it and what enters it."""
    paid: dict[str, float] = defaultdict(int)
    got: dict[str, float] = defaultdict(int)
    for move in moves:
        paid[move.source] += move.amount
        got[move.target] += move.amount
    return paid, got


def _explained(off: dict[str, float], optional: Sequence[_Move], slack: float) -> bool | None:
    """Whether some of the optional transfers add up to these differences; None when the search was given up."""
    paid, got = _flows(optional)
    if not all(-paid[name] - slack <= left <= got[name] + slack for name, left in off.items()):
        return False
    if abs(sum(off.values())) > slack:
        return False
    # One account after another, the least used first, so that a wrong choice shows early.
    uses = Counter(name for move in optional for name in move[:2])
    place = {name: number for number, name in enumerate(sorted(off, key=uses.__getitem__))}
    steps = []
    for source, target, amount in sorted(optional, key=lambda move: sorted((place[move[0]], place[move[1]]))):
        paid[source] -= amount
        got[target] -= amount
        bounds = [(place[name], -paid[name] - slack, got[name] + slack) for name in (source, target)]
        steps.append((place[source], place[target], amount, bounds))
    stack = [(0, tuple(off[name] for name in place))]
    tried = set(stack)
    while stack and len(tried) <= MAX_STEPS:
        number, left = stack.pop()
        if number == len(steps):
            return True
        payer, payee, amount, bounds = steps[number]
        applied = list(left)
        applied[payer] += amount
        applied[payee] -= amount
        for rest in sorted((tuple(applied), left), key=lambda rest: -abs(rest[payer]) - abs(rest[payee])):
            if (number + 1, rest) not in tried and all(low <= rest[at] <= high for at, low, high in bounds):
                tried.add((number + 1, rest))
                stack.append((number + 1, rest))
    return None if stack else False


def _note_cancelling(found: Losses, done: Sequence[Event]) -> None:
    """Transfers in a circle leave no trace. If all do so, a store that kept none has the right balances."""
    paid, got = _flows(_Move(str(one.value["from"]), str(one.value["to"]), one.value["amount"]) for one in done)
    hidden = "lost transfers that cancel each other"
    if paid == got:
        found.may_hide(hidden, "make transfers that change the final balances")
    elif paid.keys() & got.keys():
        found.not_checked += (hidden,)
