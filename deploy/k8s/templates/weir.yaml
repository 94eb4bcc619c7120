{{- /* Selects the manifests, and prints each object after the templates of _helpers.tpl have changed it in place. */}}
{{- $files := list }}
{{- range (.Files.Get "base/kustomization.yaml" | fromYaml).resources }}
  {{- if or (ne . "network.yaml") $.Values.networkPolicy }}
    {{- $files = append $files (print "base/" .) }}
  {{- end }}
{{- end }}
{{- if eq .Values.certificates.issuer "job" }}
  {{- $files = append $files "overlays/small/certificates.yaml" }}
{{- else if .Values.tools }}
  {{- fail "tools needs certificates.issuer=job: with cert-manager, set tools=false and use the Secret weir-admin" }}
{{- else }}
  {{- $_ := required "clusterId is required with cert-manager: generate it once with uuidgen" .Values.clusterId }}
  {{- $files = append $files "overlays/production/issuer.yaml" }}
{{- end }}
{{- if .Values.tools }}
  {{- $files = append $files "overlays/small/tools.yaml" }}
{{- end }}
{{- if .Values.monitoring.monitors }}
  {{- $files = append $files "overlays/production/monitor.yaml" }}
{{- end }}

{{- /* Selectors of workloads are immutable, and running pods must stay in their Services. `helm template` cannot see what runs:
       there, lookup returns nothing, not even an empty list. The legacy selectors match the pods of every release. */}}
{{- if not (hasKey .Values "legacySelectors") }}
  {{- $_ := set .Values "legacySelectors" (empty (lookup "apps/v1" "StatefulSet" .Release.Namespace "")) }}
{{- end }}
{{- range $kind, $names := dict "StatefulSet" (list "controller" "broker") "Deployment" (list "delivery" "analyst") }}
  {{- range $names }}
    {{- with lookup "apps/v1" $kind $.Release.Namespace . }}
      {{- $_ := set $.Values "legacySelectors" (not (hasKey .spec.selector.matchLabels "app.kubernetes.io/instance")) }}
    {{- end }}
  {{- end }}
{{- end }}

