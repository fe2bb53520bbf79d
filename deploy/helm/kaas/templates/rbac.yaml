{{/* The rules for topics, users and schemas, in the own namespace and in watched ones. Takes COMPONENT. */}}
{{- define "kaas.sharedRules" -}}
{{- if eq . "broker" -}}
- apiGroups: [kaas.io]
  resources: [kafkatopics, kafkausers]
  verbs: [get, list, watch, create, patch, delete]
# Brokers register schemas, and so write their status. kaas apply and a restore write the rest.
- apiGroups: [kaas.io]
  resources: [kafkaschemas]
  verbs: [get, list, watch, create, patch, delete]
- apiGroups: [kaas.io]
  resources: [kafkaschemas/status]
  verbs: [patch]
{{- else -}}
- apiGroups: [kaas.io]
  resources: [kafkatopics, kafkausers, kafkaschemas]
  verbs: [get, list, watch]
- apiGroups: [kaas.io]
  resources: [kafkatopics/status, kafkausers/status]
  verbs: [patch]
# Users' passwords. The operator creates a missing Secret, and patches only the sasl.jaas.config that it has generated.
- apiGroups: [""]
  resources: [secrets]
  verbs: [get, list, watch, create, patch]
- apiGroups: [""]
  resources: [events]
  verbs: [create, patch]
{{- end -}}
{{- end -}}

{{/* The further rules in the own namespace. Takes (list $ COMPONENT). */}}
{{- define "kaas.ownRules" -}}
{{- $cluster := include "kaas.cluster" (first .) -}}
{{- $keys := list -}}
{{- range until 8 -}}{{- $keys = append $keys (printf "%s-scram-keys-%d" $cluster .) -}}{{- end -}}
{{- if eq (last .) "broker" -}}
- apiGroups: [kaas.io]
  resources: [kafkabrokerconfigs, kafkagroupconfigs, kafkaclientmetrics, kafkaquotas]
  verbs: [get, list, watch, create, patch, delete]
- apiGroups: [""]
  resources: [secrets]
  resourceNames: {{ toJson $keys }}
  verbs: [get, list, watch]
- apiGroups: [""]
  resources: [secrets]
  resourceNames: [{{ $cluster }}-broker-passwords]
  verbs: [get, patch]
- apiGroups: [coordination.k8s.io]
  resources: [leases]
  # Not only the current replicas: a broker that is scaled away needs its Lease until it has handed over.
  resourceNames: [{{ $cluster }}-controller, {{ $cluster }}-placement{{ range until 128 }}, {{ $cluster }}-broker-{{ . }}{{ end }}]
  verbs: [get, create, patch, update]
- apiGroups: [coordination.k8s.io]
  resources: [leases]
  verbs: [list, watch, create]
{{- else -}}
- apiGroups: [kaas.io]
  resources: [kafkabrokerconfigs, kafkagroupconfigs, kafkaclientmetrics, kafkaquotas]
  verbs: [get, list, watch]
- apiGroups: [kaas.io]
  resources: [kafkabrokerconfigs/status, kafkagroupconfigs/status, kafkaclientmetrics/status, kafkaquotas/status]
  verbs: [patch]
- apiGroups: [""]
  resources: [secrets]
  resourceNames: {{ toJson $keys }}
  verbs: [update]
- apiGroups: [coordination.k8s.io]
  resources: [leases]
  resourceNames: [{{ $cluster }}-operator]
  verbs: [get, update]
- apiGroups: [coordination.k8s.io]
  resources: [leases]
  verbs: [list, watch, create]
- apiGroups: [kaas.io]
  resources: [kafkaclusters]
  verbs: [get, list, watch, create]
- apiGroups: [kaas.io]
  resources: [kafkaclusters/status]
  verbs: [patch]
{{- end -}}
{{- end -}}

{{- $name := include "kaas.fullname" . -}}
{{- $home := .Release.Namespace -}}
{{- $bucketAnnotations := merge (include "kaas.azure" . | fromJson).identity ((.Values.objectStorage).serviceAccountAnnotations | default dict) -}}
{{- /* The empty namespace stands for a ClusterRole. */ -}}
{{- $namespaces := prepend (ternary (list "") (without .Values.watchNamespaces $home) (has "*" .Values.watchNamespaces)) $home -}}
{{- range $component := list "broker" "operator" }}
{{- $account := printf "%s-%s" $name $component }}
{{- $labels := include "kaas.labels" (list $ $component) }}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $account }}
  namespace: {{ quote $home }}
  labels: {{- $labels | nindent 4 }}
  {{- with and (eq $component "broker") $bucketAnnotations }}
  annotations: {{ toJson . }}
  {{- end }}
{{- range $namespace := $namespaces }}
{{- $kind := ternary "ClusterRole" "Role" (empty $namespace) }}
{{- /* Releases of one name in two namespaces may watch the same third one. */}}
{{- $role := ternary $account (printf "%s.%s" $home $account) (eq $namespace $home) }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: {{ $kind }}
metadata:
  name: {{ $role }}
  {{- with $namespace }}
  namespace: {{ quote . }}
  {{- end }}
  labels: {{- $labels | nindent 4 }}
rules:
  {{- include "kaas.sharedRules" $component | nindent 2 }}
  {{- if eq $namespace $home }}
  {{- include "kaas.ownRules" (list $ $component) | nindent 2 }}
  {{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: {{ $kind }}Binding
metadata:
  name: {{ $role }}
  {{- with $namespace }}
  namespace: {{ quote . }}
  {{- end }}
  labels: {{- $labels | nindent 4 }}
roleRef: {apiGroup: rbac.authorization.k8s.io, kind: {{ $kind }}, name: {{ $role }}}
subjects:
  - {kind: ServiceAccount, name: {{ $account }}, namespace: {{ quote $home }}}
{{- end }}
{{- end }}
