"""Workers in the pods of a Kubernetes Job.

    supervisor (`job`, `worker`) == one `exec` for each pod, through the API server == `agent` -> Locust worker

The master stays on loopback. Files, variables, Locust's messages and logs all travel in that connection (a tunnel), so
the cluster stores none of them and no pod needs a route to this machine.

Locust's channel has no authentication, so it is not exposed. A master in the cluster would be far from the faults and
the run directory, `attach` would copy records into the pod's log, and a ConfigMap holds only 1 MiB and stays readable.
"""
