"""Links that are cut: whom it takes to silence somebody, what was lost on them, and the cut just before a kill."""

import contextlib
import time
from collections.abc import Callable, Collection, Iterator, Mapping, Sequence

from swarmproof.faults.fault import Injection, NoEffect
from swarmproof.faults.kinds.packets import network_of, peers_of, routes_between
from swarmproof.records.periods import parse_duration_s, show_s
from swarmproof.targets.network.link_names import OTHERS, link_name
from swarmproof.targets.network.links import Counters, Network
from swarmproof.targets.network.packets import Impairment, PacketNetwork, total

Toxics = Mapping[str, Sequence[str]]
MAX_CUT_S = 60.0
# A node says something to the others several times a second; one that does not replicates nothing either.
SOMETHING_SENT_WITHIN_S = 2.0
LOOK_AGAIN_S = 0.002


def read_cut_s(text: str) -> float:
    """Seconds. Errors: ValueError."""
    cut_s = parse_duration_s(text)
    if not 0 < cut_s <= MAX_CUT_S:
        raise ValueError(f"it must be above 0 and at most {show_s(MAX_CUT_S)}")
    return cut_s


def silencing(pairs: Sequence[tuple[str, str]], there: Collection[str]) -> dict[str, list[str]]:
    """Toxics by link, so that of each pair (a, b) nothing that a says is heard by b. `there`: the links that exist."""
    toxics: dict[str, list[str]] = {}
    for source, destination in pairs:
        for name, direction in ((link_name(source, destination), "up"), (link_name(destination, source), "down")):
            if name in there or OTHERS not in (source, destination):
                toxics.setdefault(name, []).append(f"{direction}:drop")
    return toxics


def swallowed_bytes(toxics: Toxics, before: Mapping[str, Counters], now: Mapping[str, Counters]) -> int:
    """What was lost since `before` in the directions that are cut."""
    return _since("swallowed_bytes", toxics, before, now)


def what_is_lost(toxics: Toxics, before: Mapping[str, Counters], link_control: Network) -> tuple[str, str] | None:
    """`("4 links are cut", "213 bytes dropped")` as soon as something was, and nothing went through."""
    now = link_control.counters()
    swallowed = swallowed_bytes(toxics, before, now)
    tried = sum(now[name]["accepted"] - before[name]["accepted"] for name in toxics)
    if _since("bytes", toxics, before, now) or not (swallowed or tried):
        return None
    return f"{count_links(toxics)} {'is' if len(toxics) == 1 else 'are'} cut", f"{swallowed} bytes dropped"


def count_links(names: Collection[str]) -> str:
    return f"{len(names)} link{'s' if len(names) != 1 else ''}"


@contextlib.contextmanager
def cut_off_first(injection: Injection, cut_s: float) -> Iterator[None]:
    """The victims lose their links to the other nodes; the block begins `cut_s` later and ends them.

    What they acknowledge meanwhile without waiting for the others exists nowhere else. `injection.memory["cut"]` says
    how long it took and what they had sent; it is missing if they sent nothing, since then nothing was replicated.
    """
    network = network_of(injection.members, injection.targets)
    with _links_cut(injection) if network is None else _routes_cut(injection, network) as count_lost:
        began, lost = time.monotonic(), 0
        while (passed_s := time.monotonic() - began) < cut_s or (not lost and passed_s < SOMETHING_SENT_WITHIN_S):
            time.sleep(LOOK_AGAIN_S)
            if passed_s >= cut_s:
                lost = count_lost()
        sent_alive = lost or count_lost()
        yield  # `passed_s` is when it began
        # The kernel closes a killed node's connections; those packets prove nothing.
        if lost := count_lost() if network is None else sent_alive:
            amount = f"{lost} {'bytes' if network is None else 'packets'}"
            injection.memory["cut"] = f"cut off {show_s(passed_s)} before; {amount} for the other nodes were lost"
            injection.figures["cut_s"] = round(passed_s, 4)


@contextlib.contextmanager
def _routes_cut(injection: Injection, network: PacketNetwork) -> Iterator[Callable[[], int]]:
    """Yields a function that counts the victims' dropped packets."""
    routes = routes_between(injection.members, peers_of(injection, network))
    cuts = {route: Impairment(loss=1.0, aborts="down" in directions) for route, directions in routes.items()}
    try:
        network.apply(injection.owner, cuts)
        yield lambda: sum(
            count.dropped for route, count in network.counts(injection.owner).items() if cuts[route].aborts
        )
    finally:
        injection.figures["packets_dropped"] = total(network.withdraw(injection.owner).values()).dropped


@contextlib.contextmanager
def _links_cut(injection: Injection) -> Iterator[Callable[[], int]]:
    """Yields a function that counts the victims' dropped bytes."""
    links, cluster = injection.required_links(), injection.choice.cluster
    if cluster is None:
        raise NoEffect("only a cluster has links between nodes")
    victims = [member.name for member in injection.choice.members]
    everybody = [*(member.name for member in cluster.members), OTHERS]
    pairs = [pair for a in victims for b in everybody if a != b for pair in ((a, b), (b, a))]
    toxics = silencing(pairs, links.names)
    sent = {name: [text for text in texts if _is_said_by(victims, name, text)] for name, texts in toxics.items()}
    try:
        links.apply(injection.owner, toxics)
        before = links.counters()
        yield lambda: swallowed_bytes(sent, before, links.counters())
    finally:
        links.withdraw(injection.owner)


def _is_said_by(speakers: Collection[str], link: str, text: str) -> bool:
    source, _, destination = link.partition(">")
    return (source if text.startswith("up:") else destination) in speakers


def _since(what: str, toxics: Toxics, before: Mapping[str, Counters], now: Mapping[str, Counters]) -> int:
    directions = ((name, text.partition(":")[0]) for name, texts in toxics.items() for text in texts)
    return sum(now[name][f"{way}_{what}"] - before[name][f"{way}_{what}"] for name, way in directions)
