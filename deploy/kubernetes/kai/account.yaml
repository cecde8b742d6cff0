apiVersion: v1
kind: ServiceAccount
metadata: {name: webhook}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata: {name: oomfleet-read-kai-config}
rules:
  - {apiGroups: [kai.scheduler], resources: [configs], resourceNames: [kai-config], verbs: [get]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata: {name: oomfleet-read-kai-config}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: ClusterRole, name: oomfleet-read-kai-config}
subjects: [{kind: ServiceAccount, name: webhook}]
