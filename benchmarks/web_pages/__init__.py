"""How long each page of the web UI blocks the users: `python -m benchmarks.web_pages`.

It finds every GET route, and requests each and the Edit form's POST during a light load: first in a new test, and then
with the generated records of a long one. A block is the CPU time of one iteration of the event loop.

The longest block of a route may be twice the median one of stock Locust's start page in the same state. Locust's own
reports may take what they take in stock Locust, plus that budget as a margin. Exit code 1 if a route takes longer.
"""
