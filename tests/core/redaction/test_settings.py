"""Secrets in configurations of any syntax, and secrets that a log has reformatted, split or cut."""

import base64
import html
import io
import json
import random
import textwrap
import time

import pytest
from hypothesis import given
from hypothesis import strategies as st

from swarmproof.core.redaction import (
    environment_for_children,
    redact,
    redact_bytes,
    redact_data,
    remember,
    remember_secret,
)
from swarmproof.core.redaction.known import VARIABLE, forget, inherit
from swarmproof.core.redaction.logs import read_redacted

BODY = textwrap.wrap(base64.b64encode(random.Random(1).randbytes(1210)).decode(), 64)
KEY = "\n".join(["-----BEGIN RSA PRIVATE KEY-----", *BODY, "-----END RSA PRIVATE KEY-----"])

#: Any secret fits, since it is quoted or has the line to itself.
SYNTAXES = [
    "smtp_password: §",
    "mail:\n  password: §  # rotate yearly\n  port: 25",
    "mail:\r\n  password: '§'\r\n  port: 25",
    '- "api_key": "§" # ours',
    "password: &shared §",
    "password:\n  §\nport: 25",
    "token: |\n  §\nport: 25",
    "a:\n  client_secret: >-\n    §\n  port: 25",
    "mail: {user: ann, password: §, port: 25}",
    "mail: {user: ann, password: §}",
    "passwords:\n  - §\nport: 25",
    "passwords:\n- '§'\nport: 25",
    'api_keys = ["§", "Other1secret"]',
    "env:\n  - name: DB_PASSWORD\n    value: §\n  - name: PORT\n    value: harmless-25",
    'env:\n  - name: PORT\n    value: harmless-25\n  - value: "§"\n    name: DB_PASSWORD',
    "env: [{name: DB_PASSWORD, value: §}, {name: PORT, value: harmless-25}]",
    '[{"name": "DB_PASSWORD", "value": "§"}, {"name": "PORT", "value": "harmless-25"}]',
    "environment:\n  - DB_PASSWORD=§\n  - PORT=25",
    'environment:\n  - "DB_PASSWORD=§"\n  - PORT=25',
    "[mail]\npassword = §\nport = 25",
    "[mail]\npassword=§ ; ours\nport=25",
    'password = """§"""',
    "mail = { user = 'ann', password = '§' }",
    '{"auth":true,"password":"§","port":25}',
    '{\n  "auth": true,\n  "clientSecret":\n    "§"\n}',
    "db.password = §",
    "spring.datasource.password:§",
    "db.password §",
    "<password>§</password>",
    '<db:Password type="plain">\n  §\n</db:Password>',
    "<secret><![CDATA[§]]></secret>",
    '<db user="ann" password="§" port="25"/>',
    '<password value="§"/>',
    '<property name="db.password" value="§"/><property name="port" value="harmless-25"/>',
    '<add key="port" value="harmless-25"/><add value="§" key="ApiKey"/>',
    '<entry key="db.password">§</entry>',
    "<property>\n  <name>fs.s3a.secret.key</name>\n  <value>§</value>\n</property>",
    "port 25\nrequirepass §\nappendonly yes",
    'masterauth "§"',
    "server {\n  auth_token §;\n  listen 25;\n}",
    "server { listen 25; set $api_token '§'; }",
    "export DB_PASSWORD='§'",
    "export DB_PASSWORD=§ # ours",
    "define('DB_PASSWORD', '§');",
    "'password' => '§',",
    'DB_PASSWORD: str = "§"',
    "    password: Optional[str] = '§'",
    'api_key: str | None = "§"',
]
ORDINARY = [
    "password_encryption = on",
    "password_encryption = scram-sha-256",
    "max_tokens 100",
    "auth: true",
    '"auth": true,',
    "auth: ldap",
    "location / { proxy_pass http://app; }",
    "token_ttl: 3600s",
    "ssl_key = /etc/ssl/private/server.key",
    "ssl_certificate_key certs/server.pem;",
    'private_key: "{files}/key.pem"',
    "password_file: /run/secrets/db_password",
    "password: ${DB_PASSWORD}",
    "password: {db.password}",
    "auth: http://127.0.0.1:8080/login",
    "auth:\n  user: shop-admin\n  host: db1.example.com",
    "secrets:\n  - db_password",
    "partition_key: customer_id",
    "# the password is rotated yearly",
    '    token = request.headers.get("X-Token")',
    "<password></password><user>shop-admin</user><password_policy>strict-policy</password_policy>",
    "usage: app --user <user> <password> <host>",
    'FATAL: password authentication failed for user "shop"',
    "POST /reset_password: timeout",
    "invalid token: expired",
    '{"tokens": ["international", "business"], "total_tokens": 1234567}',
    'allow_headers=["Authorization", "Content-Type"]',
    '{"Accept": ["text/html"], "X-Request-Id": ["Made1upValue"]}',
    "docker run --user 1000:1000 --user app:www-data --user app:$GID image",
    "id --user app >out.txt",
    "user ann logged on >5 times",
    "user app on >{env.PASSWORD} ~*",
    "jdbc:oracle:thin:@//db:1521/shop jdbc:oracle:thin:scott/{env.PASSWORD}@db",
    "GET /a?user%5Bname%5D=Made1upValue&q=%22a%20b%22",
]


