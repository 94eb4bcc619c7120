{{- /* Objects that only the chart has. Each template prints YAML documents that begin with "---". */}}

{{- /* (root): the workers' credentials-file, and the account whose tokens they present. weir.credentials mounts them. */}}
{{- define "weir.storeObjects" }}
{{- with .Values.storeCredentials }}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: weir-worker
automountServiceAccountToken: false
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: weir-store-credentials
data:
  targets: |
    {{- range $name, $store := . }}
    [{{ $name }}]
    endpoint_url = {{ .endpoint }}
    {{- if .secretName }}
    credentials_file = /etc/weir/stores/{{ $name }}.credentials
    {{- else }}
    role_arn = {{ .roleArn }}
    web_identity_token_file = /etc/weir/stores/{{ $name }}.token
    sts_endpoint_url = {{ .stsEndpoint }}
    {{- end }}
    {{- end }}
{{- end }}
{{- end }}

{{- /* (root, name): the beginning of a Job with the administrator's certificate, up to its further volumes. */}}
{{- define "weir.adminJob" }}
{{- $values := (first .).Values }}
---
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ last . }}
spec:
  backoffLimit: 20 # on an upgrade it waits for the last server
  template:
    metadata:
      labels: {weir-client: "true"}
    spec:
      restartPolicy: OnFailure
      automountServiceAccountToken: false
      enableServiceLinks: false
      nodeSelector: {{ $values.archivist.nodeSelector | default dict | toJson }}
      tolerations: {{ $values.archivist.tolerations | default list | toJson }}
      securityContext: {runAsNonRoot: true, runAsUser: 7311, runAsGroup: 7311, fsGroup: 7311, seccompProfile: {type: RuntimeDefault}}
      volumes:
        - name: certificates
          secret: {secretName: {{ eq $values.certificates.issuer "job" | ternary "weir-client" "weir-admin" }}, defaultMode: 0440}
{{- end }}

{{- /* (root): sets the archive up or follows it, with the administrator's certificate. The workers bring the store's credentials. */}}
{{- define "weir.archiveJob" }}
{{- with .Values.archive }}
{{- $store := get ($.Values.storeCredentials | default dict) .target | required "archive.target must be a name in storeCredentials" }}
{{- if not $.Values.archivist.replicas }}{{ fail "archive needs archivist.replicas" }}{{ end }}
{{- $hasCa := and .recoveryKey (eq $.Values.certificates.issuer "job") }}
{{- include "weir.adminJob" (list $ "archive") }}
        {{- if $hasCa }}
        - name: authority
          secret: {secretName: weir-authority, defaultMode: 0440, optional: true, items: [{key: ca.crt, path: ca.crt}, {key: ca.key, path: ca.key}]}
        {{- end }}
      containers:
        - name: archive
          args: [archive]
          env:
            - {name: WEIR_BOOTSTRAP, value: "weir-bootstrap:7301"}
            - {name: WEIR_ARCHIVE_S3, value: {{ quote $store.endpoint }}}
            - {name: WEIR_ARCHIVE_WORKER_CREDENTIALS, value: "true"}
            {{- range $key, $value := . }}
            - {name: WEIR_ARCHIVE_{{ snakecase $key | upper }}, value: {{ toString $value | quote }}}
            {{- end }}
          volumeMounts:
            - {name: certificates, mountPath: /etc/weir/certs, readOnly: true}
            {{- if $hasCa }}
            - {name: authority, mountPath: /etc/weir/authority, readOnly: true}
            {{- end }}
          resources:
            requests: {cpu: 10m, memory: 32Mi}
            limits: {memory: 64Mi}
          securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
{{- end }}
{{- end }}

