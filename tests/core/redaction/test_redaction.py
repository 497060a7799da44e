"""What is hidden, and what must stay."""

import json
import time
from urllib.parse import quote

import pytest
from hypothesis import given
from hypothesis import strategies as st

from swarmproof.core.redaction import redact, redact_bytes, redact_data, remember
from swarmproof.core.redaction.known import forget
from swarmproof.records.run_directory import RunDirectory
from swarmproof.report.reading import read_contents


@pytest.mark.parametrize("secret", ["1", "postgres", "it's-Made2", "at@Made3", "a/b%Made5", "x#y?z", "pässword"])
@pytest.mark.parametrize(
    "text",
    [
        "host 'redis://app:§@n1:1,n2:2/0' is refused",
        "redis://me@corp:§@[::1]:1?client_name=a@b",
        "nats://§@n1:1,nats://§@n2:2",
        "http://ann:§@shop:{port}",
        "redis://n/0?password=§&db=1",
        "GET /a?x=1&accessToken=§: HTTP 500",
        "p99{GET /a?token=§} < 5ms",
        "/login?next=/a?api_key=§",
        "`PGPASSWORD=§ psql -h n1` failed",
        "server --db-password § --keys 6",
        'server --db-password "§" --keys 6',
        'command = ["server", "--token", "§", "-v"]',
        'env = { DB_PASSWORD = "§", PORT = "1" }',
        '{"user": "ann", "password": "§"}',
        'curl -H "Authorization: Bearer §" http://n1',
        "X-Api-Key: §\nAccept: text/html",
        "redis-cli -p 1 -a § shutdown",
        "mysql -u root -p§ shop",
        "curl -u ann:§ http://n1",
        "root:§@tcp(n1:3306)/shop",
    ],
)
def test_a_secret_is_found_by_its_position(text, secret):
    expected = text.replace("§", "***")
    assert redact(text.replace("§", secret)) == expected
    assert redact(expected) == expected


@pytest.mark.parametrize(
    "text",
    [
        "--keys 6 --key-space 9 --max-tokens 5 --token-file t.txt --no-password shop --routing-key orders",
        "--fault kill:leader@5s --auth --users 3",
        "POST /auth/token: HTTP 401, POST refresh-token: invalid token: expired",
        "GET /kv?key=k1&author=ann&passengers=2&token=",
        "http://shop:80/users/@ann?mail=a@b.c postgres://app@n1/db?user=me@corp",
        '{"host":"redis://n:1","mail":"a@b","url":"/a?token=","b":"token=","key":"AbCdEf123456"}',
        '"p99 POST /token" = "< 5ms"',
        'password = "{env.PW}" redis://a:{env.PW}@n --token "${T}" ?token={env.T}',
        "give --store-password or a Bearer token; PWD=/tmp auth=true",
    ],
)
def test_harmless_text_stays(text):
    assert redact(text) == text


def test_a_command_line_loses_only_its_secrets():
    line = "redis-cli -a § --keys 6 --auth -u 3 --token § -o store_password=§ --api-key=§ --fault kill:leader@5s"
    assert redact_data([word.replace("§", "a 'b") for word in line.split()]) == line.replace("§", "***").split()


@pytest.mark.parametrize("password", ["1", "postgres", "valid", "127.0.0.1", "list-append", "start_ns", "postgres16"])
def test_a_password_does_not_change_the_facts_that_equal_it(password):
    remember(["--password", password])
    facts = {
        "start_ns": 1,
        "verdict": "valid",
        "targets": [{"kind": "postgres", "name": "postgres16", "address": "postgres://postgres@127.0.0.1:1"}],
        "options": {"workload": "list-append", "keys": 6},
        "counts": {"token": 1},
    }
    assert redact_data(facts) == facts


@pytest.mark.parametrize("host", ["redis://app:§@n:1", "app:§@n:1", "redis:/app:§@n:1", "://app:§@n"])
def test_a_malformed_host_is_hidden_in_the_message_that_refuses_it(host):
    remember(["-H", host.replace("§", "a b")])
    assert redact(f"host {host!r} is bad".replace("§", "a b")) == f"host {host!r} is bad".replace("§", "***")


