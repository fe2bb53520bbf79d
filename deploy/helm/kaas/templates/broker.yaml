{{- $name := include "kaas.fullname" . -}}
{{- $broker := list . "broker" -}}
{{- $secrets := (include "kaas.secretVolumes" $broker | fromJson).items -}}
{{- $access := include "kaas.storageAccess" $broker | fromJson -}}
{{- $listeners := (include "kaas.listeners" . | fromJson).items -}}
{{- if eq (toString .Values.enabled) "false" -}}
{{- fail (printf "enabled is false, which needs \"condition: %s.enabled\" on the dependency in a parent's Chart.yaml. To stop a cluster, set broker.replicas to 0" .Chart.Name) -}}
{{- end -}}
{{- if gt (int .Values.broker.replicas) 128 -}}
{{- fail (printf "broker.replicas is %d, and the chart allows at most 128" (int .Values.broker.replicas)) -}}
{{- end -}}
{{- $mounts := $access.mounts -}}
{{- $mirror := dict "name" "mirror-source" "mountPath" "/etc/kaas-mirror" "readOnly" true -}}
{{- if (.Values.mirror).sourceSecret -}}{{- $mounts = append $mounts $mirror -}}{{- end -}}
{{- include "kaas.checkExtraVolumes" (list . "broker" $mounts) -}}
{{- with lookup "apps/v1" "StatefulSet" .Release.Namespace $name -}}
{{- $installed := dig "metadata" "annotations" "kaas.io/cluster-name" $.Values.clusterName . -}}
{{- if ne $installed $.Values.clusterName -}}
{{- fail (printf "clusterName cannot change from %q to %q: the broker would lose sight of its topics" $installed $.Values.clusterName) -}}
{{- end -}}
{{- end -}}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ $name | quote }}
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "kaas.labels" $broker | nindent 4 }}
  annotations:
    kaas.io/cluster-name: {{ .Values.clusterName | quote }}
spec:
  replicas: {{ if (.Values.restore).enabled }}0{{ else }}{{ int .Values.broker.replicas }}{{ end }}
  serviceName: {{ $name }}-headless
  # With OrderedReady, an upgrade cannot replace a pod that a bad configuration keeps from becoming ready.
  podManagementPolicy: Parallel
  selector:
    matchLabels: {{- include "kaas.selector" $broker | nindent 6 }}
  template:
    metadata: {{- include "kaas.podMetadata" $broker | nindent 6 }}
    spec:
      {{- include "kaas.podSettings" $broker | nindent 6 }}
      {{- include "kaas.tolerations" .Values.broker.tolerations | nindent 6 }}
      topologySpreadConstraints:
        - maxSkew: 1
          topologyKey: kubernetes.io/hostname
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {{- include "kaas.selector" $broker | nindent 14 }}
      containers:
        - {{- include "kaas.container" $broker | nindent 10 }}
          env:
            - name: MY_POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            - name: MY_POD_IP
              valueFrom: {fieldRef: {fieldPath: status.podIP}}
            - name: POD_INDEX
              valueFrom: {fieldRef: {fieldPath: "metadata.labels['apps.kubernetes.io/pod-index']"}}
            - name: HOST_IP
              valueFrom: {fieldRef: {fieldPath: status.hostIP}}
            - name: KAFKA_ADVERTISED_LISTENERS
              value: "{{ range $i, $l := $listeners }}{{ if $i }},{{ end }}{{ $l.kafkaName }}://{{ replace "{broker}" "$(POD_INDEX)" $l.address }}{{ end }}"
            {{- $nodePorts := list }}
            {{- range $listeners }}{{ if eq .type "nodePort" }}{{ $nodePorts = append $nodePorts .kafkaName }}{{ end }}{{ end }}
            {{- with $nodePorts }}
            - {name: KAFKA_ADVERTISED_PORT_PER_NODE, value: {{ join "," . | quote }}}
            {{- end }}
            {{- if and .Values.pyroscope.enabled .Values.pyroscope.basicAuthSecret }}
            {{- range $variable, $key := dict "USER" "username" "PASSWORD" "password" }}
            - name: KAFKA_PROFILING_PYROSCOPE_BASIC_AUTH_{{ $variable }}
              valueFrom: {secretKeyRef: {name: {{ toJson $.Values.pyroscope.basicAuthSecret }}, key: {{ $key }}}}
            {{- end }}
            {{- end }}
            {{- with include "kaas.httpLogin" . }}{{ . | nindent 12 }}{{ end }}
            {{- with concat $access.env (.Values.broker.env | default list) }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          ports:
            - {name: http, containerPort: 8080}
            - {name: peer, containerPort: 9091}
            {{- if (.Values.schemaRegistry).enabled }}
            - {name: schema-registry, containerPort: 8081}
            {{- end }}
            {{- range $listeners }}
            - {name: {{ quote .name }}, containerPort: {{ int .port }}}
            {{- end }}
          volumeMounts:
            {{- toYaml $access.mounts | nindent 12 }}
            {{- range $secrets }}
            - {name: {{ .name }}, mountPath: {{ .path }}, readOnly: true}
            {{- end }}
            {{- if (.Values.mirror).sourceSecret }}
            - {name: {{ $mirror.name }}, mountPath: {{ $mirror.mountPath }}, readOnly: true}
            {{- end }}
            {{- with .Values.broker.extraVolumeMounts }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
      volumes:
        {{- with (.Values.mirror).sourceSecret }}
        - {name: {{ $mirror.name }}, secret: {secretName: {{ toJson . }}}}
        {{- end }}
        {{- range $secrets }}
        - {name: {{ .name }}, secret: {{ toJson .secret }}}
        {{- end }}
        {{- concat $access.volumes (.Values.broker.extraVolumes | default list) | toYaml | nindent 8 }}
