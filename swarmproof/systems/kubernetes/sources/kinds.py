"""The kinds of objects that the copy of an application can have."""

from typing import Final

#: The kinds that act only within their namespace, with their resources, in the order in which they are created.
#: The operator of a custom resource could do anything.
KINDS: Final = {
    "ResourceQuota": "v1/resourcequotas",
    "LimitRange": "v1/limitranges",
    "NetworkPolicy": "networking.k8s.io/v1/networkpolicies",
    "ServiceAccount": "v1/serviceaccounts",
    "Role": "rbac.authorization.k8s.io/v1/roles",
    "RoleBinding": "rbac.authorization.k8s.io/v1/rolebindings",
    "Secret": "v1/secrets",
    "ConfigMap": "v1/configmaps",
    "PersistentVolumeClaim": "v1/persistentvolumeclaims",
    "Service": "v1/services",
    "PodDisruptionBudget": "policy/v1/poddisruptionbudgets",
    "Pod": "v1/pods",
    "ReplicaSet": "apps/v1/replicasets",
    "ReplicationController": "v1/replicationcontrollers",
    "Job": "batch/v1/jobs",
    "CronJob": "batch/v1/cronjobs",
    "StatefulSet": "apps/v1/statefulsets",
    "Deployment": "apps/v1/deployments",
    "HorizontalPodAutoscaler": "autoscaling/v2/horizontalpodautoscalers",
    "Ingress": "networking.k8s.io/v1/ingresses",
}
