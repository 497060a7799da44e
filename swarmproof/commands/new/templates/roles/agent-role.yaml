# What `kill`, `pause` and the network faults need in a namespace, besides reading it:
#   kubectl -n NAMESPACE apply -f agent-role.yaml
#   kubectl -n NAMESPACE create rolebinding swarmproof-agent --role swarmproof-agent --user NAME
# Whoever may add ephemeral containers can read everything that the namespace's pods can, including their Secrets.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: swarmproof-agent
rules:
  - apiGroups: [""]
    resources: [pods]
    verbs: [get]
  - apiGroups: [""]
    resources: [pods/ephemeralcontainers]
    verbs: [patch]
  - apiGroups: [""]
    resources: [pods/attach]
    verbs: [create, get]
