"""A request that stays much slower than before the faults has not recovered.

norms       the baseline, the bound, a higher load and a fall, which a follower's backlog shares
comparison  the stretches of seconds in which most times exceed the bound
normal      what is normal for a request name: its baseline, the user's limits, and the level of the load
rule        which stretches are a fault's slowdowns, and whether they prove a missed deadline
unplanned   the same rule after an outage that no fault caused
steps       the same rule from the moment at which the times rose, if neither a fault nor an outage gives one
"""
