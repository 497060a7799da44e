"""Hosts of stores: every node, a login and a database, and passwords that nobody gets to see."""

from urllib.parse import quote

import pytest
from hypothesis import given
from hypothesis import strategies as st

from swarmproof.core.network.addresses import Host
from swarmproof.protocols.host import BadHost
from swarmproof.targets.stores.address import HIDDEN, Login, parse_store_host, without_password
from swarmproof.targets.stores.schemes import store_class
from swarmproof.targets.stores.tls import Tls
from swarmproof.targets.stores.url_check import check_url


@pytest.mark.parametrize(
    ("text", "host", "login"),
    [
        ("redis://127.0.0.1", Host("redis", [("127.0.0.1", 6379)], ""), Login()),
        ("tcp://a:1,b:2/", Host("tcp", [("a", 1), ("b", 2)], ""), Login()),
        ("mine+v2://[::1]:7", Host("mine+v2", [("::1", 7)], ""), Login()),
        ("postgres://n1,n2:5433/orders", Host("postgres", [("n1", 5432), ("n2", 5433)], "/orders"), Login()),
        ("postgres://app:se%40c%2Fret@n1/o", Host("postgres", [("n1", 5432)], "/o"), Login("app", "se@c/ret")),
        ("redis://:secret@n1", Host("redis", [("n1", 6379)], ""), Login("", "secret")),
        ("redis://me@corp:a@b?c#d@n1", Host("redis", [("n1", 6379)], ""), Login("me@corp", "a@b?c#d")),
        ("redis://n1:1?username=me@corp&password=a+b/c", Host("redis", [("n1", 1)], ""), Login("me@corp", "a+b/c")),
        ("REDISS://[::1]/2", Host("redis", [("::1", 6379)], "/2"), Login(tls=Tls())),
        (
            "amqps://n1/%2F?verify=verify_none",
            Host("amqp", [("n1", 5671)], "//"),
            Login(tls=Tls(verify=False, check_hostname=False)),
        ),
        ("mariadb+pymysql://n1?ssl-ca=/ca", Host("mysql", [("n1", 3306)], ""), Login(tls=Tls("/ca"))),
        (
            "postgresql+psycopg://n1/o?sslmode=require",
            Host("postgresql", [("n1", 5432)], "/o"),
            Login(parameters={"sslmode": "require"}),
        ),
        ("nats://u:p@a,nats://u:p@b:1", Host("nats", [("a", 4222), ("b", 1)], ""), Login("u", "p")),
        ("postgres://a?ssl=require", Host("postgres", [("a", 5432)], ""), Login(parameters={"sslmode": "require"})),
        ("etcd://a?tls=false", Host("etcd", [("a", 2379)], ""), Login()),
    ],
)
def test_what_a_host_says(text: str, host: Host, login: Login) -> None:
    assert parse_store_host(text) == (host, login)


@pytest.mark.parametrize(
    ("text", "problem"),
    [
        ("", "has no URL scheme"),
        ("n1:7001", "has no URL scheme"),
        ("tcp://n1", "lacks a port in 'n1'"),
        ("tcp://n1:1,n1:1", "lists an address twice"),
        ("tcp://n1:1,,n2:1", "lacks an address"),
        ("redis://u:secret@n1:x", "has a malformed address or port in 'n1:x'"),
        ("redis://u:sec/ret@n1", "has a / before its @; write %2F for it in a password"),
        ("redis://u:secret@n 1", "contains a space"),
    ],
)
def test_what_is_no_host_is_said_in_a_sentence_without_the_password(text: str, problem: str) -> None:
    with pytest.raises(BadHost) as raised:
        parse_store_host(text)
    assert problem in str(raised.value)
    assert "sec" not in str(raised.value)
    assert "ret" not in str(raised.value).replace("write", "")


def test_a_login_does_not_show_its_password() -> None:
    assert "secret" not in repr(Login("app", "secret"))


@given(st.text("abc%2F!$&'()*+;=", min_size=1).filter(lambda text: text != HIDDEN), st.sampled_from(["", "app"]))
def test_a_hidden_password_comes_back(password: str, user: str) -> None:
    host = f"redis://{user}:{password}@n1:1,n2:2/0"
    hidden, taken = without_password(host)
    assert hidden == f"redis://{user}:{HIDDEN}@n1:1,n2:2/0"
    assert parse_store_host(hidden, taken) == parse_store_host(host)
    assert without_password(hidden) == (hidden, "")


@pytest.mark.further
@given(st.lists(st.text("ab@:/?#&=%,+' ü", min_size=1), min_size=3, max_size=3))
def test_all_secrets_of_a_url_are_hidden_and_restored(secrets: list[str]) -> None:
    form = "redis://u:{}@n1?sentinel_password={}&tls_cert=c&tls_key_password={}"
    hidden, taken = without_password(form.format(*(quote(secret, safe="") for secret in secrets)))
    assert hidden == form.format(HIDDEN, HIDDEN, HIDDEN)
    expected = Login("u", secrets[0], Tls(cert="c", key_password=secrets[2]), {"sentinel_password": secrets[1]})
    assert parse_store_host(hidden, taken)[1] == expected


@pytest.mark.further
@given(st.lists(st.sampled_from([*":/[]@,?#&=%1a", "tls", "password", "***", "redis://"]), max_size=12))
def test_any_text_is_parsed_or_refused(pieces: list[str]) -> None:
    try:
        host, _ = parse_store_host("redis://" + "".join(pieces))
    except BadHost:
        return
    assert all(name and not set(name) & set("@/?#") for name, _ in host.addresses)


@pytest.mark.parametrize(
    ("url", "named"),
    [
        ("redis://h?pasword=s3cret", "'pasword'"),
        ("redis://h?db=1&db=2", "db"),
        ("redis://h/1?db=2", "db"),
        ("redis://h?socket_timeout=soon", "socket_timeout"),
        ("redis://h?socket_timeout=nan", "socket_timeout"),
        ("redis://h?socket_timeout=0", "socket_timeout"),
        ("redis://h?protocol=x", "protocol"),
        ("redis://h?retry_on_timeout=true", "retry_on_timeout"),
        ("redis://h?tls=maybe", "tls"),
        ("redis://h?tls_key=k", "tls_cert"),
        ("redis://h?tls_ca=/no/such.pem", "/no/such.pem"),
        ("redis://h#x", "fragment"),
        ("redis://:a@h?password=s3cret", "password"),
        ("rediss://h?ssl=false", "ssl"),
        ("redis://a,rediss://b", "different schemes"),
        ("redis-cluster://h/3", "database 0"),
        ("redis+sentinel://h", "master's name"),
        ("etcd://h/a?prefix=b", "prefix"),
        ("etcd://root@h", "password"),
        ("etcd://h?dial-timeout=1", "'dial-timeout'"),
        ("structures://h?tls=true", "TLS"),
        ("structures://u:s3cret@h", "login"),
    ],
)
def test_what_a_store_would_not_use_is_refused_by_name(url: str, named: str) -> None:
    def check() -> None:
        host, login = parse_store_host(url)
        check_url(store_class(host.scheme), host, login)

    with pytest.raises(BadHost) as raised:
        check()
    assert named in str(raised.value)
    assert "s3cret" not in str(raised.value)
