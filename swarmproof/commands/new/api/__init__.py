"""`swarmproof new api`: a locustfile and a plan from an OpenAPI description.

    parsing -> description -> candidates -> (consent) -> discovery -> script

The description only suggests resources; the live application must prove each one. `refusals` says what is never
tried, and `session` lets no request change an object that is not ours. `command` runs the stages.
"""
