# Permissions of afloat-drain-kubernetes, for nodes that cannot use the kubelet's own credential:
#   kubectl apply -f rbac.yaml
# Then give each node a kubeconfig of the user afloat-drain, as /etc/afloat/kubeconfig.
# The rules apply to the whole cluster: root on one node can change any node and evict any pod.
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRole
metadata:
  name: afloat-drain
rules:
  - apiGroups: [""]
    resources: [nodes]
    verbs: [get, patch]
  - apiGroups: [""]
    resources: [pods]
    verbs: [list]
  - apiGroups: [""]
    resources: [pods/eviction]
    verbs: [create]
  # Optional. Without it, a pod whose DaemonSet was deleted keeps running instead of blocking the drain.
  - apiGroups: [apps]
    resources: [daemonsets]
    verbs: [get]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: ClusterRoleBinding
metadata:
  name: afloat-drain
roleRef:
  apiGroup: rbac.authorization.k8s.io
  kind: ClusterRole
  name: afloat-drain
subjects:
  - apiGroup: rbac.authorization.k8s.io
    kind: User
    name: afloat-drain
