# Like overlays/production: nodes in three zones, cert-manager with its CSI driver, and the Prometheus operator.
# Also set image.repository, clusterId, your storage class, and archive with its storeCredentials, so that the data survives
# the loss of the cluster. Create the cluster key once, and keep a copy:
#
#   kubectl -n weir create secret generic weir-cluster-key --from-literal=cluster-key="$(openssl rand -hex 32)"
certificates: {issuer: cert-manager}
multiZone: true
tools: false
monitoring: {monitors: true, rules: true}

controller:
  resources:
    requests: {cpu: 500m, memory: 1Gi}
    limits: {memory: 1Gi}
  storage: {size: 20Gi, className: weir-ssd}
  quotas: {topics-bytes: 192MiB, queues-bytes: 96MiB, tables-bytes: 64MiB}

broker:
  initialReplicas: 6
  resources:
    requests: {cpu: "2", memory: 4Gi}
    limits: {memory: 4Gi}
  storage: {size: 1Ti, className: weir-ssd}
  config: {disk-reserve: null, connections-max: null}

delivery: {resources: {requests: {cpu: 250m, memory: 1Gi}}}
analyst: {resources: {requests: {cpu: 250m, memory: 1Gi}}}
archivist: {resources: {requests: {cpu: 100m, memory: 256Mi}}}
console: {resources: {requests: {cpu: 50m, memory: 256Mi}}}
