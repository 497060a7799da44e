"""The shop from its compose file must get the same verdicts as from processes, with the true counts."""

from pathlib import Path

import pytest

from tests.end_to_end.shorter import run_unedited
from tests.examples.shop_plans import COUNTED_IN_CONTAINERS, EXPLORED_IN_CONTAINERS, IN_CONTAINERS, exit_code_of
from tests.examples.shop_runs import SHOP, check_counts, check_outcome, run_shop
from tests.supervisor.search.orders import command
from tests.systems.compose import images, stand_ins
from tests.systems.compose.engine import docker

pytestmark = [pytest.mark.containers, pytest.mark.usefixtures("nothing_left")]


@pytest.fixture(scope="module")
def shop_images() -> dict[str, str]:
    python = stand_ins.python()
    # This image keeps the layers cached for the build of each run.
    docker("compose", "build", f"--build-arg=PYTHON_IMAGE={python}", cwd=SHOP)
    return {
        "PYTHON_IMAGE": python,
        "POSTGRES_IMAGE": stand_ins.postgres(),
        "NGINX_IMAGE": stand_ins.nginx(),
        "REDIS_IMAGE": images.redis(),
    }


# tests/examples/test_shop.py runs every plan on processes.
@pytest.mark.parametrize("plan", COUNTED_IN_CONTAINERS)
def test_the_verdict_and_counts_match_the_tables(plan: str, shop_images: dict[str, str], tmp_path: Path) -> None:
    run = run_shop(plan, tmp_path, images=shop_images)
    print(run)
    check_outcome(run)
    check_counts(run)


@pytest.mark.parametrize("plan", IN_CONTAINERS)
def test_the_unedited_plan(plan: str, shop_images: dict[str, str], tmp_path: Path) -> None:
    assert run_unedited(SHOP / f"plans/compose/{plan}.toml", tmp_path, env=shop_images).returncode == exit_code_of(plan)


def test_explore_finds_the_duplicates(
    shop_images: dict[str, str], tmp_path: Path, monkeypatch: pytest.MonkeyPatch
) -> None:
    for name, image in shop_images.items():
        monkeypatch.setenv(name, image)
    plan = str(SHOP / f"plans/compose/{EXPLORED_IN_CONTAINERS}.toml")
    result = command(tmp_path, "explore", plan, "--service", "app", "--kind", "pause", "--fail-fast")
    assert (result["exit_code"], result["rows"][-1]["service"]) == (1, "app")
    assert result["rows"][-1]["duplicated_writes"] > 0
    assert {"db", "nginx"} <= {one["service"] for one in result["not_tried"]}
