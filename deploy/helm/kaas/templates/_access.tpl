{{/*
Who gets in, as JSON:
  enabled  the brokers have an authorizer
  byChart  the chart sets authorizer.class.name. With `auto`, it leaves that to a config that has the key.
  closed   every listener requires a login, so the console and the named metrics do too
*/}}
{{- define "kaas.authorization" -}}
{{- $keys := dict -}}
{{- include "kaas.flatten" (list $keys "" .Values.config) -}}
{{- $mode := toString .Values.authorization.enabled -}}
{{- $byChart := eq $mode "true" -}}
{{- $automatic := and (eq $mode "auto") (not (hasKey $keys "authorizer.class.name")) -}}
{{- $closed := true -}}
{{- range (include "kaas.listeners" . | fromJson).items -}}
  {{- if and $automatic (or .mechanisms (.tls).clientCASecret) -}}{{- $byChart = true -}}{{- end -}}
  {{- if not .requiresLogin -}}{{- $closed = false -}}{{- end -}}
{{- end -}}
{{- $byConfig := not (empty (get $keys "authorizer.class.name")) -}}
{{- dict "enabled" (or $byChart $byConfig) "byChart" $byChart "closed" $closed | toJson -}}
{{- end -}}

{{/* The value of kubernetes.namespace.prefixes. It fails if a watched namespace has no prefix. */}}
{{- define "kaas.namespacePrefixes" -}}
{{- $prefixes := .Values.namespacePrefixes | default dict -}}
{{- $missing := list -}}
{{- if not (hasKey $prefixes "*") -}}
  {{- range without .Values.watchNamespaces .Release.Namespace -}}
    {{- if not (hasKey $prefixes .) -}}
      {{- $missing = append $missing (printf "%q: [\"%s.\"]" . (ternary "{namespace}" . (eq . "*"))) -}}
    {{- end -}}
  {{- end -}}
{{- end -}}
{{- with $missing -}}
  {{- fail (printf "each of watchNamespaces needs the prefixes of the names that its resources may use. Add `namespacePrefixes: {%s}`. The prefix \"*\" trusts a namespace with the whole cluster" (join ", " .)) -}}
{{- end -}}
{{- $entries := list -}}
{{- range $namespace, $owned := $prefixes -}}
  {{- range $owned -}}{{- $entries = append $entries (printf "%s:%s" $namespace .) -}}{{- end -}}
{{- end -}}
{{- join "," $entries -}}
{{- end -}}
