"""The kinds of observation about services. Their subject is the name of a process or container."""

from typing import Final

#: From the exit until it was up again.
RESTART: Final = "restarted service"
EXIT: Final = "exited service"
#: From the first to the last failed check.
UNHEALTHY: Final = "unhealthy service"
UNHEALTHY_AT_END: Final = "service unhealthy at the end"
#: The proxy, the namespaces, a simulated disk, or what finds a cluster's leader.
FAILED_HARNESS: Final = "failed harness part"
#: What carries the load into a cluster. Its subject is the target.
FAILED_RELAY: Final = "failed relay"
#: Somebody else changed the pod template of a workload.
CHANGED_WORKLOAD: Final = "changed workload"
#: Somebody else deleted or evicted a pod, or scaled its workload to 0.
REMOVED_POD: Final = "removed pod"
SCALED_WORKLOAD: Final = "scaled workload"
KUBERNETES_WARNING: Final = "Kubernetes warning"

# About a child process. The subject is its service.
CRASHED_CHILD: Final = "crashed child"
MISSING_CHILD: Final = "missing child"
UNREPLACED_CHILD: Final = "unreplaced child"
PAUSED_CHILD: Final = "paused child"
FROZEN_CHILD: Final = "frozen child"
OF_CHILDREN: Final = frozenset({CRASHED_CHILD, MISSING_CHILD, UNREPLACED_CHILD, PAUSED_CHILD, FROZEN_CHILD})

# The judge derives these.
UNRECOVERED: Final = "unrecovered service"
LATE_SERVICE: Final = "late service"
BROKEN_VERSION: Final = "broken version"
FAILED_HEAL: Final = "failed heal"
LEADER_CHANGE: Final = "leader change"


def in_one_line(message: str) -> str:
    """Keep only the last line of the quoted log, which has the error of a traceback."""
    first, *log = message.split("\n")
    return f"{first} {log[-1].strip()}" if log else first
