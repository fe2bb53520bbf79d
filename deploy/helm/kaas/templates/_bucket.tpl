{{/*
What a pod needs to reach the bucket and the volumes, as JSON {env, mounts, volumes}; takes (list $ COMPONENT), where
the component is broker or restore. The values may be missing after `helm upgrade --reuse-values`.
*/}}
{{- define "kaas.storageAccess" -}}
{{- $root := first . -}}
{{- $bucket := $root.Values.objectStorage | default dict -}}
{{- $storage := $root.Values.storage -}}
{{- $env := list -}}
{{- $mounts := list (dict "name" "config" "mountPath" "/etc/kaas" "readOnly" true) (dict "name" "data" "mountPath" "/data") -}}
{{- $volumes := list
      (dict "name" "config" "configMap" (dict "name" (print (include "kaas.cluster" $root) "-cluster-config")))
      (dict "name" "data" "persistentVolumeClaim" (dict "claimName" ($storage.existingClaim | default (print (include "kaas.fullname" $root) "-data")))) -}}
{{- range $storage.pool -}}
  {{- $mounts = append $mounts (dict "name" (print "pool-" .name) "mountPath" (print "/pool/" .name)) -}}
  {{- $volumes = append $volumes (dict "name" (print "pool-" .name) "persistentVolumeClaim" (dict "claimName" .existingClaim)) -}}
{{- end -}}
{{- if or $bucket.url (eq (last .) "restore") -}}
  {{- $azure := include "kaas.azure" $root | fromJson -}}
  {{- if $azure.used -}}
    {{- $env = $azure.env -}}
  {{- else -}}
    {{- with $bucket.endpoint -}}{{- $env = append $env (dict "name" "AWS_ENDPOINT_URL" "value" .) -}}{{- end -}}
    {{- with $bucket.addressingStyle -}}{{- $env = append $env (dict "name" "AWS_S3_ADDRESSING_STYLE" "value" .) -}}{{- end -}}
    {{- with $bucket.region -}}{{- $env = append $env (dict "name" "AWS_REGION" "value" .) -}}{{- end -}}
    {{- with $secret := $bucket.credentialsSecret -}}
      {{- range list "AWS_ACCESS_KEY_ID" "AWS_SECRET_ACCESS_KEY" -}}
        {{- $env = append $env (dict "name" . "valueFrom" (dict "secretKeyRef" (dict "name" $secret "key" .))) -}}
      {{- end -}}
    {{- end -}}
  {{- end -}}
  {{- with $bucket.caSecret -}}
    {{- $env = append $env (dict "name" (ternary "SSL_CERT_FILE" "AWS_CA_BUNDLE" $azure.used) "value" "/etc/kaas-bucket-ca/ca.crt") -}}
    {{- $mounts = append $mounts (dict "name" "bucket-ca" "mountPath" "/etc/kaas-bucket-ca" "readOnly" true) -}}
    {{- $volumes = append $volumes (dict "name" "bucket-ca" "secret" (dict "secretName" . "items" (list (dict "key" "ca.crt" "path" "ca.crt")))) -}}
  {{- end -}}
{{- end -}}
{{- if and $bucket.url (eq (last .) "broker") -}}
  {{- $mounts = append $mounts (dict "name" "cache" "mountPath" "/cache") -}}
  {{- $volumes = append $volumes (set (deepCopy (($bucket.cache).volume | default (dict "emptyDir" dict))) "name" "cache") -}}
{{- end -}}
{{- dict "env" $env "mounts" $mounts "volumes" $volumes | toJson -}}
{{- end -}}

{{/* Adds the keys of objectStorage to a dict; takes (list $ DICT). */}}
{{- define "kaas.bucketKeys" -}}
{{- $values := (first .).Values -}}
{{- $keys := last . -}}
{{- $bucket := $values.objectStorage | default dict -}}
{{- if $bucket.url -}}
  {{- $size := ($bucket.cache).size | default "1Gi" -}}
  {{- $bytes := mul (regexFind "^[0-9]+" $size) (ternary 1073741824 1048576 (hasSuffix "Gi" $size)) -}}
  {{- if lt $bytes 16777216 -}}{{- fail "objectStorage.cache.size must be at least 16Mi" -}}{{- end -}}
  {{- $_ := merge $keys (dict "object.storage.url" $bucket.url "object.storage.cache.dir" "/cache" "object.storage.cache.bytes" $bytes) -}}
  {{- if $bucket.tiering -}}{{- $_ := set $keys "remote.log.storage.system.enable" true -}}{{- end -}}
{{- else if $bucket.tiering -}}
  {{- fail "objectStorage.tiering needs objectStorage.url" -}}
{{- else if and (or $bucket.endpoint $bucket.credentialsSecret) (not ($values.restore).url) -}}
  {{- fail "objectStorage has an endpoint or credentials, but no backup is made without objectStorage.url" -}}
{{- end -}}
{{- end -}}
