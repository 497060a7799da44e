"""Histories that others published with their verdicts, where a collection of them lies beside the checkout.

They are the data of others and no part of this repository; the table `manifest.tsv` says where each one is from.
"""

import csv
import os
from pathlib import Path

import pytest

from swarmproof.judge.files import judge_file
from tests.support.processes import ROOT

HISTORIES = Path(os.environ.get("SWARMPROOF_HISTORIES", ROOT.parent / "shared" / "histories"))
MANIFEST = HISTORIES / "manifest.tsv"

pytestmark = pytest.mark.skipif(not MANIFEST.exists(), reason="there is no collection of histories beside the checkout")

#: Knossos judged these with a register that held 0 at first.
HELD_AT_FIRST = {"knossos": "0"}


def rows(folder: str) -> list[dict[str, str]]:
    if not MANIFEST.exists():
        return []
    with MANIFEST.open(encoding="utf-8", newline="") as file:
        return [row for row in csv.DictReader(file, delimiter="\t") if row["file"].startswith(f"{folder}/")]


def judged(path: Path, **options: str | None) -> str:
    return judge_file(path, **options).verdict


@pytest.mark.further
@pytest.mark.extended(keep=["knossos", "kv"])
@pytest.mark.parametrize("folder", ["etcd-register", "knossos", "kv"])
def test_histories_of_keys_are_decided_as_published(folder: str) -> None:
    table = rows(folder)
    assert {row["verdict"] for row in table} == {"valid", "invalid"}
    held = HELD_AT_FIRST.get(folder)
    answers = {row["file"]: judged(HISTORIES / row["file"], initial=held) for row in table}
    assert answers == {row["file"]: row["verdict"] for row in table}


#: What is said of the other models, and with which options. The published verdict is beside it in the table.
MODELS: dict[str, tuple[str, dict[str, str]]] = {
    "etcd.json": ("invalid", {}),
    # Somebody read 3, which no client wrote: valid only if that was there at first, which Elle takes for granted.
    "rw-register.json": ("valid", {"initial": "3"}),
    "paper-example.json": ("invalid", {"claims": "serializable"}),
    # Published as valid, but nobody ever read the counter: there is nothing that could be wrong.
    "counter.json": ("unknown", {}),
    "set_full.edn": ("invalid", {}),
    "set.edn": ("valid", {}),
    "bank.json": ("valid", {}),
    # Published as valid, but it is one read without any transfer: no write was examined.
    "bank-neg.edn": ("unknown", {"claims": "constant total"}),
    "bank-negative-balances.json": ("invalid", {}),
    "long-fork.edn": ("invalid", {}),
    "si-without-g-single.edn": ("valid", {"claims": "snapshot isolation"}),
    "galera.txt": ("invalid", {"claims": "snapshot isolation"}),
    "pg_ser_bug.txt": ("invalid", {"claims": "serializable"}),
}


def test_histories_of_other_models_are_decided_as_published_or_as_explained_above() -> None:
    table = {row["file"].partition("/")[2]: row["verdict"] for row in rows("models")}
    answers = {name: judged(HISTORIES / "models" / name, **options) for name, (_, options) in MODELS.items()}
    assert answers == {name: verdict for name, (verdict, _) in MODELS.items()}
    assert {name for name in table if not table[name].startswith(answers[name])} == {"counter.json", "bank-neg.edn"}
    # Without predicates repeatable read is serializable, which this one is not.
    assert judged(HISTORIES / "models" / "si-without-g-single.edn", claims="serializable") == "invalid"