@pytest.mark.further(keep=84)
@pytest.mark.parametrize("secret", ["Made1upValue", "correct horse  battery", "p@ss/w0rd+x=", "lowercaseletters"])
@pytest.mark.parametrize("syntax", SYNTAXES)
def test_a_setting_is_learnt_whatever_its_syntax(syntax, secret):
    text = syntax.replace("§", secret)
    remember({"env": {"CONFIG": text}})
    assert redact(f"refused {secret} of ann") == "refused *** of ann"
    assert redact(text) == syntax.replace("§", "***").replace("Other1secret", "***")


@pytest.mark.parametrize("syntax", SYNTAXES)
def test_an_ordinary_password_is_hidden_only_in_its_setting(syntax):
    plan = {"env": {"CONFIG": syntax.replace("§", "hunter")}}
    remember(plan)
    assert "hunter" not in str(redact_data(plan))
    assert redact("a hunter") == "a hunter"


@pytest.mark.parametrize(
    ("text", "secret"),
    [
        ("password: 'it''s mine'", "it's mine"),
        ("PASSWORD='it'\\''s mine'", "it's mine"),
        ('password: "a\\"b\\tc\\u00e4-def"', 'a"b\tcä-def'),
        ("<password>a&amp;b&lt;cdef</password>", "a&b<cdef"),
        ("db.password = first\\\n    second\\:1", "firstsecond:1"),
        ("db.password = first #second", "first #second"),
        ("secret: >\n  first line\n  second\n", "first line second"),
        ('DB_PASSWORD="${DB_PASSWORD:-Made1upValue}"', "Made1upValue"),
        ("sentinel auth-pass mymaster Made1upValue", "Made1upValue"),
        ("machine example.com login ann password Made1upValue", "Made1upValue"),
        ('proxy_set_header Authorization "Bearer Made1upValue";', "Made1upValue"),
        ("credentials:\n  ann: Made1upValue\n", "Made1upValue"),
        ("user app on >Other1secret >Made1upValue ~* +@all", "Made1upValue"),
        ('{"tokens": ["Other1secret", "Made1upValue"]}', "Made1upValue"),
        ("url: postgres://ann:Made1upValue@db/shop", "Made1upValue"),
    ],
)
def test_a_setting_is_learnt_as_its_program_reads_it(text, secret):
    remember(text)
    assert redact(f"refused {secret} of ann") == "refused *** of ann"


@pytest.mark.parametrize("text", ORDINARY)
def test_ordinary_settings_and_sentences_stay(text):
    assert redact(text) == text
    remember(text)
    assert redact(text) == text


