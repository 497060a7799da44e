"""The values that `swarmproof try` shows for a statement that raised."""

import runpy

import pytest
from gevent.queue import Empty, Queue

from swarmproof.load.rehearsal.hooks import Rehearsal
from swarmproof.load.rehearsal.variables import script_frames, values_at

HEAD = """
class Thing:
    size = property(lambda self: exit("a property was called"))
    __repr__ = lambda self: exit("__repr__ was called")
thing, shown, count, login, loop = Thing(), {"a": "10"}, 10, {"password": "hunter2"}, []
thing.name = "x"
loop.append(loop)
"""


@pytest.mark.parametrize(
    ("statement", "expected"),
    [
        ("assert (shown['a']\n == count)", {"shown['a'] = '10'", "shown = {'a': '10'}", "count = 10"}),
        ("if shown['b']:\n count", {"shown has the keys ['a']", "shown = {'a': '10'}"}),
        ("assert not thing.name and thing.size", {"thing.name = 'x'"}),
        ("thing.name = shown['c'] = {}[count]", {"count = 10", "shown = {'a': '10'}"}),
        ("count += {}[0]", {"count = 10"}),
        ("things = [thing]\nassert not things", {"things = [<Thing>]"}),
        ("assert not login['password']", {"login['password'] = ***", "login = {'password': ***}"}),
        ("assert all(not count for count in loop)", {"loop = [[[[<list>]]]]"}),
    ],
)
def test_stored_values_are_shown_without_running_the_script(tmp_path, statement, expected):
    (script := tmp_path / "script.py").write_text(HEAD + statement)
    with pytest.raises((AssertionError, KeyError)) as raised:
        runpy.run_path(str(script))
    assert set(values_at(raised.value)) == expected


def test_a_row_of_a_feed_is_only_named(tmp_path, monkeypatch):
    monkeypatch.setattr(Rehearsal, "feed_files", {("ann", "hunter2"): "accounts.csv"})
    (script := tmp_path / "script.py").write_text("row = {'ann': 'bob', 'hunter2': 'hunter3'}\nrow['name']")
    with pytest.raises(KeyError) as raised:
        runpy.run_path(str(script))
    (text,) = values_at(raised.value)
    assert "accounts.csv" in text
    assert "hunter" not in text


def test_compiled_frames_are_not_the_scripts():
    with pytest.raises(Empty) as caught:
        Queue().get_nowait()
    assert len(caught.traceback) > 1
    assert [frame.f_code.co_filename for frame, _ in script_frames(caught.value)] == [__file__]
