"""Workers in the pods of a Kubernetes Job.

    supervisor (`job`, `worker`) == one `exec` for each pod, through the API server == `agent` -> Locust worker

The master stays on loopback. Files, variables, Locust's messages and logs all travel in that connection (`tunnel`), so
the cluster stores none of them and no pod needs a route to this machine.
"""
