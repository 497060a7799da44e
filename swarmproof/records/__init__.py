"""The files that a run leaves behind, through which the load, the supervisor and the judge share facts.

Each format belongs here with its writer and its reader. What it means for the verdict belongs in `judge`, and the live
state of users and greenlets in `load.tracking`. Begin with `run_directory`. The packages import downward:

    breakdown, integrity        figures by class and stage; whether the records are complete
    derived, examples, merging  facts from several records; failed and slow requests; the sums of a fleet
    measurements                response times, metrics and counts
    run, service                run.json, faults and observations; how the users were served
    histories, loads            the operations that checkers judge; the load that was asked for
    storage                     appends, locks and format versions
"""
