{{/* A value as text; takes (list NAME VALUE). Helm reads numbers as floats and would print 2592000000 as 2.592e+09. */}}
{{- define "kaas.text" -}}
{{- $name := first . -}}
{{- $value := last . -}}
{{- if kindIs "slice" $value -}}
  {{- range $i, $item := $value -}}{{- if $i -}},{{- end -}}{{- include "kaas.text" (list $name $item) -}}{{- end -}}
{{- else if kindIs "float64" $value -}}
  {{- if or (ge $value 9007199254740992.0) (le $value -9007199254740992.0) -}}
    {{- fail (printf "%s: put this number in quotes, because Helm rounds numbers of its size" $name) -}}
  {{- end -}}
  {{- toJson $value -}}
{{- else -}}
  {{- toString $value -}}
{{- end -}}
{{- end -}}

{{/*
Copies keys into a dict; takes (list DICT PREFIX VALUES). Nested maps become dotted keys, because that is
what `--set config.log.retention.hours=72` produces.
*/}}
{{- define "kaas.flatten" -}}
{{- $into := index . 0 -}}
{{- $prefix := index . 1 -}}
{{- range $key, $value := index . 2 -}}
  {{- $key = print $prefix $key -}}
  {{- if kindIs "map" $value -}}
    {{- include "kaas.flatten" (list $into (print $key ".") $value) -}}
  {{- else if hasKey $into $key -}}
    {{- fail (printf "config sets %s twice, as a dotted key and as nested keys (which --set makes unless you escape the dots with backslashes)" $key) -}}
  {{- else if not (kindIs "invalid" $value) -}}
    {{- $_ := set $into $key $value -}}
  {{- end -}}
{{- end -}}
{{- end -}}

{{/* server.properties, which broker and operator both read. The advertised addresses are variables of the broker's pod. */}}
{{- define "kaas.properties" -}}
{{- $keys := dict -}}
{{- include "kaas.flatten" (list $keys "" .Values.config) -}}
{{- $owners := dict
      "listeners" "listeners" "advertised.listeners" "listeners" "listener.security.protocol.map" "listeners"
      "log.dir" "storage" "log.dirs" "storage" "http.address" "the chart (port 8080)" "http.tls.enable" "http.tlsSecret"
      "node.id" "the ordinal of the pod" "broker.id" "the ordinal of the pod"
      "peer.address" "the chart (port 9091)" "advertised.port.per.node" "listeners"
      "object.storage.url" "objectStorage" "object.storage.cache.dir" "objectStorage" "object.storage.cache.bytes" "objectStorage"
      "mirror.source.config" "mirror.sourceSecret"
      "kubernetes.cluster.name" "clusterName" "kubernetes.watch.namespaces" "watchNamespaces"
      "kubernetes.namespace.prefixes" "namespacePrefixes" -}}
{{- /* A volume that has had a bucket starts without one only if the key is there. */ -}}
{{- if and (not (.Values.objectStorage).url) (eq (toString (get $keys "object.storage.url")) "") -}}
  {{- $_ := unset $owners "object.storage.url" -}}
{{- end -}}
{{- range $key, $owner := $owners -}}
  {{- if hasKey $keys $key -}}{{- fail (printf "config cannot set %s: it follows from %s" $key $owner) -}}{{- end -}}
{{- end -}}

