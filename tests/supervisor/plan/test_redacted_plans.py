"""A plan whose secrets were replaced by `***` gets them back or is refused. A plan's own `***` stays."""

import tomllib

import pytest
from hypothesis import given, settings
from hypothesis import strategies as st

from swarmproof import PlanError, run_plan
from swarmproof.core.redaction import known
from swarmproof.supervisor.plan.redacted import format_without_secrets, read_values, text_without_secrets
from swarmproof.supervisor.plan.schema import load_plan, parse_plan
from swarmproof.supervisor.plan.toml import dump_toml
from tests.support.programs import SWARMPROOF, swarmproof

TARGET = '[[target]]\nkind = "command"\nname = "app"\n'
LOAD = '[load]\nlocustfile = "envelope"\nrun_time = "1s"\n'
SECRETS = ("first-s3cret", "second-s3cret", "a1B2c3D4e5F6g7", "third-s3cret")
PLAN = f"""{TARGET}command = "serve {{port}} --password first-s3cret 'src/***'"
before = ["seed first-s3cret"]
env = {{ DB = "postgresql://app:second-s3cret@db/app", BUILD = "a1B2c3D4e5F6g7", HOME_TOKEN = "{{env.PATH}}" }}
{LOAD}options = {{ api_token = "third-s3cret", password = 123456 }}
"""
#: PLAN as the searches of early releases wrote it.
EARLY = f"""{TARGET}command = "serve {{port}} --password *** 'src/***'"
before = ["seed ***"]
env = {{ DB = "postgresql://app:***@db/app", BUILD = "***", HOME_TOKEN = "{{env.PATH}}" }}

{LOAD}options = {{ api_token = "***", password = "***" }}
"""
KEYS = ("target.1.command", "target.1.before.1", "target.1.env.DB", "target.1.env.BUILD", "load.options.api_token")


@pytest.fixture(autouse=True)
def _no_remembered_secrets():
    known.forget()
    yield
    known.forget()


@pytest.fixture
def original(tmp_path):
    (tmp_path / "plan.toml").write_text(PLAN)
    load_plan(str(tmp_path / "plan.toml"))
    return tmp_path / "plan.toml"


def test_a_written_plan_takes_its_secrets_from_the_original(original, tmp_path):
    (tmp_path / "bugs").mkdir()
    text = format_without_secrets(tomllib.loads(PLAN), original, tmp_path / "bugs")
    assert ([one for one in SECRETS if one in text], "{env.PATH}" in text) == ([], True)
    (tmp_path / "bugs/bug.toml").write_text(text)
    (tmp_path / "again.toml").write_text(format_without_secrets(tomllib.loads(PLAN), tmp_path / "bugs/bug.toml"))
    for name in ("bugs/bug.toml", "again.toml"):
        assert load_plan(str(tmp_path / name))[1] == load_plan(str(original))[1]


def test_targets_of_the_original_are_matched_by_name(original):
    text = format_without_secrets(tomllib.loads(PLAN), original)
    original.write_text(TARGET.replace("app", "other") + 'command = "other"\nenv.BUILD = "wrong"\n' + PLAN)
    assert read_values(text, "plan", None) == tomllib.loads(PLAN)


@pytest.mark.parametrize("change", ["removed", "edited", "cycle"])
def test_without_the_original_it_is_refused_with_the_keys(original, change):
    text = format_without_secrets(tomllib.loads(PLAN), original)
    original.unlink()
    if change != "removed":
        original.write_text(text if change == "cycle" else LOAD)
    with pytest.raises(PlanError) as refusal:
        parse_plan(text, "plan")
    assert [key for key in KEYS if key not in str(refusal.value)] == []


def test_a_secret_of_an_option_is_not_replaced_by_that_of_the_file(original):
    text = format_without_secrets(tomllib.loads(PLAN.replace("third-s3cret", "other-s3cret")), original)
    with pytest.raises(PlanError, match=r"load\.options\.api_token"):
        parse_plan(text, "plan")


def test_values_that_the_user_fills_in_need_no_original():
    text = format_without_secrets(tomllib.loads(f'{LOAD}env.BUILD = "a1B2c3D4e5F6g7"'), None)
    assert parse_plan(text.replace("***", "mine"), "plan").load.env == {"BUILD": "mine"}


@pytest.mark.usefixtures("original")
@pytest.mark.parametrize("source", ["run.json", "early explore", "early shrink"])
def test_a_copy_without_an_original_is_refused_with_the_keys(source):
    text = {
        "run.json": text_without_secrets(PLAN),
        "early explore": f'title = "plan: no fault"\nseed = 1\n\n{EARLY}',
        "early shrink": f'# lost writes\ntitle = "plan, shrunk"\nseed = 1\n\n{EARLY}',
    }[source]
    with pytest.raises(PlanError) as refusal:
        parse_plan(text, "plan")
    assert [key for key in KEYS if key not in str(refusal.value)] == []


