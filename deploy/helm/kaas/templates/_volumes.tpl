{{/*
Checks extraVolumes and extraVolumeMounts against the chart's own mounts in that pod; takes
(list $ COMPONENT MOUNTS). Some of these mistakes would otherwise show only after a pod was replaced.
*/}}
{{- define "kaas.checkExtraVolumes" -}}
{{- $root := index . 0 -}}
{{- $component := index . 1 -}}
{{- $own := index . 2 -}}
{{- $values := get $root.Values $component -}}
{{- range (include "kaas.secretVolumes" (list $root $component) | fromJson).items -}}
  {{- $own = append $own (dict "name" .name "mountPath" .path "readOnly" true) -}}
{{- end -}}

{{- $names := list -}}
{{- range $volume := $values.extraVolumes -}}
  {{- $what := printf "%s.extraVolumes: the name %q" $component $volume.name -}}
  {{- if has $volume.name $names -}}{{- fail (printf "%s is used twice" $what) -}}{{- end -}}
  {{- $names = append $names $volume.name -}}
  {{- range $own -}}
    {{- if eq .name $volume.name -}}
      {{- fail (printf "%s is taken by the chart's volume at %s; choose another" $what .mountPath) -}}
    {{- end -}}
  {{- end -}}
{{- end -}}

{{- $paths := list -}}
{{- range $mount := $values.extraVolumeMounts -}}
  {{- $path := clean $mount.mountPath -}}
  {{- $what := printf "%s.extraVolumeMounts: the path %q" $component $path -}}
  {{- if not (has $mount.name $names) -}}
    {{- fail (printf "%s needs a volume %q in %s.extraVolumes" $what $mount.name $component) -}}
  {{- end -}}
  {{- if has $path $paths -}}{{- fail (printf "%s is used twice" $what) -}}{{- end -}}
  {{- $paths = append $paths $path -}}
  {{- range $own -}}
    {{- /*
    A mount inside a writable volume could hide records. Inside a ConfigMap or a Secret, the kubelet
    creates the mount point as a directory, on which a single file cannot be mounted.
    */ -}}
    {{- $mayNest := and .readOnly (not $mount.subPath) (not $mount.subPathExpr) -}}
    {{- if or (eq .mountPath $path) (and (hasPrefix (print .mountPath "/") $path) (not $mayNest)) -}}
      {{- fail (printf "%s belongs to the chart's volume at %s; choose another, such as /mnt/%s" $what .mountPath $mount.name) -}}
    {{- end -}}
  {{- end -}}
{{- end -}}
{{- end -}}

{{/* "true" if a path is in one of the mounts or is a directory above one; takes (list PATH MOUNTS). */}}
{{- define "kaas.isMounted" -}}
{{- $path := print (clean (first .)) "/" -}}
{{- $found := false -}}
{{- range last . -}}
  {{- $mount := print (clean .mountPath) "/" -}}
  {{- $found = or $found (hasPrefix $mount $path) (hasPrefix $path $mount) -}}
{{- end -}}
{{- if $found -}}true{{- end -}}
{{- end -}}

{{/* The operator reads the brokers' configuration, and exits if it cannot resolve a ${provider:path:key}. */}}
{{- define "kaas.checkOperatorFiles" -}}
{{- range regexFindAll `\$\{[^}:]*:/[^}:]*:` (include "kaas.properties" .) -1 -}}
  {{- $path := index (splitList ":" .) 1 -}}
  {{- $inBroker := include "kaas.isMounted" (list $path $.Values.broker.extraVolumeMounts) -}}
  {{- $inOperator := include "kaas.isMounted" (list $path $.Values.operator.extraVolumeMounts) -}}
  {{- if and $inBroker (not $inOperator) -}}
    {{- fail (printf "config has a reference to %q, which the operator resolves too: add that volume to operator.extraVolumes and operator.extraVolumeMounts, or set the key in broker.env" $path) -}}
  {{- end -}}
{{- end -}}
{{- end -}}
