{{- $name := include "kaas.fullname" . -}}
{{- $labels := include "kaas.labels" (list . "metrics") -}}
{{- if (.Values.prometheusRule).enabled }}
{{- if not .Values.serviceMonitor.enabled }}
{{- fail "prometheusRule.enabled needs serviceMonitor.enabled, because the rules select the jobs of that ServiceMonitor" }}
{{- end }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata:
  name: {{ $name | quote }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- merge (fromYaml $labels) (.Values.prometheusRule.labels | default dict) | toYaml | nindent 4 }}
{{- /* A job is named after its Service. Without this matcher, each release would alert for all others. */}}
{{- $release := printf "namespace=%q, job=~\"%s-(headless|operator)\"" .Release.Namespace $name }}
{{- $spec := .Files.Get "monitoring/alerts.yaml" | replace "job!=\"\"" $release | fromYaml }}
{{- if eq (int .Values.broker.replicas) 0 }}{{/* The cluster was stopped on purpose. */}}
{{- $group := first $spec.groups }}
{{- $rules := list }}
{{- range $group.rules }}{{ if ne .alert "KaasNoBrokers" }}{{ $rules = append $rules . }}{{ end }}{{ end }}
{{- $_ := set $group "rules" $rules }}
{{- end }}
spec: {{- toYaml $spec | nindent 2 }}
{{- end }}
{{- if (.Values.grafanaDashboard).enabled }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ $name }}-dashboard
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- merge (fromYaml $labels) (.Values.grafanaDashboard.labels | default dict) | toYaml | nindent 4 }}
data:
  kaas.json: {{ .Files.Get "monitoring/dashboard.json" | toJson }}
{{- end }}
