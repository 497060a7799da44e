"""`{env.NAME}`, secrets in a plan's errors and stored text, and oversized plans."""

import json
import subprocess
import time
import tomllib

import pytest

from swarmproof.core.redaction import redact_data
from swarmproof.supervisor.plan.built_in import built_in_plans
from swarmproof.supervisor.plan.errors import PlanError
from swarmproof.supervisor.plan.schema import load_plan, parse_plan
from swarmproof.supervisor.plan.toml import redact_plan_text

LOAD = '[load]\nlocustfile = "envelope"\n'
TARGET = LOAD + '[[target]]\nkind = "command"\n'
AWKWARD = "a 'b\" $HOME `c` \\ {env.X}\n;"


def test_a_variable_arrives_unchanged(monkeypatch):
    monkeypatch.setenv("V", AWKWARD)
    monkeypatch.setenv("N", "7")
    text = LOAD + 'users = "{env.N}" # {env.UNSET}\n[[target]]\nkind = "command"\ncommand = "x -v={env.V} {{env.V}}"'
    plan = parse_plan(text, "p")
    assert (plan.load.users, plan.target[0].command) == (7, ["x", f"-v={AWKWARD}", "{env.V}"])


@pytest.mark.parametrize("word", ["x{env.V}y", "'x{env.V}y'", '"x{env.V}y"'])
def test_a_variable_in_a_fault_is_not_shell_syntax(word, monkeypatch):
    monkeypatch.setenv("V", AWKWARD)
    fault = f'[[fault]]\nkind = "command"\ntarget = "db"\nat = "1s"\ncommand = {json.dumps(f"printf %s {word}")}'
    command = parse_plan(LOAD + fault, "p").fault[0].command
    assert subprocess.check_output(["sh", "-c", command], text=True) == f"x{AWKWARD}y"


@pytest.mark.parametrize("reference", ["{env.NEVER_SET}", "{env.a-b}", "{env.}"])
def test_a_missing_or_malformed_variable_is_refused_with_its_line(reference):
    with pytest.raises(PlanError, match=r"^p, line 8: "):
        parse_plan(TARGET + f'command = [\n"x",\n# {reference}\n"--password={reference}"]', "p")


@pytest.mark.parametrize(
    "mistake",
    [
        'command = "x"\nenv = { DB_PASSWORD = 4711 }',
        'command = "x"\nenv = ["DB_PASSWORD=4711"]',
        'command = ["x", "--password", "4711", 5]',
        f'command = "x"\nport = "redis://app:4711{"a" * 80}@n"',
    ],
)
def test_an_error_does_not_quote_a_secret(mistake):
    with pytest.raises(PlanError) as caught:
        parse_plan(TARGET + mistake, "p")
    assert "4711" not in str(caught.value)


@pytest.mark.parametrize("value", ['"a b"', "'a\"b'", '"""\na\nb"""', '"\\u0041\\""', "4711", '"1"'])
def test_the_stored_text_is_the_plan_without_its_secrets(value):
    stored = redact_plan_text(LOAD + f"users = 1\noptions.store_password = {value}\noptions.keys = 6")
    options = {"store_password": "***", "keys": 6}
    assert tomllib.loads(stored) == {"load": {"locustfile": "envelope", "users": 1, "options": options}}


def test_nothing_is_hidden_in_a_built_in_plan():
    for name in built_in_plans():
        _, plan, text = load_plan(name)
        values = plan.model_dump(mode="json")
        assert (redact_plan_text(text), redact_data(values)) == (text, values)


OVERSIZED = {
    "large": "#" * 300_000,
    "deep": "a=" + "[" * 100_000 + "]" * 100_000,
    "tables": "a=" + "{a=" * 50_000,
    "dots": ".".join("a" * 30_000) + "=1",
    "quoted-dots": "[" + '"a" . ' * 30_000 + "a]",
    "dots-in-tables": "a=" + ("{" + "a." * 30 + "a=") * 30 + "1" + "}" * 30,
    "number": "seed=" + "9" * 100_000,
    "hexadecimal": "seed=0x" + "f" * 100_000,
    "many-dots": "".join(f"k{number}{'.a' * 990}=1\n" for number in range(10)),
    "key": f'"{"k" * 200_000}"=1',
    "targets": "target=[" + '{kind="raft"},' * 15_000 + "]\n" + LOAD,
    "duration": LOAD + f'run_time="{"1" * 200_000}x"',
    "rate": LOAD + f'rate="1{" " * 200_000}x"',
    "spaces": LOAD + f'rate="1{" " * 1_990}x"\nrun_time="1{" " * 1_990}x"\n[thresholds]\n"p{" " * 1_990}!"="<"',
    "threshold": LOAD + f'[thresholds]\np99="<{"1" * 200_000}!"',
}


@pytest.mark.further(keep=3)
@pytest.mark.parametrize("name", OVERSIZED)
def test_an_oversized_plan_is_refused_quickly_in_one_line(name, tmp_path):
    path = tmp_path / "plan.toml"
    path.write_text(OVERSIZED[name])
    began = time.process_time()
    with pytest.raises(PlanError) as caught:
        load_plan(str(path))
    (line,) = str(caught.value).splitlines()
    assert str(path) in line
    assert len(line) < 2_100
    assert time.process_time() - began < 3
