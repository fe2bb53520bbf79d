{{- if .Values.serviceMonitor.enabled -}}
{{- $name := include "kaas.fullname" . -}}
{{- $labels := include "kaas.labels" (list . "metrics") -}}
{{- $authorization := include "kaas.authorization" . | fromJson -}}
{{- $user := "" -}}
{{- if or $authorization.enabled (and $authorization.closed (not (.Values.http).basicAuthSecret)) -}}
  {{- $user = print $name "-metrics" -}}
{{- end -}}
{{- /* One for each component, because only brokers know KafkaUsers. */ -}}
{{- range $component := list "broker" "operator" }}
---
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ ternary $name (print $name "-operator") (eq $component "broker") | quote }}
  namespace: {{ $.Release.Namespace | quote }}
  labels: {{- merge (fromYaml $labels) $.Values.serviceMonitor.labels | toYaml | nindent 4 }}
spec:
  # Only the headless Service has the port http, so each pod is scraped once.
  selector:
    matchLabels: {{- include "kaas.selector" (list $ $component) | nindent 6 }}
  endpoints:
    - port: http
      path: /metrics
      interval: {{ toJson $.Values.serviceMonitor.interval }}
      {{- if ($.Values.http).tlsSecret }}
      scheme: https
      tlsConfig: {{ required "http.tlsSecret needs serviceMonitor.tlsConfig, with which Prometheus verifies the certificate" ($.Values.serviceMonitor.tlsConfig | default nil) | toJson }}
      {{- end }}
      {{- if and $user (eq $component "broker") }}
      basicAuth:
        username: {name: {{ $user }}-username, key: username}
        password: {name: {{ $user }}, key: password}
      {{- else if ($.Values.http).basicAuthSecret }}
      basicAuth:
        username: {name: {{ toJson $.Values.http.basicAuthSecret }}, key: username}
        password: {name: {{ toJson $.Values.http.basicAuthSecret }}, key: password}
      {{- end }}
{{- end }}
{{- if $user }}
{{- $keys := dict }}
{{- include "kaas.flatten" (list $keys "" .Values.config) }}
---
# The operator generates the password, so that it stays the same whenever the chart is rendered.
apiVersion: kaas.io/v1alpha1
kind: KafkaUser
metadata:
  name: {{ $user }}
  namespace: {{ .Release.Namespace | quote }}
  labels:
    {{- $labels | nindent 4 }}
    {{- with .Values.clusterName }}
    kaas.io/cluster: {{ quote . }}
    {{- end }}
spec:
  authentication: {type: scram-sha-512}
  {{- /* With this key, an ACL on every name would take all resources from everyone else. */}}
  {{- if and $authorization.enabled (ne (get $keys "allow.everyone.if.no.acl.found" | toString | lower) "true") }}
  authorization:
    type: simple
    acls:
      - {resource: {type: cluster}, operations: [Describe]}
      {{- range list "topic" "group" "transactionalId" }}
      - {resource: {type: {{ . }}, name: "*"}, operations: [Describe]}
      {{- end }}
  {{- end }}
---
# A ServiceMonitor takes the user's name only from a Secret.
apiVersion: v1
kind: Secret
metadata:
  name: {{ $user }}-username
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- $labels | nindent 4 }}
type: Opaque
data:
  username: {{ b64enc $user }}
{{- end }}
{{- end }}
