"""The extension that runs inside Locust's processes. Importing `swarmproof.fleet.extension` attaches it.

The subpackages follow the phases of a run: `_startup`, `_load` and `_recording`, `_final_reads`, `_conclusion`.
`_processes` connects them to Locust's events, `_distributed` connects a master with its workers, and `_monitoring` and
`web` show a run in progress.
"""
