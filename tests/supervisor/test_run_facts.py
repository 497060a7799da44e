"""run.json: what is known before the load begins."""

from collections.abc import Mapping, Sequence
from typing import ClassVar

from swarmproof.supervisor.plan.schema import parse_plan
from swarmproof.supervisor.run_facts import facts_at_start
from swarmproof.targets.base import Member, Target
from swarmproof.targets.stores.advice import LOST_WRITE, Advice

PLAN = """
claims = "no lost writes"
[load]
locustfile = "raft_kv"
[load.options]
replicas = "{replicas}"
"""


class Shop(Target):
    """A target without processes: only what it says of itself matters here."""

    name = kind = "shop"
    address = "shop://127.0.0.1:1"
    words: ClassVar[Mapping[str, str]] = {"put": "SET"}
    advice: ClassVar[Mapping[str, Advice]] = {LOST_WRITE: Advice("replicas = 1", "https://x.example", ("replicas",))}
    members: Sequence[Member] = ()

    def start(self) -> None:
        raise AssertionError("nothing is started here")


def facts(replicas: int) -> dict[str, object]:
    text = PLAN.replace("{replicas}", str(replicas))
    return facts_at_start("shop", parse_plan(text, "plan"), text, [], [Shop()])


def test_run_json_has_the_claim_and_the_stores_terms() -> None:
    told = facts(replicas=0)
    assert told["claims"] == "no lost writes"
    (target,) = told["targets"]  # type: ignore[misc]
    assert target["words"] == {"put": "SET"}
    assert target["advice"] == {"lost write": {"setting": "replicas = 1", "page": "https://x.example"}}


def test_what_the_load_has_switched_on_is_not_advised() -> None:
    (target,) = facts(replicas=1)["targets"]  # type: ignore[misc]
    assert "advice" not in target
    assert target["words"] == {"put": "SET"}
