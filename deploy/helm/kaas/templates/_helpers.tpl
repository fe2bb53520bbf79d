{{/* Not .Chart.Name, which follows an alias: the selectors of an installed release cannot change. */}}
{{- define "kaas.name" -}}
{{- .Values.nameOverride | default "kaas" -}}
{{- end -}}

{{/* The prefix of object names. It leaves room for a listener's name within the 63 characters of a Service name. */}}
{{- define "kaas.fullname" -}}
{{- $app := include "kaas.name" . -}}
{{- $name := .Values.fullnameOverride | default (ternary .Release.Name (printf "%s-%s" .Release.Name $app) (contains $app .Release.Name)) -}}
{{- if not (regexMatch "^[a-z]([-a-z0-9]{0,44}[a-z0-9])?$" $name) -}}
{{- fail (printf "%q cannot be the prefix of Service names: set fullnameOverride to at most 46 lower-case letters, digits and \"-\", with a letter first" $name) -}}
{{- end -}}
{{- $name -}}
{{- end -}}

{{/* The name of the KafkaCluster, and the prefix of the Leases and Secrets that kaas creates. */}}
{{- define "kaas.cluster" -}}
{{- .Values.clusterName | default "kaas" -}}
{{- end -}}

{{/* The next four templates take (list $ COMPONENT). */}}
{{- define "kaas.selector" -}}
app.kubernetes.io/name: {{ include "kaas.name" (first .) | toYaml }}
app.kubernetes.io/instance: {{ (first .).Release.Name | quote }}
app.kubernetes.io/component: {{ last . }}
{{- end -}}

{{- define "kaas.labels" -}}
{{- $root := first . -}}
{{ include "kaas.selector" . }}
app.kubernetes.io/managed-by: {{ $root.Release.Service }}
helm.sh/chart: {{ printf "%s-%s" $root.Chart.Name $root.Chart.Version | replace "+" "_" }}
{{- end -}}

{{- define "kaas.podMetadata" -}}
{{- $root := first . -}}
{{- $values := get $root.Values (last .) -}}
{{- $selector := include "kaas.selector" . | fromYaml -}}
{{- range $key, $_ := $values.podLabels -}}
{{- if hasKey $selector $key -}}{{- fail (printf "podLabels cannot set %s: the chart selects its pods by that label" $key) -}}{{- end -}}
{{- end -}}
{{- $labels := merge $selector $values.podLabels -}}
{{- /* The checksum replaces the pods when the configuration changes. */ -}}
{{- $annotations := dict "checksum/config" (include "kaas.properties" $root | sha256sum) -}}
{{- with and (eq (last .) "broker") (include "kaas.azure" $root | fromJson).identity -}}
  {{- $_ := set $labels "azure.workload.identity/use" "true" -}}
  {{- /* Azure's webhook reads the service account only when a pod is created. */ -}}
  {{- $_ := set $annotations "checksum/identity" (toJson . | sha256sum) -}}
{{- end -}}
labels: {{- toYaml $labels | nindent 2 }}
annotations: {{- merge $annotations $values.podAnnotations | toYaml | nindent 2 }}
{{- end -}}

{{- define "kaas.podSettings" -}}
{{- $root := first . -}}
{{- $values := get $root.Values (last .) -}}
serviceAccountName: {{ include "kaas.fullname" $root }}-{{ last . }}
{{- /* A Service named kafka-something would add KAFKA_ variables, which kaas reads as configuration. */}}
enableServiceLinks: false
terminationGracePeriodSeconds: {{ int $values.terminationGracePeriodSeconds }}
{{- $context := deepCopy ($root.Values.podSecurityContext | default dict) }}
{{- $openShift := toString $root.Values.openShift }}
{{- if or (eq $openShift "true") (and (ne $openShift "false") ($root.Capabilities.APIVersions.Has "security.openshift.io/v1")) }}
{{- /* OpenShift assigns ids from the range of the namespace and refuses others. */}}
{{- range $key := list "runAsUser" "runAsGroup" "fsGroup" }}
{{- if eq (int (get $context $key)) 65532 }}{{ $_ := unset $context $key }}{{ end }}
{{- end }}
{{- end }}
securityContext: {{- toYaml $context | nindent 2 }}
{{- with $root.Values.image.pullSecrets }}
imagePullSecrets:
  {{- range . }}
  - name: {{ toJson . }}
  {{- end }}
{{- end }}
{{- range $key := list "nodeSelector" "affinity" "priorityClassName" }}
{{- with get $values $key }}
{{ dict $key . | toYaml }}
{{- end }}
{{- end }}
{{- end -}}

{{/*
Takes the user's tolerations, and shortens Kubernetes' 300 s on a lost node unless they cover that taint.
This cannot start a second broker: a StatefulSet replaces a pod only when the old one is gone.
It does not depend on broker.replicas, because scaling must not restart the brokers.
*/}}
{{- define "kaas.tolerations" -}}
{{- $own := . | default list -}}
{{- $all := $own -}}
{{- range $taint := list "node.kubernetes.io/not-ready" "node.kubernetes.io/unreachable" -}}
  {{- $covered := false -}}
  {{- range $own -}}
    {{- if and (has (.key | default "") (list "" $taint)) (has (.effect | default "") (list "" "NoExecute")) -}}
      {{- $covered = true -}}
    {{- end -}}
  {{- end -}}
  {{- if not $covered -}}
    {{- $all = append $all (dict "key" $taint "operator" "Exists" "effect" "NoExecute" "tolerationSeconds" 30) -}}
  {{- end -}}
{{- end -}}
{{ dict "tolerations" $all | toYaml }}
{{- end -}}

{{- define "kaas.image" -}}
{{- $image := .Values.image -}}
{{- if $image.digest -}}
image: {{ printf "%s@%s" $image.repository $image.digest | toJson }}
{{- else -}}
image: {{ printf "%s:%s" $image.repository (include "kaas.text" (list "image.tag" ($image.tag | default .Chart.AppVersion))) | toJson }}
{{- end }}
imagePullPolicy: {{ $image.pullPolicy }}
{{- end -}}

{{/* What the containers of broker and operator share. Takes (list $ COMPONENT). */}}
{{- define "kaas.container" -}}
{{- $root := first . -}}
{{- $values := get $root.Values (last .) -}}
name: {{ last . }}
{{ include "kaas.image" $root }}
args: [{{ last . }}, /etc/kaas/server.properties]
securityContext: {{- toYaml $root.Values.securityContext | nindent 2 }}
{{- with $values.resources }}
resources: {{- toYaml . | nindent 2 }}
{{- end }}
{{- /* /readyz also fails for causes that a restart does not cure, so only readiness asks it. */}}
{{- $scheme := ternary (dict) (dict "scheme" "HTTPS") (empty ($root.Values.http).tlsSecret) }}
{{- range $probe, $path := dict "startupProbe" "/healthz" "livenessProbe" "/healthz" "readinessProbe" "/readyz" }}
{{ $probe }}: {{- merge (dict "httpGet" (merge (dict "path" $path "port" "http") $scheme)) (get $values $probe | default dict) | toYaml | nindent 2 }}
{{- end }}
{{- end -}}
