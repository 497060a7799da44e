"""The comparison for targets that run a user's own nodes: command clusters, compose files and Kubernetes.

node.py       the store as three nodes that log each other's heartbeats (standard library only)
pods.py       the nodes as Deployments, and their logs as kubectl reads them
live.py       the cases, their plans, and one real run
test_runs.py  verdict, losses and the effect of each fault against the nodes' logs
"""
