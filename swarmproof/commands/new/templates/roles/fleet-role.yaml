# What `swarmproof run` needs to run workers in a namespace:
#   kubectl -n NAMESPACE apply -f fleet-role.yaml
#   kubectl -n NAMESPACE create rolebinding swarmproof-fleet --role swarmproof-fleet --user NAME
# Whoever may create Jobs or use exec can read the namespace's Secrets, so give the workers a namespace of their own.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: swarmproof-fleet
rules:
  - apiGroups: [batch]
    resources: [jobs]
    verbs: [create, delete]
  - apiGroups: [""]
    resources: [pods]
    verbs: [list, watch]
  # Files, variables, records and logs all travel in one exec for each pod.
  - apiGroups: [""]
    resources: [pods/exec]
    verbs: [create, get]
  # For the reason why a pod does not start.
  - apiGroups: [""]
    resources: [events]
    verbs: [list]
  # Shows `swarmproof clean` that the run is still alive.
  - apiGroups: [coordination.k8s.io]
    resources: [leases]
    verbs: [create, patch, delete]
