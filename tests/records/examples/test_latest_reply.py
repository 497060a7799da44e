"""An exception never gets another user's reply, and few replies stay in memory."""

import weakref

from greenlet import greenlet

from swarmproof.load.tracking.latest_reply import LatestReply


class Body:
    pass


def test_users_that_raise_after_a_sleep_get_their_own_reply_the_next_time():
    latest, users, bodies = LatestReply(), [greenlet() for _ in range(1_000)], weakref.WeakSet()

    def send_and_raise():
        for number, user in enumerate(users):
            bodies.add(body := Body())
            latest.keep((user, "GET", number, 0, body))
        kept = len(bodies)
        names = {number: reply.name for number, user in enumerate(users) if (reply := latest.before_exception(user))}
        return kept, names

    assert send_and_raise() == (1, {999: 999})
    assert send_and_raise() == (9, {number: number for number in (*range(8), 999)})
