"""The account compares each class with what the test asked for."""

from collections import Counter

from swarmproof.judge.checks.delivery.deviations import MAX_MISSING_SHARE, Deviation, asked_by_second, user_deviations
from swarmproof.records.measurements.load_account import ClassAccount, EndCause, UserEnd
from swarmproof.records.run.load_info import LoadInfo

LOAD = LoadInfo(asked_users=[(100, "Buyer", 2), (100, "Reader", 60)], planned_users=[(100, 62)], end_ns=130 * 10**9)


def account(before, after, **fields):
    return ClassAccount(Counter({second: before if second < 110 else after for second in range(100, 130)}), **fields)


def test_classes_that_keep_their_numbers_do_not_deviate():
    assert not list(user_deviations({"Buyer": account(2, 2), "Reader": account(60, 60)}, LOAD))


def test_one_class_cannot_make_up_for_another():
    classes = {"Buyer": account(2, 0), "Reader": account(60, 62)}
    shortfall, excess = user_deviations(classes, LOAD)
    assert (shortfall.classes, shortfall.users, excess.classes, excess.users) == (("Buyer",), 2, ("Reader",), 2)
    assert excess.share < MAX_MISSING_SHARE < shortfall.share
    assert set(asked_by_second("Reader", classes["Reader"], LOAD).values()) == {60}


def test_a_class_that_no_worker_ran_is_missing():
    assert [row.classes for row in user_deviations({"Reader": account(60, 60)}, LOAD)] == [("Buyer",)]


def test_a_class_that_has_finished_is_not_missing():
    buyers = account(2, 0, started=2, ends=Counter({UserEnd(101, EndCause.FINISHED): 2}))
    assert not list(user_deviations({"Buyer": buyers, "Reader": account(60, 60)}, LOAD))


def test_a_deviation_reads_as_a_sentence():
    def said(is_excess, users, *classes):
        return str(Deviation(is_excess, users, 4, 0.5, 100, 103, classes))

    assert said(False, 10, *"ABCDE") == "up to 10 users in 5 classes were missing for 4 s"
    assert said(False, 1) == "1 user was missing for 4 s"
    assert said(True, 2, "Buyer") == "up to 2 extra Buyer users ran for 4 s"
