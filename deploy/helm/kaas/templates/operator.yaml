{{- $operator := list . "operator" -}}
{{- $secrets := (include "kaas.secretVolumes" $operator | fromJson).items -}}
{{- $config := dict "name" "config" "mountPath" "/etc/kaas" "readOnly" true -}}
{{- include "kaas.checkExtraVolumes" (list . "operator" (list $config)) -}}
{{- include "kaas.checkOperatorFiles" . -}}
apiVersion: apps/v1
kind: Deployment
metadata:
  name: {{ include "kaas.fullname" . }}-operator
  namespace: {{ .Release.Namespace | quote }}
  labels: {{- include "kaas.labels" $operator | nindent 4 }}
spec:
  replicas: {{ int .Values.operator.replicas }}
  selector:
    matchLabels: {{- include "kaas.selector" $operator | nindent 6 }}
  template:
    metadata: {{- include "kaas.podMetadata" $operator | nindent 6 }}
    spec:
      {{- include "kaas.podSettings" $operator | nindent 6 }}
      {{- include "kaas.tolerations" .Values.operator.tolerations | nindent 6 }}
      containers:
        - {{- include "kaas.container" $operator | nindent 10 }}
          env:
            - name: MY_POD_NAME
              valueFrom: {fieldRef: {fieldPath: metadata.name}}
            {{- with include "kaas.httpLogin" . }}{{ . | nindent 12 }}{{ end }}
            {{- with .Values.operator.env }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
          ports:
            - {name: http, containerPort: 8080}
          volumeMounts:
            - {name: {{ $config.name }}, mountPath: {{ $config.mountPath }}, readOnly: true}
            {{- range $secrets }}
            - {name: {{ .name }}, mountPath: {{ .path }}, readOnly: true}
            {{- end }}
            {{- with .Values.operator.extraVolumeMounts }}
            {{- toYaml . | nindent 12 }}
            {{- end }}
      volumes:
        {{- range $secrets }}
        - {name: {{ .name }}, secret: {{ toJson .secret }}}
        {{- end }}
        - name: {{ $config.name }}
          configMap: {name: {{ include "kaas.cluster" . }}-cluster-config}
        {{- with .Values.operator.extraVolumes }}
        {{- toYaml . | nindent 8 }}
        {{- end }}
