"""How a worker joins a master.

`swarmproof worker` asks for the master's offer and files (`download`, `offers`, `files`, `archive`). Each Locust worker
then introduces itself, and is admitted or refused (`introduction`, `admission`). All of this uses Locust's channel,
which the fleet key protects (`curve`, `channel`).
"""
