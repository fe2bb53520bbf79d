{{- range $l := (include "kaas.listeners" . | fromJson).items }}
{{- if ($l.tls).issuerRef }}
{{- $names := $l.tls.dnsNames | default list }}
{{- $addresses := $l.tls.ipAddresses | default list }}
{{- $service := printf "%s.%s" $l.service $.Release.Namespace }}
{{- /* A public issuer refuses cluster-local names, so external listeners leave them out. */}}
{{- if $l.inCluster }}
{{- $names = concat $names (list $l.service $service (print $service ".svc") (print $service ".svc." $.Values.clusterDomain)) }}
{{- end }}
{{- with $l.bootstrapHost }}
{{- $names = append $names . }}
{{- end }}
{{- if regexMatch ":|^[0-9.]+$" $l.host }}
{{- $addresses = append $addresses $l.host }}
{{- else if and (eq $l.type "internal") (not $l.advertisedHost) }}
{{- /* The wildcard covers brokers that are added later. */}}
{{- $names = append $names (regexReplaceAll "^[^.]*" $l.host "*") }}
{{- else if ne $l.host "$(HOST_IP)" }}
{{- range until (max 1 (int $.Values.broker.replicas) | int) }}
{{- $names = append $names (replace "{broker}" (toString .) $l.host) }}
{{- end }}
{{- end }}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata:
  name: {{ include "kaas.fullname" $ }}-{{ $l.name }}
  namespace: {{ $.Release.Namespace | quote }}
  labels: {{- include "kaas.labels" (list $ "broker") | nindent 4 }}
spec:
  secretName: {{ toJson $l.tls.secretName }}
  issuerRef: {{ toJson $l.tls.issuerRef }}
  {{- with $names }}
  dnsNames: {{ uniq . | toJson }}
  {{- end }}
  {{- with $addresses }}
  ipAddresses: {{ uniq . | toJson }}
  {{- end }}
{{- end }}
{{- end }}
