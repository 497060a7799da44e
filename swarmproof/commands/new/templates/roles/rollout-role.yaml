# What `rolling-restart` needs in an existing namespace, besides reading it:
#   kubectl -n NAMESPACE apply -f rollout-role.yaml
#   kubectl -n NAMESPACE create rolebinding swarmproof-rollout --role swarmproof-rollout --user NAME
# Whoever may change a pod template or create a Job can read all Secrets of the namespace.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: swarmproof-rollout
rules:
  - apiGroups: [apps]
    resources: [deployments, statefulsets]
    verbs: [patch]
  - apiGroups: [apps]
    resources: [replicasets, controllerrevisions]
    verbs: [list, delete]
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    verbs: [create, patch, delete]
  # For a StatefulSet, whose controller does not replace a pod that never became ready.
  - apiGroups: [""]
    resources: [pods]
    verbs: [delete]
  # For `migrate`.
  - apiGroups: [batch]
    resources: [jobs]
    verbs: [create, list, delete]
