# Scrapes a cluster of deploy/compose.yaml. Elsewhere: the same jobs with your own targets, or the ServiceMonitors of deploy/k8s.
global:
  scrape_interval: 10s
  evaluation_interval: 10s

rule_files: [/etc/prometheus/rules/*.yaml]

scrape_configs:
  - job_name: weir-controller
    static_configs:
      - targets: ["controller-1:9301", "controller-2:9301", "controller-3:9301"]
    relabel_configs: &names
      - source_labels: [__address__]
        regex: "([^:]+):.*"
        target_label: instance
  - job_name: weir-broker
    static_configs:
      - {targets: ["broker-1:9311"], labels: {zone: a}}
      - {targets: ["broker-2:9311"], labels: {zone: b}}
      - {targets: ["broker-3:9311"], labels: {zone: c}}
    relabel_configs: *names
  - job_name: weir-delivery
    static_configs:
      - targets: ["delivery:9321"]
    relabel_configs: *names
  - job_name: weir-analyst
    static_configs:
      - targets: ["analyst:9331"]
    relabel_configs: *names
  - job_name: weir-archivist
    static_configs:
      - targets: ["archivist:9351"]
    relabel_configs: *names
  - job_name: weir-console
    static_configs:
      - targets: ["console:9341"]
    relabel_configs: *names
