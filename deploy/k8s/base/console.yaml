# The web console (docs/using/console.md). It listens on its pod's loopback, for http://127.0.0.1:7380 after
#
#   kubectl -n weir port-forward deployment/console 7380
#
# Behind an Ingress with TLS, set WEIR_LISTEN=0.0.0.0:7380, WEIR_PUBLIC_URL and WEIR_TRUSTED_PROXIES, and use the Service below.
apiVersion: apps/v1
kind: Deployment
metadata:
  name: console
  labels: {app.kubernetes.io/component: console}
spec:
  replicas: 1 # sessions are in its memory
  selector:
    matchLabels: {app.kubernetes.io/component: console}
  template:
    metadata:
      # weir-client lets it through to brokers and controllers.
      labels: {app.kubernetes.io/component: console, weir-client: "true"}
    spec:
      automountServiceAccountToken: false
      enableServiceLinks: false
      terminationGracePeriodSeconds: 30
      securityContext:
        runAsNonRoot: true
        runAsUser: 7311
        runAsGroup: 7311
        fsGroup: 7311
        seccompProfile: {type: RuntimeDefault}
      containers:
        - name: console
          image: weir
          imagePullPolicy: IfNotPresent
          args: [console]
          env:
            - name: POD_NAMESPACE
              valueFrom: {fieldRef: {fieldPath: metadata.namespace}}
            - {name: WEIR_CONTROLLER_PATTERN, value: "controller-%d.controller.$(POD_NAMESPACE).svc:7301"}
            - {name: WEIR_CONTROLLER_COUNT, value: "3"}
            - {name: WEIR_API_ENDPOINT, value: "https://weir-api.$(POD_NAMESPACE).svc"}
            - {name: WEIR_METRICS_LISTEN, value: "0.0.0.0:9341"}
            - {name: WEIR_LOG_FORMAT, value: json}
          ports:
            - {name: http, containerPort: 7380}
            - {name: metrics, containerPort: 9341}
          livenessProbe:
            exec: {command: [/usr/lib/weir/healthcheck, --live]}
            periodSeconds: 10
            timeoutSeconds: 10
            failureThreshold: 6
          resources:
            requests: {cpu: 50m, memory: 256Mi}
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
        - name: tmp
          emptyDir: {sizeLimit: 16Mi}
        - name: certificates
          secret: {secretName: weir-console, defaultMode: 0440}
---
apiVersion: v1
kind: Service
metadata:
  name: weir-console
spec:
  selector: {app.kubernetes.io/name: weir, app.kubernetes.io/component: console}
  ports:
    - {name: http, port: 7380, targetPort: http}
