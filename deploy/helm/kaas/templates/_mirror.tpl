{{/* Adds the keys of mirror to a dict; takes (list $ DICT). The values may be missing after `helm upgrade --reuse-values`. */}}
{{- define "kaas.mirrorKeys" -}}
{{- $mirror := (first .).Values.mirror | default dict -}}
{{- $keys := last . -}}
{{- if $mirror.sourceSecret -}}
  {{- $_ := set $keys "mirror.source.config" "/etc/kaas-mirror/client.properties" -}}
  {{- range $value, $key := dict "topics" "mirror.topics" "groups" "mirror.groups" "maxBytesPerSecond" "mirror.max.bytes.per.second" -}}
    {{- if hasKey $mirror $value -}}{{- $_ := set $keys $key (get $mirror $value) -}}{{- end -}}
  {{- end -}}
  {{- range $value, $key := dict "topicsExclude" "mirror.topics.exclude" "groupsExclude" "mirror.groups.exclude" -}}
    {{- with get $mirror $value -}}{{- $_ := set $keys $key . -}}{{- end -}}
  {{- end -}}
{{- end -}}
{{- end -}}
