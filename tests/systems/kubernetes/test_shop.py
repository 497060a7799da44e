"""The shop's rollout drops requests with ordinary manifests, and none with the fix.

`make soak TRIAL=rollout` repeats it.
"""

from concurrent.futures import ThreadPoolExecutor
from pathlib import Path

import pytest

from tests.end_to_end.shorter import run_unedited
from tests.examples.shop_plans import exit_code_of
from tests.systems.kubernetes.cluster import CONTEXT
from tests.systems.kubernetes.shop import PLANS, SHOP, check_counts, is_as_expected, make_images, run_rollout


def test_the_fix_only_adds_lines() -> None:
    first, fixed = ((SHOP / f"kubernetes/app{end}.yaml").read_text() for end in ("", "-fixed"))
    assert fixed.startswith(first)
    first, fixed = ((SHOP / f"plans/kubernetes/{plan}.toml").read_text().partition("\n")[2] for plan in PLANS)
    assert fixed == first.replace("app.yaml", "app-fixed.yaml")


@pytest.mark.kubernetes
@pytest.mark.timeout(500)
def test_only_the_ordinary_rollout_drops_requests(tmp_path: Path) -> None:
    make_images()
    with ThreadPoolExecutor() as pool:
        # Beside other tests, a rollout can take longer than the plans allow.
        runs = list(pool.map(lambda plan: run_rollout(plan, tmp_path / plan, run_time="80s"), PLANS))
    for run in runs:
        assert is_as_expected(run), run.result.output
        check_counts(run)


@pytest.mark.kubernetes
@pytest.mark.timeout(500)
@pytest.mark.parametrize("plan", PLANS)
def test_the_unedited_plan(plan: str, tmp_path: Path) -> None:
    make_images()
    result = run_unedited(SHOP / f"plans/kubernetes/{plan}.toml", tmp_path, env={"CONTEXT": CONTEXT})
    assert result.returncode == exit_code_of(plan)