{{- $listeners := list -}}
{{- $protocols := list -}}
{{- $security := dict -}}
{{- range (include "kaas.listeners" . | fromJson).items -}}
  {{- $listeners = append $listeners (printf "%s://:%d" .kafkaName (int .port)) -}}
  {{- $protocols = append $protocols (printf "%s:%s" .kafkaName .protocol) -}}
  {{- $_ := merge $security .keys -}}
{{- end -}}
{{- if (.Values.http).tlsSecret -}}
  {{- $_ := merge $security (dict "http.tls.enable" true
        "listener.name.http.ssl.keystore.type" "PEM" "listener.name.http.ssl.keystore.location" "/etc/kaas-tls/http") -}}
{{- end -}}
{{- /* A directory below the mount point belongs to the broker's user and has no lost+found. */ -}}
{{- $dirs := list "/data/kaas" -}}
{{- range .Values.storage.pool -}}{{- $dirs = append $dirs (printf "/pool/%s/%s" .name .name) -}}{{- end -}}
{{- $own := dict "listeners" $listeners "listener.security.protocol.map" $protocols "log.dirs" $dirs "http.address" ":8080" "peer.address" ":9091" -}}
{{- $_ := merge $own $security -}}
{{- include "kaas.bucketKeys" (list . $own) -}}
{{- include "kaas.mirrorKeys" (list . $own) -}}
{{- include "kaas.schemaKeys" (list . $own) -}}
{{- $optional := dict "kubernetes.cluster.name" .Values.clusterName "kubernetes.watch.namespaces" .Values.watchNamespaces -}}
{{- $_ := set $optional "kubernetes.namespace.prefixes" (include "kaas.namespacePrefixes" .) -}}
{{- $authorization := include "kaas.authorization" . | fromJson -}}
{{- if $authorization.byChart -}}
  {{- $_ := set $own "authorizer.class.name" "org.apache.kafka.metadata.authorizer.StandardAuthorizer" -}}
{{- end -}}
{{- if $authorization.enabled -}}
  {{- $_ := set $optional "super.users" (join ";" .Values.authorization.superUsers) -}}
{{- else if .Values.authorization.superUsers -}}
  {{- fail "authorization.superUsers needs authorization.enabled=true; without it every client may do everything" -}}
{{- end -}}
{{- $argocd := deepCopy .Values.argocd -}}
{{- range $key, $value := (.Values.admin).argocd -}}{{- $_ := set $argocd $key $value -}}{{- end -}}
{{- with $argocd -}}{{- if .enabled -}}
  {{- $_ := set $own "admin.argocd.enabled" true -}}
  {{- $_ := set $own "admin.argocd.application" (.applicationName | default $.Release.Name) -}}
  {{- $_ := set $own "admin.argocd.sync.options" .syncOptions -}}
  {{- $_ := set $own "admin.argocd.compare.options" .compareOptions -}}
{{- end -}}{{- end -}}
{{- with .Values.pyroscope -}}{{- if .enabled -}}
  {{- $labels := list -}}
  {{- range $key, $value := .labels -}}{{- $labels = append $labels (printf "%s=%s" $key $value) -}}{{- end -}}
  {{- $_ := set $own "profiling.pyroscope.server.address" (required "pyroscope.enabled needs pyroscope.serverAddress" .serverAddress) -}}
  {{- $_ := set $optional "profiling.pyroscope.application.name" .applicationName -}}
  {{- $_ := set $optional "profiling.pyroscope.tenant.id" .tenantId -}}
  {{- $_ := set $optional "profiling.pyroscope.labels" $labels -}}
  {{- $_ := set $optional "profiling.pyroscope.profile.types" .profileTypes -}}
{{- end -}}{{- end -}}
{{- range $key, $value := $optional -}}{{- if $value -}}{{- $_ := set $own $key $value -}}{{- end -}}{{- end -}}
{{- range $key, $value := $own -}}
  {{- if hasKey $keys $key -}}{{- fail (printf "config cannot set %s: the values listeners, http, authorization, objectStorage, mirror, schemaRegistry, argocd or pyroscope set it already" $key) -}}{{- end -}}
  {{- $_ := set $keys $key $value -}}
{{- end -}}

{{- range $key, $value := $keys -}}
{{- $text := include "kaas.text" (list (print "config." $key) $value) | replace "\\" "\\\\" -}}
{{- /* YAML takes the last three for line breaks. */ -}}
{{- range $character, $escape := dict "\n" `\n` "\r" `\r` "\t" `\t` "\f" `\f` "\u0085" `\u0085` "\u2028" `\u2028` "\u2029" `\u2029` -}}
  {{- $text = replace $character $escape $text -}}
{{- end -}}
{{ $key }}={{ if hasPrefix " " $text }}\{{ end }}{{ $text }}
{{ end -}}
{{- end -}}
