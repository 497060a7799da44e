"""The extension that runs inside Locust's processes. Importing `attachment` or `always_record` attaches it.

`processes` connects the rest of `swarmproof.load` to Locust's events. The other subpackages follow the phases
of a run: `preparation`, `measuring`, `output` and `verdicts`.
"""
