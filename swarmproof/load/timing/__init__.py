"""When a request is due, when it went, and when its reply came.

arrivals.py       open load: when each request of a run is due, however slow the server is. The core: no clock
departures.py     a round of the event loop at full throttle: replies are read, tasks go on, requests leave together
due_sleep.py      sleeping to the moment, for think time
due_timer.py      A timer for an absolute monotonic time, as exact as the machine wakes a process
kernel_times.py   when a reply came, by the kernel's word
loop_watchers.py  watchers of gevent's event loop that not every loop has
open_load.py      open load in a running process: arrivals (`swarmproof.load.timing.arrivals`) on the clock
own_work.py       how long a task has computed, as opposed to how long its process was stopped
pace.py           when a request was *meant* to be sent: the time that response times are counted from
ramp_up.py        keeps the objects of new users out of full garbage collections
rate_shape.py     A Locust LoadTestShape whose stages are rates: open load
sharing.py        who issues which arrivals of an open load: agreed between the master and its workers
"""
