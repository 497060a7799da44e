"""The users of a generated plan."""

import tomllib

import pytest

from swarmproof.commands.new.plan import plan_text


@pytest.mark.parametrize(("body", "users"), [("pass", 20), ("load = Load(rate=5)", None)])
def test_a_script_with_a_load_gets_no_users_that_would_have_no_effect(tmp_path, body, users):
    (script := tmp_path / "a.py").write_text(f"class Guest(HttpUser):\n    {body}\n")
    assert tomllib.loads(plan_text(script, "python3 server.py", None, tmp_path))["load"].get("users") == users
