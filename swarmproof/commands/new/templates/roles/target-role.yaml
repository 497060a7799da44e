# What a [[target]] of kind "kubernetes" needs in an existing namespace. Apply it there, and bind it to your user.
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: swarmproof-target
rules:
  # In a Role, this covers only its own namespace, whose label permits faults.
  - { apiGroups: [""], resources: [namespaces], verbs: [get] }
  - { apiGroups: [""], resources: [pods, events], verbs: [list, watch] }
  - { apiGroups: [""], resources: [pods/log], verbs: [get] }
  - { apiGroups: [""], resources: [services], verbs: [list] }
  - { apiGroups: [apps], resources: [deployments, statefulsets], verbs: [get, list, watch] }
  # Without this, what a Service leads to is estimated from the pods' labels.
  - { apiGroups: [discovery.k8s.io], resources: [endpointslices], verbs: [list, watch] }
  # Only for load through an Ingress.
  - { apiGroups: [networking.k8s.io], resources: [ingresses], verbs: [list] }
  # Only for CPU and memory in the report.
  - { apiGroups: [metrics.k8s.io], resources: [pods], verbs: [list] }
  # Only for the faults `term` and `evict`.
  - { apiGroups: [""], resources: [pods], verbs: [delete] }
  - { apiGroups: [""], resources: [pods/eviction], verbs: [create] }
