"""Tests of a running server that pass on every system. They need only the installed package, pytest and pytest-timeout:

    python -m pytest -c tests/platforms/standalone.ini tests/platforms

`.ci/windows` runs that under Wine. They assert counts and not times, because Wine can stall a process for seconds.
"""
