"""Network faults between containers, applied by a sidecar in the network namespace of each.

Rules in the host's firewall could outlive the run or affect other stacks.
"""