@pytest.mark.parametrize(
    "line",
    [
        'env.DB_PASSWORD = "***"',
        'env.DB = "postgresql://app:***@db/app"',
        'env.DSN = "host=db password=*** user=app"',
        'before = ["mysql -p*** -e x"]',
        'before = [["seed", "--token", "***"]]',
        "before = [\"curl -H 'Authorization: Bearer ***' x\"]",
    ],
)
def test_stars_in_the_place_of_a_secret_are_refused(line):
    with pytest.raises(PlanError, match=r"target\.1\.(env|before)"):
        parse_plan(f'{TARGET}command = "serve"\n{line}\n{LOAD}', "plan")


@pytest.mark.parametrize(
    "line",
    [
        'env.BANNER = "*** welcome ***"',
        'env.MASK = "***"',
        'env.DB_PASSWORD = "a***b"',
        'before = ["rsync --include \'src/***\' a b", "echo *** ready ***"]',
    ],
)
def test_a_plans_own_stars_stay_also_in_its_copies(line):
    text = f'title = "*** a: b ***"\nseed = 3\n{TARGET}command = "serve"\n{line}\n{LOAD}'
    plan = parse_plan(text, "plan")
    if "PASSWORD" not in line:
        for copy in (text_without_secrets(text), format_without_secrets(tomllib.loads(text), None)):
            assert parse_plan(copy, "plan") == plan


@pytest.mark.extended
@pytest.mark.parametrize("words", [("run",), ("run", "--repeat", "2"), ("up",), ("explore",)], ids=" ".join)
def test_no_command_starts_it(tmp_path, words):
    (tmp_path / "plan.toml").write_text(f'{TARGET}command = "touch started"\nenv.DB_PASSWORD = "***"\n{LOAD}')
    done = swarmproof(words[0], "plan.toml", *words[1:], directory=tmp_path)
    assert (done.returncode, "target.1.env.DB_PASSWORD" in done.stderr) == (3, True)
    assert [path.name for path in tmp_path.iterdir()] == ["plan.toml"]


@pytest.mark.further
def test_run_plan_refuses_it_as_a_dict(tmp_path):
    with pytest.raises(PlanError, match=r"load\.env\.API_TOKEN"):
        run_plan(tomllib.loads(f'{LOAD}env.API_TOKEN = "***"'), out=tmp_path)


def test_a_dict_with_a_value_that_toml_lacks_is_refused(tmp_path):
    with pytest.raises(PlanError, match="NoneType"):
        run_plan({"load": {"locustfile": "envelope", "before": [None]}}, out=tmp_path)


@pytest.mark.extended
def test_a_store_password_may_come_from_the_environment_and_a_doubtful_value_is_named(tmp_path, monkeypatch):
    load = LOAD.replace("envelope", "store_kv")
    (tmp_path / "plan.toml").write_text(f'{load}host = "redis://app:***@127.0.0.1:1"\nenv.BUILD = "***"')
    done = swarmproof("run", "plan.toml", "--dry-run", directory=tmp_path)
    assert (done.returncode, "load.host" in done.stderr) == (3, True)
    monkeypatch.setenv("SWARMPROOF_STORE_PASSWORD", "first-s3cret")
    done = swarmproof("run", "plan.toml", "--dry-run", directory=tmp_path)
    assert (done.returncode, "load.env.BUILD" in done.stderr) == (0, True)


_NAMES = st.sampled_from(["redacted", "keys", "original", "target", "load", "env", "host", "password", "kind"])
_VALUES = st.recursive(
    st.sampled_from(["***", "a *** b", "redis://:***@x", "target.1", "", "\0", 1]),
    lambda inner: st.lists(inner, max_size=3) | st.dictionaries(_NAMES, inner, max_size=3),
    max_leaves=8,
)


@pytest.mark.further
@settings(max_examples=200, derandomize=True, deadline=None)
@given(st.dictionaries(_NAMES, _VALUES, max_size=3))
def test_any_shape_is_read_or_refused(values):
    try:
        assert "redacted" not in read_values(dump_toml(values), "plan", None)
    except PlanError as error:
        assert str(error).startswith("plan: ")  # noqa: PT017


@pytest.mark.extended
def test_a_search_hides_an_option_that_only_the_locustfile_calls_secret(tmp_path):
    (tmp_path / "locustfile.py").write_text(
        "from locust import User, events\n"
        "events.init_command_line_parser.add_listener(lambda parser: parser.add_argument('--plain', is_secret=True))\n"
        "class Idle(User):\n"
        "    tasks = [lambda user: user.environment.runner.quit()]\n"
    )
    plan = '[[target]]\nkind = "envelope"\n[load]\nlocustfile = "locustfile.py"\noptions = {plain = "only-here-77x"}\n'
    (tmp_path / "plan.toml").write_text(plan)
    SWARMPROOF.run("explore", "plan.toml", cwd=tmp_path, capture_output=False)
    written = [path.read_text() for path in (tmp_path / "runs").glob("*explore*/0*/plan.toml")]
    assert written
    assert not any("only-here-77x" in text for text in written)
