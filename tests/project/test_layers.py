"""`scripts.layers` refuses circles through packages, and packages with too many layers."""

from itertools import pairwise

import pytest

from scripts.layers import MAX_LAYERS, problems

PACKAGES = {"top", "top.a", "top.b", "top.a.inner"}


@pytest.mark.parametrize(
    ("imports", "count"),
    [
        ([("top.a.x", "top.b.x"), ("top.a.y", "top.loose"), ("top.loose", "top.b.y")], 0),
        ([("top.a.x", "top.a.y"), ("top.a.y", "top.a.x")], 0),
        ([("top.a.x", "top.b.x"), ("top.b.y", "top.a.y")], 1),
        ([("top.a.x", "top.loose"), ("top.loose", "top.b.x"), ("top.b.y", "top.a.y")], 1),
        ([("top.a.x", "top.a.inner.x"), ("top.a.inner.y", "top.a.x")], 1),
    ],
)
def test_only_a_circle_through_a_package_is_refused(imports, count):
    assert len(list(problems(imports, PACKAGES))) == count


@pytest.mark.parametrize(("layers", "count"), [(MAX_LAYERS, 0), (MAX_LAYERS + 1, 1)])
def test_a_package_has_a_limited_number_of_layers(layers, count):
    packages = [f"top.layer{number}" for number in range(layers)]
    imports = list(pairwise(f"{name}.module" for name in packages))
    assert len(list(problems(imports, {"top", *packages}))) == count
