{{- if .Values.serviceMonitor.enabled -}}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ include "kaas.fullname" . | quote }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- merge (include "kaas.labels" (list . "metrics") | fromYaml) .Values.serviceMonitor.labels | toYaml | nindent 4 }}
spec:
  # Only the two headless Services have the port http, so each pod is scraped once.
  selector:
    matchLabels:
      app.kubernetes.io/name: {{ include "kaas.name" . | toYaml }}
      app.kubernetes.io/instance: {{ .Release.Name | quote }}
  endpoints:
    - port: http
      path: /metrics
      interval: {{ toJson .Values.serviceMonitor.interval }}
      {{- if (.Values.http).tlsSecret }}
      scheme: https
      tlsConfig: {{ required "http.tlsSecret needs serviceMonitor.tlsConfig, with which Prometheus verifies the certificate" (.Values.serviceMonitor.tlsConfig | default nil) | toJson }}
      {{- end }}
      {{- with (.Values.http).basicAuthSecret }}
      basicAuth:
        username: {name: {{ toJson . }}, key: username}
        password: {name: {{ toJson . }}, key: password}
      {{- end }}
{{- end }}
