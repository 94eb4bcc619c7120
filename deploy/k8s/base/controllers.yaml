apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: controller
  labels: {app.kubernetes.io/component: controller}
spec:
  serviceName: controller
  replicas: 3
  # Pods are controller-1, controller-2 ...: the number is the id.
  ordinals: {start: 1}
  # All at once when the cluster starts: none of them gets ready alone after a loss of power. Updates go one by one all the same.
  podManagementPolicy: Parallel
  minReadySeconds: 10
  persistentVolumeClaimRetentionPolicy: {whenDeleted: Retain, whenScaled: Retain}
  updateStrategy: {type: RollingUpdate}
  selector:
    matchLabels: {app.kubernetes.io/component: controller}
  template:
    metadata:
      labels: {app.kubernetes.io/component: controller}
    spec:
      serviceAccountName: controller
      automountServiceAccountToken: false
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
                  matchLabels: {app.kubernetes.io/name: weir, app.kubernetes.io/component: controller}
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {app.kubernetes.io/name: weir, app.kubernetes.io/component: controller}
      containers:
        - name: controller
          image: weir
          imagePullPolicy: IfNotPresent
          args: [controller]
          env:
            - name: POD_NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
            - name: NODE_NAME
              valueFrom: {fieldRef: {fieldPath: spec.nodeName}}
            - {name: WEIR_CONTROLLER_PATTERN, value: "controller-%d.controller.$(POD_NAMESPACE).svc:7301"}
            - {name: WEIR_CONTROLLER_COUNT, value: "3"}
            - {name: WEIR_LISTEN_PORT, value: "7301"}
            - {name: WEIR_METRICS_LISTEN, value: "0.0.0.0:9301"}
            - {name: WEIR_LOG_FORMAT, value: json}
            # What the memory is enough for: each of these bytes may take 2.5.
            - {name: WEIR_TOPICS_BYTES, value: 96MiB}
            - {name: WEIR_QUEUES_BYTES, value: 32MiB}
            - {name: WEIR_TABLES_BYTES, value: 32MiB}
          ports:
            - {name: weir, containerPort: 7301}
            - {name: metrics, containerPort: 9301}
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
            requests: {cpu: 250m, memory: 512Mi}
            limits: {memory: 512Mi}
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
          secret: {secretName: weir-controller, defaultMode: 0440}
  volumeClaimTemplates:
    - metadata: {name: data}
      spec:
        accessModes: [ReadWriteOnce]
        resources: {requests: {storage: 10Gi}}
