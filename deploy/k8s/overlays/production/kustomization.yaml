# A pattern for a real cluster: nodes in three zones, one controller and at most one broker on a node, certificates by
# cert-manager and its CSI driver, metrics for the Prometheus operator. Copy it, and change
#
#   - the image, in a registry of yours
#   - the cluster's UUID, in certificates.yaml, issuer.yaml, delivery.yaml, analyst.yaml, archivist.yaml and console.yaml
#     (uuidgen), only before the first start
#   - the storage class, the sizes, and the number of brokers, in broker.yaml and controller.yaml
#
# and make the cluster key, once, with a copy in a safe place:
#
#   kubectl -n weir create secret generic weir-cluster-key --from-literal=cluster-key="$(openssl rand -hex 32)"
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: weir
labels:
  - pairs: {app.kubernetes.io/name: weir, app.kubernetes.io/part-of: weir}
    includeTemplates: true
resources:
  - namespace.yaml
  - ../../base
  - issuer.yaml
  - monitor.yaml
images:
  - {name: weir, newName: registry.example/weir, newTag: 2.0.0}
patches:
  - path: broker.yaml
  - path: controller.yaml
  - path: certificates.yaml
  - path: delivery.yaml
  - path: analyst.yaml
  - path: archivist.yaml
  - path: console.yaml