@given(st.text(st.characters(codec="utf-8", exclude_characters="*"), max_size=8))
def test_a_remembered_value_is_hidden_in_every_spelling(middle):
    forget()
    secret = f"Head1{middle}Tail2"
    remember(["-o", f"store_password={secret}"])
    for spelling in (secret, repr(secret), json.dumps(secret), quote(secret)):
        assert redact(spelling).strip("'\"") == "***"


def test_thresholds_that_differ_only_in_a_token_both_stay():
    found = redact_data({"thresholds": {"GET /?token=a p99": "< 1ms", "GET /?token=b p99": "< 9s"}})["thresholds"]
    assert [(key.strip(), limit) for key, limit in found.items()] == [
        ("GET /?token=*** p99", "< 1ms"),
        ("GET /?token=*** p99", "< 9s"),
    ]


@pytest.mark.parametrize(
    "text",
    [
        "/login?next=%2Fa%3Ftoken%3DMade1up%26page%3D2",
        "psql -c \"ALTER USER app PASSWORD 'Made1up'\"",
        "redis-cli config set requirepass Made1up",
        "Server=db;Password=Made1up;Port=5432",
    ],
)
def test_a_secret_within_another_syntax_is_remembered(text):
    remember(text)
    assert redact("refused Made1up") == "refused ***"


def test_evidence_that_looks_like_a_secret_is_reported_unchanged(tmp_path):
    run = RunDirectory.create(tmp_path, "run")
    example = {"key": "token", "operations": [{"value": "token=1", "token": "1"}]}
    run.write_json("run.json", {"arguments": ["--password", "1"]})
    run.write_json("counterexample.json", example)
    assert read_contents(run).counterexample == example


def test_a_payload_keeps_its_offsets():
    assert redact_bytes(b'\xff{"token": "abcde"}\0') == b'\xff{"token": "*****"}\0'


@pytest.mark.extended
@pytest.mark.parametrize(
    "unit",
    ["a", "a://", "://a:,", "token=", "?key=", " --token", "Cookie:", "Cookie: *** ", "eyJ", "A-", "curl ", "\\"],
)
def test_time_is_linear(unit):
    began = time.process_time()
    redact(unit * 20_000 + " -:=@tcp(")
    assert time.process_time() - began < 2


@pytest.mark.parametrize(
    "name",
    ["DB_PASSWORD_PROD", "DB_PASSWORD_ORDERS", "API_KEY_EU_2", "DB_PASS_RO", "SECRET_FOR_MAIL", "dbPasswordOrders"],
)
def test_the_word_of_a_secret_may_be_anywhere_in_its_name(name):
    plan = {"env": {name: "Pr0dPw!x82k"}}
    assert redact_data(plan) == {"env": {name: "***"}}
    assert "x82k" not in redact(f'env = {{ {name} = "Pr0dPw!x82k" }}')
    remember(plan)
    assert redact("cannot log in with Pr0dPw!x82k") == "cannot log in with ***"


def test_settings_about_secrets_stay():
    env = {"PASSWORD_MIN_LENGTH": "8", "TOKEN_TTL": "60", "TOKEN_LEEWAY": "30s", "PASSWORD_HASHER": "argon2id"}
    env |= {"SECRET_NAME": "orders-db", "TOKEN_URL": "http://auth:80/token", "PASSWORD_CHECK": "true"}
    env |= {"WEBHOOK_URL": "http://shop:80/hooks/createPayment", "CACHE_KEY_PROD": "orders-v2"}
    remember({"env": env})
    assert redact_data({"env": env}) == {"env": env}
    text = " ".join(f"{name}={value}" for name, value in env.items())
    assert redact(text) == text


@pytest.mark.parametrize(
    ("plan", "url"),
    [
        (lambda _: {}, "https://hooks.chat.example/services/T01/B02/§"),
        (lambda _: {}, "https://chat.example/api/webhooks/1234/§?wait=true"),
        (lambda _: {}, "https://chat.example/bot1234:§/sendMessage"),
        (lambda url: {"env": {"ALERTS": url}}, "https://chat.example/in/§"),
        (lambda url: {"APP_WEBHOOK": url}, "https://chat.example/in/§"),
    ],
)
def test_the_token_in_the_path_of_a_webhook_is_hidden(plan, url):
    real = url.replace("§", "q7LmZx02KdPw91RtYb55VnAe")
    remember(plan(real))
    assert redact(f"cannot post to {real}: 500") == f"cannot post to {url.replace('§', '***')}: 500"
