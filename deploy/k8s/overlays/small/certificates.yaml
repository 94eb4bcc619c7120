# An authority and certificates, into the secrets weir-authority, weir-controller, weir-broker, weir-client, weir-worker and
# weir-console. Safe to run again: kubectl -n weir delete job certificates, and apply; with a higher WEIR_BROKER_COUNT
# before brokers are added.
apiVersion: batch/v1
kind: Job
metadata:
  name: certificates
spec:
  backoffLimit: 6
  template:
    spec:
      restartPolicy: OnFailure
      serviceAccountName: certificates
      enableServiceLinks: false
      securityContext:
        runAsNonRoot: true
        runAsUser: 7311
        runAsGroup: 7311
        fsGroup: 7311
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: certificates
          image: weir
          imagePullPolicy: IfNotPresent
          args: [certificates, --kubernetes]
          env:
            - {name: WEIR_CONTROLLER_COUNT, value: "3"}
            - {name: WEIR_BROKER_COUNT, value: "6"}
            - name: NS
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
            - name: WEIR_CERT_HOSTS
              value: "weir-api.$(NS).svc,weir-api.$(NS).svc.cluster.local,weir-api.$(NS),weir-api,\
                kinesis.$(NS).svc,kinesis.$(NS).svc.cluster.local,kinesis.$(NS),kinesis,*.broker.$(NS).svc,localhost,127.0.0.1"
          resources:
            requests: {cpu: 50m, memory: 32Mi}
            limits: {memory: 64Mi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: tmp, mountPath: /tmp}
      volumes:
        - name: tmp
          emptyDir: {medium: Memory, sizeLimit: 8Mi}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: certificates
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata:
  name: certificates
rules:
  - apiGroups: [""]
    resources: [secrets]
    verbs: [create]
  - apiGroups: [""]
    resources: [secrets]
    resourceNames: [weir-authority, weir-controller, weir-broker, weir-client, weir-worker, weir-console]
    verbs: [get, patch]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata:
  name: certificates
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: certificates}
subjects:
  - {kind: ServiceAccount, name: certificates, namespace: weir}
