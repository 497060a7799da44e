"""Advice: what prevents a finding, as plain data for run.json."""

import pytest

from swarmproof.judge import contradictions
from swarmproof.judge.counterexamples import losses, store_terms
from swarmproof.systems.mysql.galera import EACH_COMMIT
from swarmproof.targets.stores import advice
from swarmproof.targets.stores.advice import (
    LOST_UPDATE,
    LOST_WRITE,
    NOT_STORED,
    NOT_SYNCED,
    REPLICA_READ,
    SPLIT_BRAIN,
    STALE_READ,
    Advice,
    open_advice,
)

PAGE = "https://store.example/docs/replication.html"
QUORUM = {LOST_WRITE: Advice("standby_names = 'ANY 1 ({nodes})'", PAGE, in_force_with=("standby_names", "wait"))}


def test_advice_names_the_nodes() -> None:
    told = open_advice(QUORUM, ["n1", "n2", "n3"], {})
    assert told == {"lost write": {"setting": "standby_names = 'ANY 1 (n1,n2,n3)'", "page": PAGE}}


def test_best_effort_is_passed_on() -> None:
    told = open_advice({LOST_WRITE: Advice("WAIT 1", PAGE, best_effort=True)}, ["n1"], {})
    assert told == {"lost write": {"setting": "WAIT 1", "page": PAGE, "best_effort": True}}


@pytest.mark.parametrize("given", [{"standby_names": "FIRST 1 (n2)"}, {"wait": 1}, {"wait": "1", "other": "x"}])
def test_there_is_none_where_the_setting_is_in_force(given: dict[str, object]) -> None:
    assert open_advice(QUORUM, ["n1"], given) == {}


@pytest.mark.parametrize(
    "given", [{"standby_names": ""}, {"wait": 0}, {"wait": False}, {"wait": "off"}, {"wait": "anywhere"}, {"x": "1"}]
)
def test_a_setting_that_is_off_is_not_in_force(given: dict[str, object]) -> None:
    assert "lost write" in open_advice(QUORUM, ["n1"], given)


def test_a_setting_may_have_to_have_a_certain_value() -> None:
    synced = {NOT_SYNCED: Advice("fsync always", PAGE, in_force_with=("fsync=always",))}
    assert open_advice(synced, ["n1"], {"fsync": "everysec"})
    assert not open_advice(synced, ["n1"], {"fsync": "Always"})


def test_what_is_on_by_default_is_advised_only_where_it_was_switched_off() -> None:
    synced = {NOT_SYNCED: Advice("fsync = on", PAGE, given_up_with=("fsync", "sync_commit"))}
    assert open_advice(synced, ["n1"], {"fsync": "on", "sync_commit": False})
    assert not open_advice(synced, ["n1"], {"fsync": "on"})
    each = {NOT_SYNCED: Advice("flush = 1", PAGE, given_up_with=("flush=1",))}
    assert open_advice(each, ["n1"], {"flush": 2})
    assert not open_advice(each, ["n1"], {"flush": 1})
    assert not open_advice(each, ["n1"], {})


def test_advice_is_for_findings_that_the_judge_has() -> None:
    names = {value for name, value in vars(advice).items() if name.isupper() and not name.startswith("_")}
    assert names == {LOST_WRITE, SPLIT_BRAIN, STALE_READ, NOT_STORED, NOT_SYNCED, LOST_UPDATE, REPLICA_READ}
    assert names == {contradictions.LOST, contradictions.SPLIT_BRAIN, contradictions.STALE} | {
        losses.NOT_STORED,
        losses.NOT_SYNCED,
        store_terms.REPLICA_READ,
        losses.OVERWRITTEN,
    }


@pytest.mark.parametrize(("value", "is_in_force"), [(0, False), (1, True), (2, False), (3, True)])
def test_both_durable_flush_settings_of_mariadb_are_in_force(value: int, is_in_force: bool) -> None:
    advice = open_advice({"lost": EACH_COMMIT}, [], {"innodb_flush_log_at_trx_commit": value})
    assert bool(advice["lost"].get("in_force")) == is_in_force
