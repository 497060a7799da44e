"""The link proxy: TCP links whose behaviour can be changed in milliseconds while bytes flow through them.

It is a process of its own and not a thread of the supervisor, which runs the judge and polls nodes: sharing the
interpreter lock with those would show up as latency of the system under test. It runs on a plain `selectors` loop and
not on gevent: a proxy has nothing to block on, so greenlets would only add a switch to each packet, and without gevent
it starts in a tenth of a second.
"""