@pytest.mark.parametrize(
    "line",
    ["failed to refresh token: ConnectionRefusedError", "duplicate_key: 7f3a9c01b2d4", "password: must be longer"],
)
def test_a_log_line_that_only_resembles_a_setting_stays(line):
    assert redact(line) == line


@pytest.mark.parametrize(
    "line",
    [
        '{"headers": {"Authorization": ["Basic §"], "Accept": ["*/*"]}}',
        '{"Set-Cookie": [\n  "§",\n  "§"\n]}',
        r'{"msg": "{\"Authorization\":[\"Basic §\"]}"}',
        "[(b'authorization', b'Basic §'), (b'host', b'shop')]",
        '[["proxy-authorization", "§"], ["host", "shop"]]',
        "[(b'password', b'§')]",
        "GET /a?user%5Bpassword%5D=§&page=2",
        "GET /a?q=%7B%22password%22%3A%22§%22%7D",
        r"body={\x22user\x22:\x22ann\x22,\x22password\x22:\x22§\x22}",
        r"{\u0022token\u0022: \u0022§\u0022}",
        "{&quot;password&quot;: &quot;§&quot;}",
        "\x1b[36mpassword\x1b[0m=\x1b[35m§\x1b[0m\x1b[1m port=25",
        "jdbc:oracle:thin:scott/§@db:1521/shop",
        "sqlplus -s scott/§@db",
        "app --user admin:§ --port 25",
        "['app', '--user', 'admin:§']",
        "redis-cli ACL SETUSER app '>§' >/dev/null",
    ],
)
def test_an_unknown_secret_is_hidden_and_the_rest_of_its_line_stays(line):
    hidden = line.replace("§", "***")
    assert redact(line.replace("§", "Made1upValue")) == hidden
    assert redact(hidden) == hidden


@pytest.mark.parametrize(
    ("name", "value"),
    [
        ("API_KEYS", "§,Other1secret"),
        ("API_KEYS", "Other1secret==, §"),
        ("API_KEYS", "Other1secret;§"),
        ("TOKENS", "Other1Secret,§"),
        ("NEO4J_AUTH", "neo4j/§"),
        ("BASIC_AUTH", "ann:Other1secret,bob:§"),
        ("REDIS", "db,password=§,ssl=false"),
    ],
)
def test_a_part_of_a_variable_is_hidden_on_its_own(name, value):
    remember({"env": {name: value.replace("§", "Made1upValue")}})
    assert redact("neo4j refused Made1upValue with ssl=false") == "neo4j refused *** with ssl=false"


@pytest.mark.parametrize("words", [["--user", "admin:§"], ["--user=admin:§"], ["--user", "app", "on", ">§"]])
def test_a_login_in_a_command_is_hidden(words):
    command = ["app", *words, "--port", "25"]
    given = [word.replace("§", "Made1up/Value") for word in command]
    assert redact_data(given) == [word.replace("§", "***") for word in command]


def test_the_name_of_data_is_not_hidden_where_it_is_used():
    remember('queue_key = "orders_pending"')
    assert redact("LPUSH orders_pending") == "LPUSH orders_pending"


@pytest.mark.parametrize("prefix", ["", "12:00:01 INFO "])
@pytest.mark.parametrize(
    "syntax",
    [one for one in SYNTAXES if not one.startswith(("passwords:", "password:\n", '{\n  "auth"'))],
)
def test_a_logged_setting_is_hidden_without_being_known(syntax, prefix):
    assert "Made1up" not in redact(textwrap.indent(syntax.replace("§", "Made1upValue"), prefix) + "\n")


@pytest.mark.parametrize("line", ["requirepass §", "INFO smtp_password: §", "password: §", "INFO db.password = §"])
def test_an_unknown_plain_word_is_hidden_in_an_unambiguous_setting(line):
    assert redact(line.replace("§", "hunter")) == line.replace("§", "***")


