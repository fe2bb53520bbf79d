{{/*
The schema registry as JSON: {} if it is off, otherwise {scheme, listener}. It takes its TLS and its network policy
from that listener. The default is the first that requires a login, so that passwords are as protected as there.
Internal listeners come first, because their certificates name the registry's Service.
*/}}
{{- define "kaas.schemaRegistry" -}}
{{- $registry := dict -}}
{{- if (.Values.schemaRegistry).enabled -}}
  {{- $internal := list -}}
  {{- $others := list -}}
  {{- range (include "kaas.listeners" . | fromJson).items -}}
    {{- if eq .type "internal" -}}{{- $internal = append $internal . -}}{{- else -}}{{- $others = append $others . -}}{{- end -}}
  {{- end -}}
  {{- $listeners := concat $internal $others -}}
  {{- $name := .Values.schemaRegistry.listener -}}
  {{- $chosen := dict -}}
  {{- range $listeners -}}
    {{- if and (not $chosen) (or (eq .name ($name | default "")) (and (not $name) .requiresLogin)) -}}{{- $chosen = . -}}{{- end -}}
  {{- end -}}
  {{- if and $name (not $chosen) -}}{{- fail (printf "schemaRegistry.listener: there is no listener %q" $name) -}}{{- end -}}
  {{- $chosen = $chosen | default (first $listeners) -}}
  {{- $registry = dict "scheme" (ternary "https" "http" (hasKey $chosen "tls")) "listener" $chosen -}}
{{- end -}}
{{- toJson $registry -}}
{{- end -}}

{{/* Adds the registry's lines of server.properties to a dict; takes (list $ DICT). */}}
{{- define "kaas.schemaKeys" -}}
{{- $keys := last . -}}
{{- with include "kaas.schemaRegistry" (first .) | fromJson -}}
  {{- $_ := set $keys "schema.registry.listeners" (print .scheme "://:8081") -}}
  {{- if eq .scheme "https" -}}{{- $_ := set $keys "schema.registry.tls.listener.name" .listener.kafkaName -}}{{- end -}}
{{- end -}}
{{- end -}}
