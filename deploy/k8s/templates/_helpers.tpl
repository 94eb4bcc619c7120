{{- /* Arguments are lists. Only weir.load prints something: the others change a dictionary in place. */}}

{{- /* (root, paths): the objects of these files as a JSON array, with the names that the values replace. */}}
{{- define "weir.load" }}
  {{- $root := first . }}
  {{- $objects := list }}
  {{- $names := append $root.Values.certificates.extraNames "weir-api." | join "," | print (include "weir.kafkaNames" $root) }}
  {{- if ($root.Values.ingress).enabled }}{{ $names = print $root.Values.ingress.host "," $names }}{{ end }}
  {{- range last . }}
    {{- $text := $root.Files.Get . | required (print . " is missing from the chart") }}
    {{- $text = replace "00000000-0000-4000-8000-000000000000" $root.Values.clusterId $text }}
    {{- $text = replace "metadata.name: monitoring" (printf "metadata.name: %q" $root.Values.monitoring.namespace) $text }}
    {{- $text = replace "\"weir-api." (print "\"" $names) $text }}
    {{- if not $root.Values.legacySelectors }}
      {{- $text = replace "{app.kubernetes.io/name:" (printf "{app.kubernetes.io/instance: %q, app.kubernetes.io/name:" $root.Release.Name) $text }}
    {{- end }}
    {{- range splitList "\n---\n" $text }}
      {{- $objects = append $objects (fromYaml .) }}
    {{- end }}
  {{- end }}
  {{- toJson $objects }}
{{- end }}

{{- /* (dictionary, key, items): each item replaces the one of its name in that list, or with "remove" only removes it. */}}
{{- define "weir.upsert" }}
  {{- $owner := index . 0 }}
  {{- $key := index . 1 }}
  {{- range $new := index . 2 }}
    {{- $others := list }}
    {{- range index $owner $key }}
      {{- if ne .name $new.name }}{{ $others = append $others . }}{{ end }}
    {{- end }}
    {{- $_ := set $owner $key (hasKey $new "remove" | ternary $others (append $others $new)) }}
  {{- end }}
{{- end }}

{{- /* (container, settings): sets WEIR_SOME_KEY for each some-key. A null removes the variable. */}}
{{- define "weir.env" }}
  {{- $container := first . }}
  {{- range $key, $value := last . }}
    {{- $variable := dict "name" (print "WEIR_" $key | upper | replace "-" "_") }}
    {{- $_ := set $variable "value" (kindIs "string" $value | ternary $value (toJson $value)) }}
    {{- if kindIs "invalid" $value }}{{ $_ := set $variable "remove" true }}{{ end }}
    {{- include "weir.upsert" (list $container "env" (list $variable)) }}
  {{- end }}
{{- end }}

