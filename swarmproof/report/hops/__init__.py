"""Where requests wait: the calls between the load and the plan's processes, from the kernel's socket statistics.

    connections   what one TCP connection shows: its calls and replies, and whether one is unanswered
    unix          the same for Unix sockets, which show less
    counting      adds the connections up to one row a second
    record        hops.jsonl
    figures       means over periods, and the comparison that the map shows
    placing       lays out the boxes and arrows of the map
    waiting       follows the unanswered calls from the load to the last service at which they wait
    instances     finds the instances of a service at which calls wait far longer
    advice        the next step that follows from where calls wait

All of it is only shown. The judge does not import this package, so it changes no verdict.
"""
