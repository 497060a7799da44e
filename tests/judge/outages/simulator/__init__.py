"""Users and a server in virtual time, with the product's recording, ending of the load and judge.

    scenario = Scenario(
        loads=(Load(rate="10", users=50, timeout_s=5, retries=1),),
        server=Server(takes_s=0.2, workers=4),
        faults=(Fault(12, 15, "pause"),),
        harms=(Harm(Effect.HOLD, 12, 15), Harm(Effect.SLOW, 15, delay_s=8)),
    )
    run = play(scenario)
    assert run.truth.health is Health.BROKEN
    assert run.result.verdict != "valid"
    assert violations(run) == []

A fault is only a record for the judge. What the server does is in `harms`, or follows from its queue.

world.py       the clock, and the records of a run
user.py        one user, recorded as a real one is
scenario.py    a run as plain data
server.py      answers requests, and logs them
scripts.py     what the users of a `Load` do
streams.py     how they read a streamed response
follower.py    a ledger that follows their writes
truth.py       what the server's log says; it does not import the product
play.py        runs a scenario, ends its load and judges it
blind_spots.py the harm that the manual does not promise to find
properties.py  what must hold between the truth and the result
generation.py  a scenario for each seed
families.py    the same for spikes, streams, backlogs and other special kinds of run
yardstick/     a small model in place of the rules, and the table of both verdicts
corpus.py      the scenarios in pinned/, which need some clause of the rules, or stand for a family
crowd.py       users with a handwritten script, for tests of single rules
sketch.py      handwritten requests, for the same
trace.py       requests at exact times, for a case on each side of one condition
__main__.py    plays many seeds: `python -m tests.judge.outages.simulator --help`
"""
