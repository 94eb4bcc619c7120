apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: weir
spec:
  selector:
    matchLabels: {app.kubernetes.io/name: weir}
    matchExpressions:
      - {key: app.kubernetes.io/component, operator: In, values: [controller, broker]}
  endpoints:
    - port: metrics
      interval: 15s
      relabelings: # the jobs are called as everywhere else: weir-broker, weir-controller
        - {sourceLabels: [job], regex: "(broker|controller)", targetLabel: job, replacement: "weir-$1"}
  targetLabels: [app.kubernetes.io/component]
---
# Workers and the console have no service for metrics.
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata:
  name: weir-workers
spec:
  selector:
    matchLabels: {app.kubernetes.io/name: weir}
    matchExpressions:
      - {key: app.kubernetes.io/component, operator: In, values: [delivery, analyst, archivist, console]}
  podMetricsEndpoints:
    - port: metrics
      interval: 15s
      relabelings:
        - {sourceLabels: [__meta_kubernetes_pod_label_app_kubernetes_io_component], targetLabel: job, replacement: "weir-$1"}