{{- /* (root, object) */}}
{{- define "weir.object" }}
  {{- $root := first . }}
  {{- $object := last . }}
  {{- $namespace := $root.Release.Namespace }}
  {{- $fixed := dict "app.kubernetes.io/name" "weir" "app.kubernetes.io/part-of" "weir" }}
  {{- $all := merge (dict "app.kubernetes.io/instance" $root.Release.Name) $fixed ($root.Values.commonLabels | default dict) }}
  {{- if hasPrefix "monitoring." $object.apiVersion }}{{ $_ := merge $all ($root.Values.monitoring.labels | default dict) }}{{ end }}
  {{- $labels := dict "metadata" (dict "labels" $all) }}
  {{- $_ := merge $object (deepCopy $labels) }}
  {{- if hasPrefix "Cluster" $object.kind }}
    {{- range compact (list $object.metadata $object.roleRef) }}{{ $_ := set . "name" (print .name "-" $namespace) }}{{ end }}
  {{- else }}
    {{- $_ := set $object.metadata "namespace" $namespace }}
  {{- end }}
  {{- range $object.subjects }}{{ $_ := set . "namespace" $namespace }}{{ end }}

  {{- if has $object.kind (list "StatefulSet" "Deployment" "Job" "Pod") }}
    {{- $pod := merge ($object.spec.template | default $object) (deepCopy $labels) }}
    {{- $container := first $pod.spec.containers }}
    {{- $_ := set $container "image" (printf "%s:%v" $root.Values.image.repository ($root.Values.image.tag | default $root.Chart.AppVersion)) }}
    {{- $_ := set $container "imagePullPolicy" $root.Values.image.pullPolicy }}
    {{- with $root.Values.image.pullSecrets }}{{ $_ := set $pod.spec "imagePullSecrets" . }}{{ end }}
    {{- range $object.spec.volumeClaimTemplates }}{{ $_ := set .metadata "labels" $fixed }}{{ end }}{{/* they are immutable */}}
    {{- if has $object.kind (list "StatefulSet" "Deployment") }}{{ include "weir.component" . }}{{ end }}
    {{- include "weir.security" (list $root $pod.spec) }}
    {{- if eq $object.kind "Job" }}{{ include "weir.job" . }}{{ end }}
  {{- else if eq $object.kind "Service" }}
    {{- include "weir.service" . }}
  {{- else if and (eq $object.kind "NetworkPolicy") (ne (($root.Values.service).type | default "ClusterIP") "ClusterIP") }}
    {{- /* Outside clients may arrive with a node's address, so only the load balancer can tell them apart. */}}
    {{- range $object.spec.ingress }}
      {{- if eq (first .ports).port "kinesis" }}{{ $_ := unset . "from" }}{{ end }}
    {{- end }}
  {{- end }}
  {{- if and ($root.Values.kafka).enabled (eq $object.kind "NetworkPolicy") (eq $object.metadata.name "broker") }}
    {{- include "weir.kafkaPolicy" (list $root.Values.kafka $object) }}
  {{- end }}
{{- end }}

{{- /* (root, pod's spec): `helm upgrade --reuse-values` may bring no podSecurityContext, and then the manifests' IDs stay. */}}
{{- define "weir.security" }}
  {{- $values := (first .).Values }}
  {{- $pod := last . }}
  {{- if hasKey $values "podSecurityContext" }}
    {{- $_ := set $pod "securityContext" (omit $pod.securityContext "runAsUser" "runAsGroup" "fsGroup") }}
  {{- end }}
  {{- range list (list $pod $values.podSecurityContext) (list (first $pod.containers) $values.securityContext) }}
    {{- $context := (first .).securityContext }}
    {{- range $key, $value := last . }}
      {{- $_ := set $context $key $value }}
      {{- if kindIs "invalid" $value }}{{ $_ := unset $context $key }}{{ end }}
    {{- end }}
  {{- end }}
  {{- range $volume := $pod.volumes }}
    {{- if and (eq .name "certificates") .csi }}
      {{- $_ := unset .csi.volumeAttributes "csi.cert-manager.io/fs-group" }}
      {{- with $pod.securityContext.fsGroup }}{{ $_ := set $volume.csi.volumeAttributes "csi.cert-manager.io/fs-group" (int64 . | toString) }}{{ end }}
    {{- end }}
  {{- end }}
{{- end }}

{{- /* (root, Service) */}}
{{- define "weir.service" }}
  {{- $values := (first .).Values }}
  {{- $service := last . }}
  {{- with get (dict "weir-api" $values.service "weir-console" $values.console.service) $service.metadata.name }}
    {{- if and (omit . "type" "annotations" | values | compact) (eq (.type | default "ClusterIP") "ClusterIP") }}
      {{- fail "service: any value but annotations needs the type NodePort or LoadBalancer" }}
    {{- end }}
    {{- $_ := merge $service (dict "metadata" (pick . "annotations") "spec" (omit . "annotations" "nodePort")) }}
    {{- $_ := merge (first $service.spec.ports) (pick . "nodePort") }}
  {{- end }}
  {{- $isOfOnePod := hasKey $service.spec.selector "statefulset.kubernetes.io/pod-name" }}
  {{- if not (or $values.legacySelectors $service.spec.clusterIP $isOfOnePod) }}{{ $_ := unset $service.spec "publishNotReadyAddresses" }}{{ end }}
{{- end }}