@given(st.lists(st.sampled_from([" ", "  ", "\t", "\n", "\r\n", "\n    ", "\\n", "\\\\n"]), min_size=6, max_size=6))
def test_white_space_does_not_matter(gaps):
    forget()
    remember_secret("one{}two{}three{}four".format(*gaps[:3]))
    assert redact("got one{}two{}three{}four.".format(*gaps[3:])) == "got ***."
    assert redact("one or two") == "one or two"


@pytest.mark.further(keep=1)
@pytest.mark.parametrize("is_known", [False, True])
@pytest.mark.parametrize(
    "form", ["{}", "12:00:01 INFO key: {}", '{{"level":"info","msg":"{}"}}', "\x1b[32mapp |\x1b[0m {}"]
)
def test_no_excerpt_shows_a_part_of_a_private_key(form, is_known):
    if is_known:
        remember({"env": {"TLS_KEY": KEY.replace("\n", "\\n")}})
    data = "".join(f"{form.format(line)}\n" for line in ["starting", *KEY.splitlines(), "listening"]).encode()
    for cut in range(0, len(data), 97):
        for start, end in ((0, cut), (cut, len(data))):
            shown = read_redacted(io.BytesIO(data), start, end)
            assert shown.count("\n") == data[start:end].count(b"\n")
            assert not [line for line in BODY if line[:6] in shown or line[-6:] in shown]
    whole = read_redacted(io.BytesIO(data), 0, len(data))
    assert "starting" in whole
    assert "listening" in whole


def test_plain_words_are_hidden_when_logged_line_by_line():
    remember_secret("correct\nhorse\nbattery")
    assert redact("1 correct\n2 horse\n3 battery\n4 horse") == "1 ***\n2 ***\n3 ***\n4 horse"


@given(st.integers(0, 40), st.integers(16, 24), st.integers(0, 8))
def test_a_fragment_of_a_token_is_hidden(start, length, shift):
    remember_secret(BODY[0])
    assert redact(" " * shift + BODY[0][start : start + length] + "...") == " " * shift + "***..."


def test_the_words_of_a_secret_stay():
    remember_secret("orders-service-production-Pa55")
    assert redact("orders-service-production is ready") == "orders-service-production is ready"


def test_escaped_and_encoded_spellings_are_hidden():
    secret = "pä<s>'s\"\\word"
    remember_secret(secret)
    for spelling in (html.escape(secret), repr(secret.encode())[1:], json.dumps(json.dumps(secret)[1:-1])):
        assert redact(spelling).strip("'\"") == "***"
    assert set(redact_bytes(secret.encode())) == {ord("*")}


def test_a_child_process_hides_the_same(monkeypatch):
    remember("secret: one  two three\nauth_token hunter")
    monkeypatch.setenv(VARIABLE, environment_for_children()[VARIABLE])
    forget()
    inherit()
    assert redact("one two\tthree, got auth_token hunter today") == "***, got auth_token *** today"


@given(st.lists(st.sampled_from([*"<>/{}[]\"'\\:=#|-,; \n\r\t", "password", "name", "value", "x1"]), max_size=25))
def test_any_text_is_accepted(parts):
    forget()
    remember("".join(parts))
    redact("".join(parts))


@pytest.mark.extended
@pytest.mark.parametrize(
    "unit",
    [
        *("token ", "auth: on ", 'token: "', "token: '''", "<token>", "<token><![CDATA[", "name: token ", "auth:\n "),
        *("token: [", "token: |\n", "auth: {", ",auth:1", "-----BEGIN PRIVATE KEY-----", "auth: ", 'token=\\"'),
        *(
            "\\",
            "\\\\%22",
            "\x1b[0m",
            '"cookie":["',
            '"cookie",',
            "--user a:",
            "user a on >",
            "sqlplus a/@ ",
            "token: a[",
        ),
    ],
)
def test_time_is_linear(unit):
    def seconds(count):
        forget()
        began = time.process_time()
        remember(unit * count)
        redact(unit * count)
        return time.process_time() - began

    assert seconds(16_000) < 8 * seconds(4_000) + 0.2
