# A Weir cluster: three controllers, three brokers. Apply an overlay, or one of your own, rather than this: certificates come
# from there.
apiVersion: kustomize.config.k8s.io/v1beta1
kind: Kustomization
namespace: weir
labels:
  - pairs: {app.kubernetes.io/name: weir, app.kubernetes.io/part-of: weir}
    includeTemplates: true
resources:
  - accounts.yaml
  - controllers.yaml
  - brokers.yaml
  - delivery.yaml
  - analyst.yaml
  - archivist.yaml
  - console.yaml
  - services.yaml
  - disruption.yaml
  - network.yaml