{{- /* (root, Job): a Job is immutable, so each revision has its own. So has each content: for `helm template`, the revision is always 1. */}}
{{- define "weir.job" }}
  {{- $root := first . }}
  {{- $job := last . }}
  {{- $settings := dict "controller-count" $root.Values.controller.replicas "broker-count" (max 6 $root.Values.broker.replicas) }}
  {{- with $root.Values.clusterId }}{{ $_ := set $settings "cluster-uuid" . }}{{ end }}
  {{- with $root.Values.certificates.replaceCa }}{{ $_ := set $settings "replace-ca" . }}{{ end }}
  {{- with $root.Values.certificates.caStep }}{{ $_ := set $settings "ca-step" . }}{{ end }}
  {{- with ($root.Values.archive).standby }}{{ $_ := set $settings "archive-standby" . }}{{ end }}
  {{- if eq $job.metadata.name "certificates" }}{{ include "weir.env" (list (first $job.spec.template.spec.containers) $settings) }}{{ end }}
  {{- $_ := set $job.metadata "name" (printf "%s-%v-%s" $job.metadata.name $root.Release.Revision (toJson $job.spec | sha256sum | trunc 8)) }}
{{- end }}

{{- /* (root, StatefulSet or Deployment) */}}
{{- define "weir.component" }}
  {{- $root := first . }}
  {{- $object := last . }}
  {{- $values := index $root.Values $object.metadata.name }}
  {{- $pod := $object.spec.template }}
  {{- $container := first $pod.spec.containers }}
  {{- $_ := set $object.spec "replicas" $values.replicas }}
  {{- $_ := set $container "resources" $values.resources }}
  {{- $_ := merge $pod.spec (pick $values "nodeSelector" "tolerations" "priorityClassName") }}
  {{- with $values.podAnnotations }}{{ $_ := set $pod.metadata "annotations" . }}{{ end }}
  {{- $_ := merge $pod.metadata.labels ($values.podLabels | default dict) }}
  {{- if not $root.Values.legacySelectors }}
    {{- $_ := merge $object.spec.selector.matchLabels (pick $pod.metadata.labels "app.kubernetes.io/name" "app.kubernetes.io/instance") }}
    {{- if eq $object.metadata.name "broker" }}
      {{- $service := printf "weir-api.%s.svc:443" $root.Release.Namespace }}
      {{- $_ := set $container.readinessProbe.exec "command" (list "/usr/lib/weir/healthcheck" "--in-service" $service) }}
    {{- end }}
  {{- end }}
  {{- range $claim := $object.spec.volumeClaimTemplates }}
    {{- $_ := set $claim.spec.resources.requests "storage" $values.storage.size }}
    {{- with $values.storage.className }}{{ $_ := set $claim.spec "storageClassName" . }}{{ end }}
  {{- end }}

  {{- if and $root.Values.multiZone (eq $object.kind "StatefulSet") }}
    {{- $term := (first $pod.spec.affinity.podAntiAffinity.preferredDuringSchedulingIgnoredDuringExecution).podAffinityTerm }}
    {{- $_ := set $pod.spec.affinity "podAntiAffinity" (dict "requiredDuringSchedulingIgnoredDuringExecution" (list $term)) }}
    {{- $_ := set (first $pod.spec.topologySpreadConstraints) "whenUnsatisfiable" "DoNotSchedule" }}
  {{- else if eq $object.metadata.name "broker" }}
    {{- include "weir.env" (list $container (dict "zone-lookup" nil "zones" "a,b,c")) }}
  {{- end }}
  {{- if eq $root.Values.certificates.issuer "cert-manager" }}
    {{- include "weir.certManager" . }}
  {{- end }}
  {{- if and $root.Values.storeCredentials (has $object.metadata.name (list "delivery" "archivist")) }}
    {{- include "weir.credentials" (list $root $pod.spec) }}
  {{- end }}
  {{- include "weir.env" (list $container (dict "controller-count" $root.Values.controller.replicas)) }}
  {{- if eq $object.metadata.name "controller" }}
    {{- include "weir.quotas" (list $root $container) }}
  {{- end }}
  {{- if and ($root.Values.audit).stdout (eq $object.kind "StatefulSet") }}
    {{- include "weir.env" (list $container (dict "audit-stdout" true)) }}
  {{- end }}
  {{- if and ($root.Values.kafka).enabled (eq $object.metadata.name "broker") }}
    {{- include "weir.kafkaListeners" (list $root.Values.kafka $container) }}
  {{- end }}
  {{- if and ($root.Values.proxy).url (has $object.metadata.name (list "controller" "console")) }}
    {{- $variables := list (dict "name" "https_proxy" "value" $root.Values.proxy.url) }}
    {{- with $root.Values.proxy.noProxy }}{{ $variables = append $variables (dict "name" "no_proxy" "value" (join "," .)) }}{{ end }}
    {{- include "weir.upsert" (list $container "env" $variables) }}
  {{- end }}
  {{- with $values.oidc }}{{ include "weir.oidc" (list . $pod.spec) }}{{ end }}
  {{- with $values.priceList }}{{ include "weir.prices" (list . $pod) }}{{ end }}
  {{- if ($values.ingress).enabled }}
    {{- $_ := or (get $values.config "trusted-proxies") (get $values.config "console-cert-file")
          | required "console.ingress needs console.config.trusted-proxies: the addresses of the Ingress controller" }}
    {{- include "weir.env" (list $container (dict "listen" "0.0.0.0:7380" "public-url" (print "https://" $values.ingress.host))) }}
  {{- else if and (ne (($values.service).type | default "ClusterIP") "ClusterIP") (not $values.config.listen) }}
    {{- fail "the console listens on loopback: for console.service.type, set listen and public-url in console.config" }}
  {{- end }}
  {{- include "weir.env" (list $container $values.config) }}
  {{- if eq $object.metadata.name "broker" }}{{ $_ := set $pod.spec "automountServiceAccountToken" $root.Values.readsNodes }}{{ end }}
  {{- include "weir.upsert" (list $pod.spec "volumes" $values.extraVolumes) }}
  {{- $_ := set $container "volumeMounts" (concat $container.volumeMounts ($values.extraVolumeMounts | default list)) }}
{{- end }}

