"""What a Locust process is told: its job, arguments and settings, and its run directory.

The supervisor imports these modules too, so those that it uses must not import Locust.
"""
