apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: broker
spec:
  template:
    spec:
      automountServiceAccountToken: false
      containers:
        - name: broker
          env:
            - {name: WEIR_ZONE_LOOKUP, $patch: delete}
            - {name: WEIR_ZONES, value: "a,b,c"}
            - {name: WEIR_DISK_RESERVE, value: 256MiB}
            - {name: WEIR_CONNECTIONS_MAX, value: "1024"} # what the memory is enough for
          resources:
            requests: {cpu: 100m, memory: 384Mi}
            limits: {memory: 384Mi}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources: {requests: {storage: 5Gi}}