{{- /* (root, controller's container): a cluster that runs without a quota may hold more, and would reject KCL's leases. */}}
{{- define "weir.quotas" }}
  {{- $root := first . }}
  {{- $container := last . }}
  {{- $running := lookup "apps/v1" "StatefulSet" $root.Release.Namespace "controller" }}
  {{- if and $root.Release.IsUpgrade (not $running) }}{{ $running = lookup "v1" "Pod" $root.Release.Namespace "controller-1" }}{{ end }}
  {{- include "weir.env" (list $container $root.Values.controller.quotas) }}
  {{- range list "topics" "queues" "tables" }}
    {{- if and $running (not (contains (printf "WEIR_%s_BYTES" (upper .)) (toJson $running.spec))) }}
      {{- include "weir.env" (list $container (dict (print . "-bytes") nil)) }}
    {{- end }}
  {{- end }}
{{- end }}

{{- /* (root, StatefulSet or Deployment): applies the production overlay's patch for its certificate. */}}
{{- define "weir.certManager" }}
  {{- $object := last . }}
  {{- $pod := $object.spec.template.spec }}
  {{- $files := list (printf "overlays/production/%s.yaml" (eq $object.kind "Deployment" | ternary $object.metadata.name "certificates")) }}
  {{- range $patch := include "weir.load" (list (first .) $files) | fromJsonArray }}
    {{- if eq $patch.metadata.name $object.metadata.name }}
      {{- range $patch.spec.template.spec.volumes }}
        {{- include "weir.upsert" (list $pod "volumes" (list (hasKey . "csi" | ternary (omit . "secret") .))) }}
      {{- end }}
      {{- range $patch.spec.template.spec.containers }}
        {{- include "weir.upsert" (list (first $pod.containers) "env" .env) }}
        {{- include "weir.upsert" (list (first $pod.containers) "volumeMounts" .volumeMounts) }}
      {{- end }}
    {{- end }}
  {{- end }}
{{- end }}

