{{/*
Checks the values for Azure Blob Storage, and returns as JSON:
  used      whether the bucket is in Azure
  env       the variables of a pod that opens it
  identity  the annotations of the brokers' service account for workload identity
*/}}
{{- define "kaas.azure" -}}
{{- $bucket := .Values.objectStorage | default dict -}}
{{- $restore := .Values.restore | default dict -}}
{{- $azure := $bucket.azure | default dict -}}
{{- $ids := $azure.workloadIdentity | default dict -}}
{{- range $name, $url := dict "objectStorage.url" $bucket.url "restore.url" $restore.url -}}
  {{- if contains "?" ($url | default "") -}}
    {{- fail (printf "%s cannot have a query; put a SAS or other credentials into objectStorage.credentialsSecret" $name) -}}
  {{- end -}}
{{- end -}}
{{- $used := hasPrefix "azblob://" ($bucket.url | default $restore.url | default "") -}}
{{- if and $restore.enabled $restore.url (ne $used (hasPrefix "azblob://" ($restore.url | default ""))) -}}
  {{- fail "restore.url and objectStorage.url share the endpoint and the credentials, so both must be s3:// or both azblob://; set objectStorage.url after the restore" -}}
{{- end -}}
{{- $env := list -}}
{{- $identity := dict -}}

{{- if $used -}}
  {{- include "kaas.checkAzure" . -}}
  {{- range $name, $value := dict "AZURE_STORAGE_ACCOUNT" $azure.account "AZURE_STORAGE_SERVICE_ENDPOINT" $bucket.endpoint -}}
    {{- if $value -}}{{- $env = append $env (dict "name" $name "value" $value) -}}{{- end -}}
  {{- end -}}
  {{- with $bucket.credentialsSecret -}}
    {{- $key := $azure.credentialsKey | default "AZURE_STORAGE_KEY" -}}
    {{- $env = append $env (dict "name" $key "valueFrom" (dict "secretKeyRef" (dict "name" . "key" $key))) -}}
  {{- end -}}
  {{- with $ids.clientId -}}{{- $_ := set $identity "azure.workload.identity/client-id" . -}}{{- end -}}
  {{- with $ids.tenantId -}}{{- $_ := set $identity "azure.workload.identity/tenant-id" . -}}{{- end -}}
  {{- range $key, $_ := $identity -}}
    {{- if hasKey ($bucket.serviceAccountAnnotations | default dict) $key -}}
      {{- fail (printf "objectStorage.serviceAccountAnnotations cannot set %s: it follows from objectStorage.azure.workloadIdentity" $key) -}}
    {{- end -}}
  {{- end -}}
{{- else if or $azure.account $azure.credentialsKey $ids.clientId $ids.tenantId -}}
  {{- fail "objectStorage.azure needs an objectStorage.url of the form azblob://container/prefix" -}}
{{- end -}}
{{- dict "used" $used "env" $env "identity" $identity | toJson -}}
{{- end -}}

{{/* Requires an account and one kind of credentials. broker.env may supply either. */}}
{{- define "kaas.checkAzure" -}}
{{- $bucket := .Values.objectStorage | default dict -}}
{{- $azure := $bucket.azure | default dict -}}
{{- $ids := $azure.workloadIdentity | default dict -}}
{{- $env := dict -}}
{{- range .Values.broker.env -}}{{- $_ := set $env (toString .name) true -}}{{- end -}}
{{- range list "region" "addressingStyle" -}}
  {{- if get $bucket . -}}{{- fail (printf "objectStorage.%s does not apply to azblob://; remove it" .) -}}{{- end -}}
{{- end -}}

{{- $inEnv := or $env.AZURE_STORAGE_KEY $env.AZURE_STORAGE_SAS_TOKEN $env.AZURE_STORAGE_CONNECTION_STRING $env.AZURE_FEDERATED_TOKEN_FILE -}}
{{- if and $ids.tenantId (not $ids.clientId) -}}
  {{- fail "objectStorage.azure.workloadIdentity.tenantId needs clientId" -}}
{{- else if and $azure.credentialsKey (not $bucket.credentialsSecret) -}}
  {{- fail "objectStorage.azure.credentialsKey needs objectStorage.credentialsSecret" -}}
{{- else if and $bucket.credentialsSecret $ids.clientId -}}
  {{- fail "objectStorage has both credentialsSecret and azure.workloadIdentity; remove one" -}}
{{- else if not (or $bucket.credentialsSecret $ids.clientId $inEnv) -}}
  {{- fail "azblob:// needs credentials: set objectStorage.credentialsSecret or objectStorage.azure.workloadIdentity.clientId" -}}
{{- end -}}

{{- if or (eq (toString $azure.credentialsKey) "AZURE_STORAGE_CONNECTION_STRING") $env.AZURE_STORAGE_CONNECTION_STRING -}}
  {{- if or $azure.account $bucket.endpoint -}}
    {{- fail "a connection string names the account and the endpoint; remove objectStorage.azure.account and objectStorage.endpoint" -}}
  {{- end -}}
{{- else if not (or $azure.account $env.AZURE_STORAGE_ACCOUNT) -}}
  {{- fail "azblob:// needs objectStorage.azure.account, the name of the storage account" -}}
{{- end -}}
{{- if contains "?" ($bucket.endpoint | default "") -}}
  {{- fail "objectStorage.endpoint cannot have a query; put a SAS into objectStorage.credentialsSecret" -}}
{{- end -}}
{{- end -}}
