apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: broker
spec:
  replicas: 6
  template:
    spec:
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution: null
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {app.kubernetes.io/name: weir, app.kubernetes.io/component: broker}
      topologySpreadConstraints:
        - $patch: replace
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: DoNotSchedule
          labelSelector:
            matchLabels: {app.kubernetes.io/name: weir, app.kubernetes.io/component: broker}
      containers:
        - name: broker
          resources:
            requests: {cpu: "2", memory: 4Gi}
            limits: {memory: 4Gi}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        # Local or provisioned-IOPS SSDs, WaitForFirstConsumer, reclaimPolicy Retain.
        storageClassName: weir-ssd
        resources: {requests: {storage: 1Ti}}
