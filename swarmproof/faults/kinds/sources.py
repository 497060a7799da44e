"""The option `from`, which limits a network fault to the connections of one service."""

from collections.abc import Collection, Sequence

from swarmproof.faults.options import Option
from swarmproof.faults.selection import candidates
from swarmproof.targets.base import Member, Target
from swarmproof.targets.network.link_names import is_client_link, service_link


def _read_name(text: str) -> str:
    if text.split() != [text] or text == "all":
        raise ValueError(f"{text!r} is not the name of one service or instance")
    return text


FROM = Option("from", _read_name, example="app", types=(str,), help="Affect only this service's connections.")


def client_links(
    links: Collection[str], members: Sequence[Member], source: str | None, targets: Sequence[Target]
) -> list[str]:
    """Those of `links` by which `source`, or else any client, reaches `members`. Errors: NoSuchTarget."""
    names = {member.name for member in members}
    if source is None:
        return sorted(link for link in links if is_client_link(link) and link.partition(">")[2] in names)
    callers = candidates(targets, f"all of {source}")
    return sorted({service_link(caller.name, name) for caller in callers for name in names}.intersection(links))
