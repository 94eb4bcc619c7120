# A trial on any cluster, one node included: zones by the number of the broker instead of the node's, small volumes, and
# certificates made by a job.
#
#   kubectl apply -k deploy/k8s/overlays/small
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: weir
labels:
  - pairs: {app.kubernetes.io/name: weir, app.kubernetes.io/part-of: weir}
    includeTemplates: true
resources:
  - namespace.yaml
  - ../../base
  - certificates.yaml
  - tools.yaml
images:
  - {name: weir, newName: weir, newTag: 2.0.0}
patches:
  - path: broker.yaml
  - path: controller.yaml
  - target: {name: weir-zone} # no broker reads its node
    patch: |
      {$patch: delete, apiVersion: rbac.authorization.k8s.io/v1, kind: ClusterRole, metadata: {name: weir-zone}}
  - target: {kind: Deployment}
    patch: |
      - {op: replace, path: /spec/template/spec/containers/0/resources/requests, value: {cpu: 50m, memory: 128Mi}}
