"""The main job, for `locust` without `-f`: all protocols under load, the Raft leader killed, and a verdict.

    locust --headless -u 20     until Ctrl-C, or as long as -t says
    locust                      the same in the web UI
    locust --master             the same with workers, each started as `locust --worker`

The users are those of locustfiles/mixed.py. `[tool.locust]` in pyproject.toml names this file; the underscore keeps it
out of the scenarios of plans, and out of `locust -f locustfiles/`.
"""

from swarmproof.load.fleet.startup.main_job import hand_over_to_supervisor
from swarmproof.locustfiles.mixed import MixedEnvelope, MixedF00D, MixedRaftKv, MixedWebSocketEcho, MixedWebSocketRpc

USERS = (MixedEnvelope, MixedF00D, MixedWebSocketEcho, MixedWebSocketRpc, MixedRaftKv)

hand_over_to_supervisor(USERS)
