"""The plans of examples/shop, on the real programs. `make soak TRIAL=shop` repeats these runs with other seeds."""

import tomllib
from pathlib import Path

import pytest

from tests.examples.shop_runs import PAIRS, PLANS, SHOP, check_counts, check_outcome, run_shop
from tests.support.components import require, require_postgres


@pytest.mark.parametrize("folder", ["plans", "plans/compose"])
def test_every_plan_is_tested(folder: str) -> None:
    assert {path.stem for path in (SHOP / folder).glob("*.toml")} == set(PLANS)


@pytest.mark.parametrize("plan", PLANS)
def test_containers_get_the_same_load_fault_and_thresholds(plan: str) -> None:
    def scenario(folder: Path) -> dict:
        tables = tomllib.loads((folder / f"{plan}.toml").read_text())
        del tables["target"], tables["load"]["host"], tables["fault"][0]["target"]
        tables["load"].pop("run_time", None)  # containers take longer to restart
        tables["load"]["locustfile"] = (folder / tables["load"]["locustfile"]).resolve()
        return tables

    assert scenario(SHOP / "plans/compose") == scenario(SHOP / "plans")


@pytest.mark.parametrize("pair", PAIRS)
def test_a_fix_changes_one_key_of_one_service(pair: str) -> None:
    first, fixed = (tomllib.loads((SHOP / f"plans/{pair}{end}.toml").read_text()) for end in ("", "-fixed"))
    assert {key for key in first | fixed if first.get(key) != fixed.get(key)} == {"title", "target"}
    # An outbox also needs its relay.
    targets = zip(first["target"], [one for one in fixed["target"] if one.get("name") != "relay"], strict=True)
    assert len([key for old, new in targets for key in old | new if old.get(key) != new.get(key)]) == 1


@pytest.mark.extended
@pytest.mark.parametrize("plan", PLANS)
def test_the_verdict_and_counts_match_the_tables(plan: str, tmp_path: Path) -> None:
    require("nginx")
    require_postgres()
    if plan.startswith("missing-jobs"):
        require("redis-server")
    run = run_shop(plan, tmp_path)
    check_outcome(run)
    check_counts(run)