{{- /* (root): applies a set-up file. */}}
{{- define "weir.setupJob" }}
{{- with (.Values.setup).file }}
{{- $setup := $.Values.setup }}
{{- $files := merge (dict "weir.yaml" .) ($setup.files | default dict) }}
{{- $data := dict }}
{{- $items := list }}
{{- range $path, $text := $files }}{{/* a ConfigMap's key cannot be a path such as sql/minutes.sql */}}
  {{- $key := printf "%d-%s" (len $items) (regexReplaceAll "[^-_a-zA-Z0-9]" $path "-") }}
  {{- $_ := set $data $key $text }}
  {{- $items = append $items (dict "key" $key "path" $path) }}
{{- end }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: weir-setup
data: {{ toJson $data }}
{{- include "weir.adminJob" (list $ "setup") }}
        - name: setup
          configMap: {name: weir-setup, items: {{ toJson $items }}}
      containers:
        - name: setup
          args: {{ concat (list "apply") ($setup.options | default list) | toJson }}
          {{- with $setup.secretName }}
          envFrom: [{secretRef: {name: {{ quote . }}}}]
          {{- end }}
          env:
            - {name: WEIR_BOOTSTRAP, value: "weir-bootstrap:7301"}
            - {name: WEIR_ARCHIVE_STANDBY, value: {{ ($.Values.archive).standby | default "" | quote }}}
            - {name: SETUP_CHECKSUM, value: {{ toJson $files | sha256sum | quote }}} # so that other files give another Job
          volumeMounts:
            - {name: certificates, mountPath: /etc/weir/certs, readOnly: true}
            - {name: setup, mountPath: /etc/weir/setup, readOnly: true}
          resources:
            requests: {cpu: 10m, memory: 64Mi}
            limits: {memory: 512Mi}
          securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
{{- end }}
{{- end }}

{{- /* (values of an Ingress, Service, its port) */}}
{{- define "weir.ingress" }}
{{- $values := first . | default dict }}
{{- if $values.enabled }}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  name: {{ index . 1 }}
  annotations: {{ $values.annotations | default dict | toJson }}
spec:
  {{- with $values.className }}
  ingressClassName: {{ quote . }}
  {{- end }}
  tls:
    - hosts: [{{ required "an Ingress needs its host" $values.host | quote }}]
      {{- with $values.tlsSecretName }}
      secretName: {{ quote . }}
      {{- end }}
  rules:
    - host: {{ quote $values.host }}
      http:
        paths:
          - {path: /, pathType: Prefix, backend: {service: {name: {{ index . 1 }}, port: {name: {{ last . }}}}}}
{{- end }}
{{- end }}

{{- /* (root): the alert rules, limited to this namespace, because one Prometheus may watch several clusters. */}}
{{- define "weir.alerts" }}
{{- if .Values.monitoring.rules }}
  {{- $alerts := .Files.Get "alerts.yaml" | fromYaml }}
  {{- range $alerts.groups }}
    {{- range .rules }}
      {{- $scoped := regexReplaceAll `\b((weir|kinesis)_\w+|up)\b` .expr (printf "${1}{namespace=%q}" $.Release.Namespace) }}
      {{- /* Other charts have jobs called broker and controller. */}}
      {{- $_ := set . "expr" ($scoped | replace "}{" "," | replace "|broker|controller" "") }}
      {{- $_ := set .labels "namespace" $.Release.Namespace }}
    {{- end }}
  {{- end }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: weir
spec: {{ toJson $alerts }}
{{- end }}
{{- end }}

{{- /* (root): keeps a rollback to this revision from stopping servers that were added since. Only a rollback creates these. */}}
{{- define "weir.rollbackCheck" }}
{{- $hook := dict "helm.sh/hook" "pre-rollback" "helm.sh/hook-delete-policy" "before-hook-creation,hook-succeeded" }}
{{- $hasJob := eq .Values.certificates.issuer "job" }}
{{- $metadata := dict "name" "check-rollback" "annotations" $hook | toJson }}
---
apiVersion: v1
kind: ServiceAccount
metadata: {{ $metadata }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {{ $metadata }}
rules:
  - {apiGroups: [apps], resources: [statefulsets], resourceNames: [broker, controller], verbs: [get]}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {{ $metadata }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: Role, name: check-rollback}
subjects:
  - {kind: ServiceAccount, name: check-rollback}
---
apiVersion: v1
kind: Pod
metadata:
  name: check-rollback
  labels: {weir-client: "true"}
  annotations: {{ merge (dict "helm.sh/hook-weight" "1" "helm.sh/hook-output-log-policy" "hook-failed") $hook | toJson }}
spec:
  restartPolicy: Never
  serviceAccountName: check-rollback
  enableServiceLinks: false
  nodeSelector: {{ .Values.controller.nodeSelector | default dict | toJson }}
  tolerations: {{ .Values.controller.tolerations | default list | toJson }}
  securityContext: {runAsNonRoot: true, runAsUser: 7311, runAsGroup: 7311, fsGroup: 7311, seccompProfile: {type: RuntimeDefault}}
  volumes:
    - name: certificates
      secret: {secretName: {{ ternary "weir-client" "weir-admin" $hasJob }}, defaultMode: 0440, optional: true}
  containers:
    - name: check
      command: [bash, -c, {{ .Files.Get "check-rollback" | toJson }}, check-rollback]
      args:
        - {{ quote .Release.Namespace }}
        - {{ quote .Release.Name }}
        - broker={{ .Values.broker.replicas }}
        - controller={{ .Values.controller.replicas }}
      env:
        - {name: WEIR_BOOTSTRAP, value: "weir-bootstrap:7301"}
        - {name: WEIR_CA, value: /etc/weir/certs/ca.crt}
        - {name: WEIR_CERT, value: /etc/weir/certs/{{ ternary "admin" "tls" $hasJob }}.crt}
        - {name: WEIR_KEY, value: /etc/weir/certs/{{ ternary "admin" "tls" $hasJob }}.key}
      volumeMounts:
        - {name: certificates, mountPath: /etc/weir/certs, readOnly: true}
      resources:
        requests: {cpu: 10m, memory: 32Mi}
        limits: {memory: 64Mi}
      securityContext: {allowPrivilegeEscalation: false, readOnlyRootFilesystem: true, capabilities: {drop: [ALL]}}
{{- end }}
