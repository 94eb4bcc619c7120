{{- /* Kafka's listeners: "tls" for pods, and the endpoint "outside". Arguments are lists, as in _helpers.tpl. */}}

{{- /* (root): the further names of the brokers' certificates, each followed by a comma. */}}
{{- define "weir.kafkaNames" }}
  {{- if (.Values.kafka).enabled }}
    {{- printf "weir-kafka.%s.svc,weir-kafka.%s.svc.cluster.local," .Release.Namespace .Release.Namespace }}
    {{- with (.Values.kafka.outside).domain }}*.{{ . }},{{ end }}
    {{- with (.Values.kafka.outside).host }}
      {{- if and (regexMatch "^[0-9.]+$" .) (eq $.Values.certificates.issuer "cert-manager") }}
        {{- fail "kafka.outside.host: with cert-manager it must be a DNS name" }}
      {{- end }}
      {{- print . "," }}
    {{- end }}
  {{- else if (.Values.kafka).outside }}
    {{- fail "kafka.outside needs kafka.enabled=true" }}
  {{- end }}
{{- end }}

{{- /* (kafka, broker's container): nothing here depends on the number of brokers, so scaling restarts none. */}}
{{- define "weir.kafkaListeners" }}
  {{- $container := last . }}
  {{- include "weir.upsert" (list $container "ports" (list (dict "name" "kafka" "containerPort" 9092))) }}
  {{- $settings := dict "kafka-listen-port" 9092 }}
  {{- with (first .).outside }}
    {{- include "weir.upsert" (list $container "ports" (list (dict "name" "kafka-outside" "containerPort" 19092))) }}
    {{- $_ := set $settings "kafka-endpoints" "outside=0.0.0.0:19092" }}
    {{- if .domain }}
      {{- $_ := set $settings "kafka-advertised-pattern" (print "outside=%h." .domain ":9092") }}
    {{- else }}
      {{- $_ := set $settings "kafka-advertised-pattern" (print "outside=" .host ":%p") }}
      {{- $_ := set $settings "kafka-first-port" (int .firstNodePort) }}
    {{- end }}
  {{- end }}
  {{- include "weir.env" (list $container $settings) }}
{{- end }}

{{- /* (kafka, brokers' NetworkPolicy): outside clients may arrive with a node's address, so their port admits any. */}}
{{- define "weir.kafkaPolicy" }}
  {{- $spec := (last .).spec }}
  {{- $rules := list (dict "ports" (list (dict "protocol" "TCP" "port" "kafka")) "from" (list (dict "namespaceSelector" dict))) }}
  {{- if (first .).outside }}{{ $rules = append $rules (dict "ports" (list (dict "protocol" "TCP" "port" "kafka-outside"))) }}{{ end }}
  {{- $_ := set $spec "ingress" (concat $spec.ingress $rules) }}
{{- end }}

{{- /* (root): prints the Service at which pods begin, and one for each broker. A broker that is not ready may still lead partitions. */}}
{{- define "weir.kafkaServices" }}
{{- if (.Values.kafka).enabled }}
  {{- $brokers := dict "app.kubernetes.io/name" "weir" "app.kubernetes.io/component" "broker" }}
  {{- if not .Values.legacySelectors }}{{ $_ := set $brokers "app.kubernetes.io/instance" .Release.Name }}{{ end }}
---
apiVersion: v1
kind: Service
metadata:
  name: weir-kafka
spec:
  publishNotReadyAddresses: true
  selector: {{ toJson $brokers }}
  ports:
    - {name: kafka, port: 9092, targetPort: kafka}
  {{- with $outside := .Values.kafka.outside }}
    {{- range $index := until (int $.Values.broker.replicas) }}
      {{- $pod := print "broker-" (add1 $index) }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ $pod }}-kafka
  annotations: {{ $outside.annotations | default dict | toJson | replace "%h" $pod }}
spec:
  type: {{ hasKey $outside "domain" | ternary "LoadBalancer" "NodePort" }}
  publishNotReadyAddresses: true
  selector: {{ merge (dict "statefulset.kubernetes.io/pod-name" $pod) $brokers | toJson }}
  ports:
    - {name: kafka, port: 9092, targetPort: kafka-outside{{ with $outside.firstNodePort }}, nodePort: {{ add . $index }}{{ end }}}
      {{- range $key, $value := pick $outside "externalTrafficPolicy" "loadBalancerClass" "loadBalancerSourceRanges" }}
  {{ $key }}: {{ toJson $value }}
      {{- end }}
    {{- end }}
  {{- end }}
{{- end }}
{{- end }}
