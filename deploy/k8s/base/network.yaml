# Who may connect. Native clients: pods with the label weir-client=true, in any namespace. TLS and certificates decide
# the rest; this only keeps strangers off the ports.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: controller
spec:
  podSelector:
    matchLabels: {app.kubernetes.io/name: weir, app.kubernetes.io/component: controller}
  policyTypes: [Ingress]
  ingress:
    - ports: [{protocol: TCP, port: weir}]
      from:
        - podSelector:
            matchLabels: {app.kubernetes.io/name: weir}
            matchExpressions:
              - {key: app.kubernetes.io/component, operator: In, values: [controller, broker]}
        - namespaceSelector: {}
          podSelector:
            matchLabels: {weir-client: "true"}
    - ports: [{protocol: TCP, port: metrics}]
      from: [{namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: monitoring}}}]
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: broker
spec:
  podSelector:
    matchLabels: {app.kubernetes.io/name: weir, app.kubernetes.io/component: broker}
  policyTypes: [Ingress]
  ingress:
    - ports: [{protocol: TCP, port: weir}]
      from:
        - podSelector:
            matchLabels: {app.kubernetes.io/name: weir}
            matchExpressions:
              - {key: app.kubernetes.io/component, operator: In, values: [controller, broker]}
        - namespaceSelector: {}
          podSelector:
            matchLabels: {weir-client: "true"}
    - ports: [{protocol: TCP, port: kinesis}]
      from: [{namespaceSelector: {}}]
    - ports: [{protocol: TCP, port: metrics}]
      from: [{namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: monitoring}}}]
---
# Metrics have no authentication, and name streams, deliveries and applications.
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: workers
spec:
  podSelector:
    matchLabels: {app.kubernetes.io/name: weir}
    matchExpressions:
      - {key: app.kubernetes.io/component, operator: In, values: [delivery, analyst, archivist]}
  policyTypes: [Ingress]
  ingress:
    - ports: [{protocol: TCP, port: metrics}]
      from: [{namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: monitoring}}}]
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata:
  name: console
spec:
  podSelector:
    matchLabels: {app.kubernetes.io/name: weir, app.kubernetes.io/component: console}
  policyTypes: [Ingress]
  ingress:
    - ports: [{protocol: TCP, port: http}]
    - ports: [{protocol: TCP, port: metrics}]
      from: [{namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: monitoring}}}]
