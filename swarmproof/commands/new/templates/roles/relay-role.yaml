# What the relay needs besides target-role.yaml, if a Service does not answer from your machine.
# Whoever may create Jobs or use exec can read the namespace's Secrets.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: swarmproof-relay
rules:
  - { apiGroups: [batch], resources: [jobs], verbs: [create, delete] }
  - { apiGroups: [""], resources: [pods/exec], verbs: [create, get] }
  # Shows `swarmproof clean` that the run is still alive.
  - { apiGroups: [coordination.k8s.io], resources: [leases], verbs: [create, patch, delete] }
