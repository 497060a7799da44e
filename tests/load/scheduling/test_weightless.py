"""The classes that Locust removes from an environment."""

import pytest
from locust import User
from locust.env import Environment

from swarmproof.load.options.profiles import checked_profile
from swarmproof.records.loads.load import Load, LoadError


def profile_with(**attributes):
    classes = {"Buyer": type("Buyer", (User,), {}), "Admin": type("Admin", (User,), attributes)}
    return checked_profile(Environment(user_classes=list(classes.values()), available_user_classes=classes))


def test_a_load_is_not_dropped_with_its_class():
    assert [list(group.classes) for group in profile_with(weight=0).groups] == [["Buyer"]]
    assert [list(group.classes) for group in profile_with(load=Load(users=1)).groups] == [["Admin"], ["Buyer"]]
    with pytest.raises(LoadError):
        profile_with(weight=0, load=Load(users=1))
