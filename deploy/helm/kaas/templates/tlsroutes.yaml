{{- /* Gateway API 1.5 added v1, and its standard channel serves no other. Before 1.4 there is only v1alpha2. */ -}}
{{- $group := "gateway.networking.k8s.io" -}}
{{- $version := "v1" -}}
{{- range list "v1alpha2" "v1alpha3" "v1" -}}
  {{- if $.Capabilities.APIVersions.Has (printf "%s/%s/TLSRoute" $group .) -}}{{- $version = . -}}{{- end -}}
{{- end -}}
{{- $labels := include "kaas.labels" (list . "broker") -}}
{{- $dnsName := `^([a-z0-9]([-a-z0-9]*[a-z0-9])?\.)*[a-z]([-a-z0-9]*[a-z0-9])?$` -}}

{{- range $l := (include "kaas.listeners" . | fromJson).items }}
{{- with $route := $l.tlsRoute }}
{{- $what := printf "listener %q: tlsRoute" $l.name }}
{{- if not $l.tls }}
  {{- fail (printf "%s needs tls, because the gateway chooses the broker by the host name in the TLS handshake" $what) }}
{{- end }}
{{- if not $l.advertisedPort }}
  {{- fail (printf "%s needs advertisedPort; set it to the port at which clients reach the Gateway" $what) }}
{{- end }}
{{- /* A route cannot choose a backend by host name, so each Service has its own. */}}
{{- range $target := $l.targets }}
{{- if $target.host }}
{{- if not (regexMatch $dnsName $target.host) }}
  {{- fail (printf "%s cannot match the host %q; use a DNS name in lower case, without a final dot" $what $target.host) }}
{{- end }}
---
apiVersion: {{ $route.apiVersion | default (print $group "/" $version) }}
kind: TLSRoute
metadata:
  name: {{ $target.service }}
  namespace: {{ $.Release.Namespace | quote }}
  labels: {{- merge (fromYaml $labels) ($route.labels | default dict) | toYaml | nindent 4 }}
  {{- with $route.annotations }}
  annotations: {{ toJson . | replace "{broker}" $target.id }}
  {{- end }}
{{- /* The API server's defaults are spelled out, so that a GitOps tool sees no difference. */}}
spec:
  parentRefs:
    {{- range $route.parentRefs }}
    - {{ merge (dict) . (dict "group" $group "kind" "Gateway") | toJson }}
    {{- end }}
  hostnames: [{{ quote $target.host }}]
  rules:
    - backendRefs:
        - {group: "", kind: Service, name: {{ $target.service }}, port: {{ int $l.port }}, weight: 1}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
