"""Whether a service with `image` and `build` is built. No engine is needed."""

import pytest

from swarmproof.supervisor.plan.schema import parse_plan
from swarmproof.systems.compose import config
from swarmproof.systems.compose.files import selection
from swarmproof.systems.compose.files.isolation import isolate

SOURCE = {"dockerfile_inline": "FROM scratch"}


@pytest.mark.parametrize(
    ("keys", "web", "other", "is_built"),
    [
        ("", {}, {}, True),
        ("", {"pull_policy": "never"}, {}, True),
        ("build_images = true", {}, {}, True),
        ("build_images = false", {}, {}, False),
        ("build_images = false", {"pull_policy": "build"}, {}, True),
        ("", {"build": {"context": "/nonexistent"}}, {}, False),
        ("", {"build": SOURCE | {"network": "host"}}, {}, False),
        ("", {}, {"build": {"dockerfile_inline": "FROM shop/web"}}, False),
    ],
)
def test_the_source_is_built_or_the_run_warns(monkeypatch, tmp_path, *, keys, web, other, is_built):
    services = {"web": {"image": "shop/web", "build": SOURCE, **web}, "other": other or {"image": "other"}}
    monkeypatch.setattr(config, "read_model", lambda *_: {"name": "shop", "services": services})
    monkeypatch.setattr(config, "read_real_models", lambda *_: [{}])
    monkeypatch.setattr(selection, "engine_has_image", lambda _: True)
    table = parse_plan(f'[load]\nlocustfile = "u.py"\n[[target]]\nkind = "compose"\n{keys}', "plan", tmp_path).target[0]
    copy = isolate(table.definition, "run", {}, {"web": {}, "other": {}})["services"]["web"]
    assert ("build" in copy, copy["image"]) == (is_built, "run-0" if is_built else "shop/web")
    assert bool(table.warnings({})) != is_built
    assert bool(table.preflight_faults(())) == (is_built and not keys)
