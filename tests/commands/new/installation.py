"""A program that describes a worker's installation."""

DESCRIBE = (
    "import json, swarmproof.supervisor.launcher.pods.agent as a; print(json.dumps([a.__file__, a.installation()]))"
)