{{- /* (root, pod's spec): one volume with the files that weir.storeObjects names. The kubelet renews them. */}}
{{- define "weir.credentials" }}
  {{- $pod := last . }}
  {{- $sources := list (dict "configMap" (dict "name" "weir-store-credentials")) }}
  {{- range $name, $store := (first .).Values.storeCredentials }}
    {{- $secret := dict "name" .secretName "items" (list (dict "key" "credentials" "path" (print $name ".credentials"))) }}
    {{- $token := dict "audience" (.audience | default "sts.amazonaws.com") "path" (print $name ".token") }}
    {{- $sources = append $sources (hasKey . "secretName" | ternary (dict "secret" $secret) (dict "serviceAccountToken" $token)) }}
  {{- end }}
  {{- $_ := set $pod "serviceAccountName" "weir-worker" }}
  {{- include "weir.upsert" (list $pod "volumes" (list (dict "name" "stores" "projected" (dict "defaultMode" 0440 "sources" $sources)))) }}
  {{- include "weir.upsert" (list (first $pod.containers) "volumeMounts" (list (dict "name" "stores" "mountPath" "/etc/weir/stores" "readOnly" true))) }}
  {{- include "weir.env" (list (first $pod.containers) (dict "credentials-file" "/etc/weir/stores/targets")) }}
{{- end }}

{{- /* (console.priceList, pod): the file is an annotation of the pod, so it needs no object of its own. */}}
{{- define "weir.prices" }}
  {{- $pod := last . }}
  {{- $container := first $pod.spec.containers }}
  {{- $_ := set $pod.metadata "annotations" (merge (dict "weir/price-list" (first .)) ($pod.metadata.annotations | default dict)) }}
  {{- $file := dict "path" "prices.csv" "fieldRef" (dict "fieldPath" "metadata.annotations['weir/price-list']") }}
  {{- include "weir.upsert" (list $pod.spec "volumes" (list (dict "name" "prices" "downwardAPI" (dict "items" (list $file))))) }}
  {{- include "weir.upsert" (list $container "volumeMounts" (list (dict "name" "prices" "mountPath" "/etc/weir/prices" "readOnly" true))) }}
  {{- include "weir.env" (list $container (dict "price-list" "/etc/weir/prices/prices.csv")) }}
{{- end }}

{{- /* (console.oidc, pod's spec) */}}
{{- define "weir.oidc" }}
  {{- $oidc := first . }}
  {{- $pod := last . }}
  {{- $container := first $pod.containers }}
  {{- $settings := dict "oidc-issuer" $oidc.issuer "oidc-client-id" $oidc.clientId "oidc-roles" (join "," $oidc.roles) }}
  {{- $sources := list }}
  {{- with $oidc.secretName }}
    {{- $sources = append $sources (dict "secret" (dict "name" . "items" (list (dict "key" "client-secret" "path" "client-secret")))) }}
    {{- $_ := set $settings "oidc-client-secret-file" "/etc/weir/oidc/client-secret" }}
  {{- end }}
  {{- with $oidc.caConfigMap }}
    {{- $sources = append $sources (dict "configMap" (dict "name" . "items" (list (dict "key" "ca.crt" "path" "ca.crt")))) }}
    {{- $_ := set $settings "oidc-ca-file" "/etc/weir/oidc/ca.crt" }}
  {{- end }}
  {{- with $sources }}
    {{- include "weir.upsert" (list $pod "volumes" (list (dict "name" "oidc" "projected" (dict "defaultMode" 0440 "sources" .)))) }}
    {{- include "weir.upsert" (list $container "volumeMounts" (list (dict "name" "oidc" "mountPath" "/etc/weir/oidc" "readOnly" true))) }}
  {{- end }}
  {{- include "weir.env" (list $container $settings) }}
{{- end }}
