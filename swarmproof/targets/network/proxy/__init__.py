"""The link proxy: TCP links whose behaviour can change while they carry traffic.

It is a separate process, because sharing the supervisor's GIL would show up as latency of the system under test. It
does not use gevent, which would slow its start and add a switch to every packet.
"""
