{{- /* The Job has the brokers' account, configuration and volumes. broker.yaml stops the brokers while it exists. */ -}}
{{- define "kaas.restorePod" -}}
{{- $restore := .Values.restore -}}
{{- $access := include "kaas.storageAccess" (list . "restore") | fromJson -}}
{{- include "kaas.checkExtraVolumes" (list . "broker" $access.mounts) -}}
{{- $url := required "restore.enabled needs objectStorage.url or restore.url" ($restore.url | default (.Values.objectStorage).url) -}}
{{- $args := list "restore" $url "--kubernetes" "--config" "/etc/kaas/server.properties" -}}
{{- with $restore.at -}}{{- $args = append $args (print "--at=" (include "kaas.text" (list "restore.at" .))) -}}{{- end -}}
{{- range $flag, $set := dict "--copy" $restore.copy "--force" $restore.force "--skip-damaged" $restore.skipDamaged -}}
  {{- if $set -}}{{- $args = append $args $flag -}}{{- end -}}
{{- end -}}
{{- /* Without --copy it takes the prefix from the cluster that writes to it. */ -}}
{{- if and (ne (trimSuffix "/" $url) (trimSuffix "/" ((.Values.objectStorage).url | default ""))) (not $restore.copy) -}}
  {{- fail "restore.url is not this release's objectStorage.url: set restore.copy for a drill, or objectStorage.url to take that cluster's place" -}}
{{- end -}}
{{- $metadata := include "kaas.podMetadata" (list . "broker") | fromYaml -}}
{{- $_ := set $metadata.labels "app.kubernetes.io/component" "restore" -}}
metadata: {{- toYaml $metadata | nindent 2 }}
spec:
  {{- include "kaas.podSettings" (list . "broker") | nindent 2 }}
  {{- /* Not the brokers' short tolerations: an eviction would interrupt the restore. */}}
  {{- with .Values.broker.tolerations }}
  tolerations: {{ toJson . }}
  {{- end }}
  restartPolicy: Never
  containers:
    - name: restore
      {{- include "kaas.image" . | nindent 6 }}
      args: {{ toJson $args }}
      securityContext: {{- toYaml .Values.securityContext | nindent 8 }}
      resources: {{ toJson (.Values.broker.resources | default dict) }}
      env: {{ concat $access.env (.Values.broker.env | default list) | default list | toJson }}
      volumeMounts: {{ concat $access.mounts (.Values.broker.extraVolumeMounts | default list) | toJson }}
  volumes: {{ concat $access.volumes (.Values.broker.extraVolumes | default list) | toJson }}
{{- end -}}

{{- if (.Values.restore).enabled -}}
{{- $pod := include "kaas.restorePod" . -}}
apiVersion: batch/v1
kind: Job
metadata:
  {{- /* The pod of a Job cannot change, so other values make another Job. */}}
  name: {{ include "kaas.fullname" . }}-restore-{{ sha256sum $pod | trunc 8 }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "kaas.labels" (list . "restore") | nindent 4 }}
spec:
  # The first attempts fail while brokers are still stopping. An interrupted restore can be run again.
  backoffLimit: 4
  template: {{- $pod | nindent 4 }}
{{- end }}
