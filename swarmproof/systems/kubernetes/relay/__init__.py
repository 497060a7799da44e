"""Reaches Services that do not answer from this machine, through the API server and a pod that the run owns.

The pod connects to the Service once for each client connection, so the cluster balances as usual. A port-forward would
stick to one pod, and a node port may be public. The pod listens on no network address.
"""
