apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: broker
  labels: {app.kubernetes.io/component: broker}
spec:
  serviceName: broker
  replicas: 3
  # Pods are broker-1, broker-2 ...: the number is the id.
  ordinals: {start: 1}
  # All at once when the cluster starts: none of them gets ready alone after a loss of power. Updates go one by one all the same.
  podManagementPolicy: Parallel
  minReadySeconds: 10
  persistentVolumeClaimRetentionPolicy: {whenDeleted: Retain, whenScaled: Retain}
  updateStrategy: {type: RollingUpdate}
  selector:
    matchLabels: {app.kubernetes.io/component: broker}
  template:
    metadata:
      labels: {app.kubernetes.io/component: broker}
    spec:
      serviceAccountName: broker
      automountServiceAccountToken: true
      enableServiceLinks: false
      terminationGracePeriodSeconds: 90
      securityContext:
        runAsNonRoot: true
        runAsUser: 7311
        runAsGroup: 7311
        fsGroup: 7311
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: {type: RuntimeDefault}
      affinity:
        podAntiAffinity:
          preferredDuringSchedulingIgnoredDuringExecution:
            - weight: 100
              podAffinityTerm:
                topologyKey: kubernetes.io/hostname
                labelSelector:
                  matchLabels: {app.kubernetes.io/name: weir, app.kubernetes.io/component: broker}
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {app.kubernetes.io/name: weir, app.kubernetes.io/component: broker}
      containers:
        - name: broker
          image: weir
          imagePullPolicy: IfNotPresent
          args: [broker]
          env:
            - name: POD_NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
            - name: NODE_NAME
              valueFrom: {fieldRef: {fieldPath: spec.nodeName}}
            - {name: WEIR_CONTROLLER_PATTERN, value: "controller-%d.controller.$(POD_NAMESPACE).svc:7301"}
            - {name: WEIR_CONTROLLER_COUNT, value: "3"}
            - {name: WEIR_LOOPS, value: auto}
            - {name: WEIR_LISTEN_PORT, value: "7311"}
            - {name: WEIR_METRICS_LISTEN, value: "0.0.0.0:9311"}
            - {name: WEIR_LOG_FORMAT, value: json}
            - name: POD_CPU_REQUEST # without it, the node's cores would count
              valueFrom: {resourceFieldRef: {resource: requests.cpu}}
            # Clients get this name; it must be good in all namespaces.
            - {name: WEIR_ADVERTISED_PATTERN, value: "%h.broker.$(POD_NAMESPACE).svc"}
            - {name: WEIR_KINESIS_LISTEN_PORT, value: "7443"}
            # The zone of the node is the failure domain of the replicas.
            - {name: WEIR_ZONE_LOOKUP, value: kubernetes}
          ports:
            - {name: weir, containerPort: 7311}
            - {name: kinesis, containerPort: 7443}
            - {name: metrics, containerPort: 9311}
          startupProbe:
            exec: {command: [/usr/lib/weir/healthcheck, --live]}
            periodSeconds: 2
            timeoutSeconds: 10
            failureThreshold: 150
          livenessProbe:
            exec: {command: [/usr/lib/weir/healthcheck, --live]}
            periodSeconds: 10
            timeoutSeconds: 10
            failureThreshold: 6
          # Ready means: safe to go on to the next one.
          readinessProbe:
            exec: {command: [/usr/lib/weir/healthcheck, --ready]}
            periodSeconds: 5
            timeoutSeconds: 15
            failureThreshold: 1
          lifecycle:
            preStop:
              exec: {command: [/usr/lib/weir/prestop]}
          resources:
            requests: {cpu: 500m, memory: 1Gi}
            limits: {memory: 1Gi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: data, mountPath: /var/lib/weir}
            - {name: run, mountPath: /run/weir}
            - {name: tmp, mountPath: /tmp}
            - {name: certificates, mountPath: /etc/weir/certs, readOnly: true}
      volumes:
        - name: run
          emptyDir: {medium: Memory, sizeLimit: 1Mi}
        - name: tmp
          emptyDir: {sizeLimit: 16Mi}
        - name: certificates
          secret: {secretName: weir-broker, defaultMode: 0440}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources: {requests: {storage: 100Gi}}
