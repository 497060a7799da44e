"""The cost of an HTTP request to swarmproof, Locust, k6 and wrk, on the same traffic against nginx.

__main__.py     the command line, and the order of the runs
traffic.py      the rows: which requests, from how many users, at which pace
nginx.py        the server and its request counter; nginx.conf has the responses
tools.py        each tool's command line and summary
locustfile.py   the traffic for swarmproof and both Locust clients; k6.js and wrk.lua are its translations
measure.py      one run of one tool, observed from outside and checked against nginx
many_users.py   memory, ramp-up time and added latency with thousands of users
sampler.py      the profiler behind --profile
tables.py       medians and ratios as Markdown
"""
