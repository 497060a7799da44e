"""The main job, for `locust` without `-f`: all protocols under load, the Raft leader killed, and a verdict.

    locust --headless -u 20     until Ctrl-C, or as long as -t says
    locust                      the same in the web UI
    locust --master             the same with workers, each started as `locust --worker`

The servers, the kill and the limits are in main.toml, and the users in mixed.py. `[tool.locust]` in pyproject.toml
names this file; the underscore keeps it out of the scenarios of plans, and out of `locust -f locustfiles/`.
"""

from pathlib import Path

from swarmproof.load.process.preparation.main_job import hand_over_to_supervisor, users_in

FOLDER = Path(__file__).parent
USERS = users_in(FOLDER)
globals().update({user.__name__: user for user in USERS})  # Locust looks for the classes in this module

hand_over_to_supervisor(USERS, FOLDER)
