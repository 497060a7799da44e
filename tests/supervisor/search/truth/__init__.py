"""The figures of `explore` and `capacity`, compared with the logs of the services in the same run.

service.py  the services (standard library only), and what they log
runs.py     plans for them, and their logs
"""
