"""The scheduler, which runs a load profile (`swarmproof.records.loads`) in one process or on many workers.

    scheduler.py          connects the parts to Locust's events and messages
    coordinator.py        in the master: starts the clock and the waiting groups, and sees when all groups are done
    group_coordinator.py  divides one group's work among the workers, with `division.py`
    participant.py        in each process with users: carries out the orders, with an executor for each group
    executor.py           their base; `rates.py` starts work when it is due, and `loops.py` when a user is free
    user_pool.py          starts and stops the users of a class with a `Load`; Locust's dispatcher has all others
    spikes.py             multiplies any load for the fault `spike`, with `added_users.py`
    steering.py           changes the rates and the users when `swarmproof capacity` asks for it

A single process has a coordinator and a participant, which exchange the same messages (`messages.py`).

This is `Load(rate="2 for 2s", users=2, start="1s")` with tasks of 1.2 s, on two workers:

    -0.5 s  both workers have reported; each is sent the origin, one seat, and every second arrival
     0.0 s  the origin: the run time, the faults and the measured period begin
     1.0 s  arrival 0: worker A adds a user, which starts the task after its `on_start`
     1.5 s  arrival 1: worker B does the same
     2.0 s  arrival 2: A's user is busy, and A has no other seat, so the arrival waits at the limit
     2.2 s  A's user starts it; the 0.2 s are added to the response time of its first request
     2.7 s  B's user starts arrival 3, which was due at 2.5 s
     3.0 s  the stage ends; the running tasks have `stop_timeout` to finish
     3.9 s  B reports that its user has ended, as A did at 3.4 s, and the master stops the test
"""
