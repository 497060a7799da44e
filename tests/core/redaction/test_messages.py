"""Secrets that become known during a run."""

import hashlib

from swarmproof.core.redaction import recent, redact
from swarmproof.core.redaction.known import remember_recent
from swarmproof.core.redaction.messages import remember_reply, secrets_in_login


def token(number):
    return "shared_" + hashlib.sha256(b"%d" % number).hexdigest()


def test_a_secret_is_hidden_before_the_place_that_names_it():
    assert redact(f'{{"url":"/join/{token(1)}","secret":"{token(1)}"}}') == '{"url":"/join/***","secret":"***"}'
    assert redact("unauthorized: token=unauthorized").startswith("unauthorized")


def test_a_complaint_about_a_password_is_no_secret():
    remember_reply('{"password": "This field is required.", "secret": "open-sesame"}')
    assert redact("This field is required. /open-sesame") == "This field is required. /***"


def test_a_login_has_secrets_at_any_depth_and_other_values():
    login = {"room": "lobby-17", "t": token(1), "user": {"credentials": [{"value": "open sesame"}]}}
    assert list(secrets_in_login(login)) == [token(1), "open sesame"]


def test_each_of_many_tokens_is_hidden_whole_or_cut():
    for number in range(11_000):
        remember_recent(token(number))
    for number in (0, 5_000, 10_999):
        assert (
            redact(f"no {token(number)} or {token(number)[:30]}... in shared_files")
            == "no *** or ***... in shared_files"
        )


def test_a_secret_may_be_the_beginning_of_another():
    for value in ("sesame-1", "sesame-100"):
        remember_recent(value)
    assert redact("sesame-100 sesame-10x sesame-2") == "*** ***0x sesame-2"


def test_the_oldest_make_room_unless_they_are_used_again(monkeypatch):
    monkeypatch.setattr(recent, "_GENERATION_BYTES", 2_000)
    for number in range(1, 50):
        remember_recent(token(0))
        remember_recent(token(number))
    assert [redact(token(number)) for number in (0, 1, 49)] == ["***", token(1), "***"]
