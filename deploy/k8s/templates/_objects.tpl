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

{{- /* (root): `helm rollback` applies a stored manifest, so only the API server can keep it from stopping servers that hold data.
       An upgrade that scales in names the generation that it has seen (weir.scalesIn). A stored manifest names an older one. */}}
{{- define "weir.rollbackGuard" }}
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata:
  name: weir-rollback-{{ .Release.Namespace }}
spec:
  matchConstraints:
    namespaceSelector:
      matchLabels:
        kubernetes.io/metadata.name: {{ quote .Release.Namespace }}
    resourceRules:
      - {apiGroups: [apps], apiVersions: [v1], operations: [UPDATE], resources: [statefulsets], resourceNames: [broker, controller]}
  validations:
    - expression: >-
        object.spec.replicas >= oldObject.spec.replicas ||
        has(object.metadata.annotations) && 'weir/scales-in' in object.metadata.annotations &&
        object.metadata.annotations['weir/scales-in'] == oldObject.metadata.uid + '/' + string(oldObject.metadata.generation)
      message: >-
        this would stop servers that may hold data. To go back and keep them, run helm upgrade with the earlier image and values,
        and with the present number of replicas. To stop them, drain or remove them first, and then use helm upgrade or kubectl scale
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata:
  name: weir-rollback-{{ .Release.Namespace }}
spec:
  policyName: weir-rollback-{{ .Release.Namespace }}
  validationActions: [Deny]
{{- end }}