{{- /* `helm upgrade --set` forgets the values of earlier commands. That must not stop servers that hold data. */}}
{{- $counts := dict }}
{{- range $name := list "broker" "controller" }}
  {{- with lookup "apps/v1" "StatefulSet" $.Release.Namespace $name }}
    {{- if eq $name "broker" }}{{ $_ := set $counts "broker" (int .spec.replicas) }}{{ end }}
    {{- range (first .spec.template.spec.containers).env }}
      {{- if eq .name "WEIR_CONTROLLER_COUNT" }}{{ $_ := set $counts "controller" (atoi .value) }}{{ end }}
    {{- end }}
  {{- end }}
{{- end }}
{{- /* For larger volumes, a StatefulSet is deleted while its pods run on. */}}
{{- if and .Release.IsUpgrade (not (hasKey $counts "broker")) }}
  {{- range (lookup "v1" "Pod" .Release.Namespace "").items }}
    {{- if regexMatch "^broker-[0-9]+$" .metadata.name }}
      {{- $_ := set $counts "broker" (max (get $counts "broker" | default 0) (trimPrefix "broker-" .metadata.name | atoi)) }}
    {{- end }}
  {{- end }}
{{- end }}
{{- if lt (get $counts "broker" | default 0 | int) 3 }}{{ $_ := unset $counts "broker" }}{{ end }}
{{- /* Volumes survive `helm uninstall`, so the size of a grown cluster must too. It is noted on an unused ServiceAccount, which every
       installer may read and write already. */}}
{{- $sizeName := print .Release.Name "-size" }}
{{- $formerSize := ((lookup "v1" "ServiceAccount" .Release.Namespace $sizeName).metadata).annotations | default dict }}
{{- $size := dict "helm.sh/resource-policy" "keep" }}
{{- range $name := list "controller" "broker" }}
  {{- $values := index $.Values . }}
  {{- $isGuess := not (or $values.replicas (get $counts .)) }}
  {{- $key := printf "weir/%ss" . }}
  {{- $_ := set $values "replicas" (coalesce $values.replicas (get $counts .) (max $values.initialReplicas (get $formerSize $key | atoi))) }}
  {{- /* That note can be missing or outdated, so claims count too, except those of servers that the chart has seen go.
         A first installation need not list claims. */}}
  {{- $mostKey := printf "weir/most-%ss" . }}
  {{- $most := get $formerSize $mostKey | atoi }}
  {{- if and $isGuess (or (lookup "v1" "Secret" $.Release.Namespace "weir-authority") (lookup "v1" "Secret" $.Release.Namespace "weir-controller")) }}
    {{- $claims := 0 }}
    {{- range (lookup "v1" "PersistentVolumeClaim" $.Release.Namespace "").items }}
      {{- if regexMatch (printf "^data-%s-[0-9]+$" $name) .metadata.name }}
        {{- $claims = max $claims (splitList "-" .metadata.name | last | atoi) }}
      {{- end }}
    {{- end }}
    {{- $isSingle := and (eq $name "controller") (eq $claims 1) (le $most 1) }}
    {{- if and (eq $name "controller") (gt $claims 1) }}{{ $claims = gt $claims 3 | ternary 5 3 }}{{ end }}
    {{- if or $isSingle (gt $claims (max $most $values.replicas)) }}
      {{- $_ := set $values "replicas" $claims }}
      {{- $_ := set $values "isFromClaims" true }}
    {{- end }}
  {{- end }}
  {{- $_ := set $size $key (gt (int $values.replicas) (int $values.initialReplicas) | ternary (toString $values.replicas) "initial") }}
  {{- $_ := set $size $mostKey (max $most $values.replicas (get $counts . | default 0) | toString) }}
{{- end }}

{{- /* Brokers get a token and a ClusterRole only if they look up their zone. */}}
{{- $broker := .Values.broker.config | default dict }}
{{- $looksUp := hasKey $broker "zone-lookup" | ternary (get $broker "zone-lookup") .Values.multiZone }}
{{- $_ := set .Values "readsNodes" (and (not (empty $looksUp)) (not (get $broker "zone")) (not (get $broker "zone-file"))) }}
{{- $objects := list }}
{{- range include "weir.load" (list $ $files) | fromJsonArray }}
  {{- if or $.Values.readsNodes (ne .metadata.name "weir-zone") }}{{ $objects = append $objects . }}{{ end }}
{{- end }}
{{- $more := print (include "weir.storeObjects" $) (include "weir.archiveJob" $) (include "weir.setupJob" $) (include "weir.alerts" $) (include "weir.kafkaServices" $)
      (include "weir.ingress" (list .Values.ingress "weir-api" "kinesis"))
      (include "weir.ingress" (list .Values.console.ingress "weir-console" "http")) }}
{{- /* The output of `helm template` is applied as it is, so it must have no hooks. */}}
{{- if lookup "apps/v1" "StatefulSet" .Release.Namespace "" }}{{ $more = print $more (include "weir.rollbackCheck" $) }}{{ end }}
{{- range splitList "\n---\n" $more | rest }}
  {{- $objects = append $objects (print . "\n" | fromYaml) }}
{{- end }}
{{- if lookup "apps/v1" "StatefulSet" .Release.Namespace "" }}
  {{- $metadata := dict "name" $sizeName "annotations" $size }}
  {{- $objects = append $objects (dict "apiVersion" "v1" "kind" "ServiceAccount" "metadata" $metadata "automountServiceAccountToken" false) }}
{{- end }}
{{- range $object := $objects }}
  {{- include "weir.object" (list $ $object) }}
---
{{ toYaml $object }}
{{- end }}
