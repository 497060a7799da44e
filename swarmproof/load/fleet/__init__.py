"""The extension that runs inside Locust's processes. Importing `swarmproof.load.fleet.extension` attaches it.

The subpackages follow the phases of a run: `startup`; `load_control`, `observing` and `measuring`; `final_reading`;
`conclusion`. `processes` connects them to Locust's events, `joining` and `distributed` connect a master with its
workers, and `monitoring` and `web` show a run in progress.
"""
