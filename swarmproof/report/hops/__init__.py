"""Where requests wait: the calls between the load and the plan's processes, from the kernel's socket statistics.

`supervisor.watch.hops` counts the calls, and `records.hops` stores them. This package reads that record:

    figures       means over periods, and the comparison that the map shows
    placing       lays out the boxes and arrows of the map
    waiting       follows the unanswered calls from the load to the last service at which they wait
    instances     finds the instances of a service at which calls wait far longer
    state         the CPU use of that service, and what a store's queries await
    advice        the next step that follows from where calls wait

All of it is only shown. The judge does not import this package, so it changes no verdict.
"""
