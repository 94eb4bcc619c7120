apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: controller
spec:
  replicas: 3
  template:
    spec:
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution: null
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {app.kubernetes.io/name: weir, app.kubernetes.io/component: controller}
      topologySpreadConstraints:
        - $patch: replace
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: DoNotSchedule
          labelSelector:
            matchLabels: {app.kubernetes.io/name: weir, app.kubernetes.io/component: controller}
      containers:
        - name: controller
          env:
            - {name: WEIR_TOPICS_BYTES, value: 192MiB}
            - {name: WEIR_QUEUES_BYTES, value: 96MiB}
            - {name: WEIR_TABLES_BYTES, value: 64MiB}
          resources:
            requests: {cpu: "500m", memory: 1Gi}
            limits: {memory: 1Gi}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        # Local or provisioned-IOPS SSDs, WaitForFirstConsumer, reclaimPolicy Retain.
        storageClassName: weir-ssd
        resources: {requests: {storage: 20Gi}}
