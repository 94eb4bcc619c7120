# Workers of the archive (docs/operating/archive.md); idle without one. They share the shards among them: any number will do.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: archivist
  labels: {app.kubernetes.io/component: archivist}
spec:
  replicas: 2
  selector:
    matchLabels: {app.kubernetes.io/component: archivist}
  template:
    metadata:
      # weir-client lets them through to brokers and controllers.
      labels: {app.kubernetes.io/component: archivist, weir-client: "true"}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      terminationGracePeriodSeconds: 60
      securityContext:
        runAsNonRoot: true
        runAsUser: 7311
        runAsGroup: 7311
        fsGroup: 7311
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: archivist
          image: weir
          imagePullPolicy: IfNotPresent
          args: [archivist]
          env:
            - name: POD_NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
            - name: WEIR_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - {name: WEIR_CONTROLLER_PATTERN, value: "controller-%d.controller.$(POD_NAMESPACE).svc:7301"}
            - {name: WEIR_CONTROLLER_COUNT, value: "3"}
            - {name: WEIR_METRICS_LISTEN, value: "0.0.0.0:9351"}
            - {name: WEIR_LOG_FORMAT, value: json}
          ports:
            - {name: metrics, containerPort: 9351}
          livenessProbe:
            exec: {command: [/usr/lib/weir/healthcheck, --live]}
            periodSeconds: 10
            timeoutSeconds: 10
            failureThreshold: 6
          resources:
            requests: {cpu: 100m, memory: 256Mi}
            limits: {memory: 1Gi}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: {drop: [ALL]}
          volumeMounts:
            - {name: run, mountPath: /run/weir}
            - {name: tmp, mountPath: /tmp}
            - {name: certificates, mountPath: /etc/weir/certs, readOnly: true}
      volumes:
        - name: run
          emptyDir: {medium: Memory, sizeLimit: 1Mi}
        - name: tmp # a restore keeps packs there
          emptyDir: {sizeLimit: 20Gi}
        - name: certificates
          secret: {secretName: weir-worker, defaultMode: 0440}
