{{/*
Checks the TLS and logins of a listener; takes (list $ LISTENER). It fills in the defaults of tls and adds:
  protocol       its security protocol
  mechanisms     its SASL mechanisms
  requiresLogin  whether it refuses anonymous clients
  keys           its lines of server.properties
*/}}
{{- define "kaas.listenerSecurity" -}}
{{- $root := first . -}}
{{- $l := last . -}}
{{- $what := printf "listener %q" $l.name -}}
{{- $logins := $l.authentication -}}
{{- if kindIs "string" $logins -}}{{- $logins = list $logins -}}{{- end -}}
{{- $keys := dict -}}

{{- if hasKey $l "tls" -}}
  {{- $tls := $l.tls -}}
  {{- if $tls.issuerRef -}}
    {{- $_ := set $tls "secretName" ($tls.secretName | default (printf "%s-%s-tls" (include "kaas.fullname" $root) $l.name)) -}}
    {{- if and (eq $l.host "$(HOST_IP)") (not $tls.ipAddresses) -}}
      {{- fail (printf "%s: the certificate must name the advertised host; set advertisedHost, or tls.ipAddresses to the nodes' addresses" $what) -}}
    {{- end -}}
  {{- else if not $tls.secretName -}}
    {{- fail (printf "%s: tls needs secretName or issuerRef" $what) -}}
  {{- else if or $tls.dnsNames $tls.ipAddresses -}}
    {{- fail (printf "%s: tls.dnsNames and tls.ipAddresses need tls.issuerRef" $what) -}}
  {{- end -}}
  {{- $_ := merge $keys (dict "ssl.keystore.type" "PEM" "ssl.keystore.location" (print "/etc/kaas-tls/" $l.name)) -}}
  {{- if $tls.clientCASecret -}}
    {{- $_ := set $tls "clientAuth" ($tls.clientAuth | default "required") -}}
    {{- $_ := merge $keys (dict "ssl.client.auth" $tls.clientAuth
          "ssl.truststore.type" "PEM" "ssl.truststore.location" (printf "/etc/kaas-client-ca/%s/ca.crt" $l.name)) -}}
  {{- else if $tls.clientAuth -}}
    {{- fail (printf "%s: tls.clientAuth needs tls.clientCASecret" $what) -}}
  {{- end -}}
{{- end -}}
{{- if and (has "tls" $logins) (not ($l.tls).clientCASecret) -}}
  {{- fail (printf "%s: the authentication tls needs tls.clientCASecret" $what) -}}
{{- end -}}

{{- $mechanisms := list -}}
{{- range without $logins "none" "tls" -}}
  {{- $mechanisms = append $mechanisms (ternary "OAUTHBEARER" (upper .) (has . (list "oauth" "service-account"))) -}}
{{- end -}}
{{- /* SCRAM-SHA-512 is the broker's default, which config can override. */ -}}
{{- if without $mechanisms "SCRAM-SHA-512" -}}{{- $_ := set $keys "sasl.enabled.mechanisms" $mechanisms -}}{{- end -}}

{{- $oauth := $l.oauth | default dict -}}
{{- $prefix := "oauthbearer.sasl.oauthbearer." -}}
{{- if has "service-account" $logins -}}
  {{- if has "oauth" $logins -}}{{- fail (printf "%s: oauth and service-account need a listener each" $what) -}}{{- end -}}
  {{- /* Only the API server is sent the broker's own token. */ -}}
  {{- if not $oauth.jwksUrl -}}
    {{- $_ := set $keys (print $prefix "jwks.endpoint.ca.location") "/var/run/secrets/kubernetes.io/serviceaccount/ca.crt" -}}
    {{- $_ := set $keys (print $prefix "jwks.endpoint.token.location") "/var/run/secrets/kubernetes.io/serviceaccount/token" -}}
  {{- end -}}
  {{- $oauth = merge $oauth (dict "jwksUrl" "https://kubernetes.default.svc/openid/v1/jwks" "audience" "kaas"
        "issuer" (print "https://kubernetes.default.svc." $root.Values.clusterDomain)) -}}
{{- end -}}
{{- if has "OAUTHBEARER" $mechanisms -}}
  {{- range $field, $key := dict "jwksUrl" "jwks.endpoint.url" "issuer" "expected.issuer" "audience" "expected.audience" -}}
    {{- $_ := set $keys (print $prefix $key) (required (printf "%s: the authentication oauth needs oauth.%s" $what $field) (get $oauth $field)) -}}
  {{- end -}}
  {{- with $oauth.usernameClaim -}}{{- $_ := set $keys (print $prefix "sub.claim.name") . -}}{{- end -}}
{{- else if $oauth -}}
  {{- fail (printf "%s: oauth needs the authentication oauth or service-account" $what) -}}
{{- end -}}

{{- $prefixed := dict -}}
{{- range $key, $value := $keys -}}{{- $_ := set $prefixed (printf "listener.name.%s.%s" (lower $l.kafkaName) $key) $value -}}{{- end -}}
{{- $_ := set $l "keys" $prefixed -}}
{{- $_ := set $l "mechanisms" $mechanisms -}}
{{- $_ := set $l "requiresLogin" (or (not (empty $mechanisms)) (eq (($l.tls).clientAuth | default "") "required")) -}}
{{- $_ := set $l "protocol" (print (ternary "" "SASL_" (empty $mechanisms)) (ternary "SSL" "PLAINTEXT" (hasKey $l "tls"))) -}}
{{- end -}}

{{/*
The Secrets that a pod mounts, as JSON {"items": [{name, path, secret}]}; takes (list $ COMPONENT). They are mounted as
directories, because the kubelet does not update a subPath. The operator gets no listener's key.
*/}}
{{- define "kaas.secretVolumes" -}}
{{- $root := first . -}}
{{- $items := list -}}
{{- with ($root.Values.http).tlsSecret -}}
  {{- $items = append $items (dict "name" "tls-http" "path" "/etc/kaas-tls/http" "secret" (dict "secretName" .)) -}}
{{- end -}}
{{- if eq (last .) "broker" -}}
  {{- range $l := (include "kaas.listeners" $root | fromJson).items -}}
    {{- with ($l.tls).secretName -}}
      {{- $items = append $items (dict "name" (print "tls-" $l.name) "path" (print "/etc/kaas-tls/" $l.name) "secret" (dict "secretName" .)) -}}
    {{- end -}}
    {{- with ($l.tls).clientCASecret -}}
      {{- /* The Secret may also hold the authority's private key. */ -}}
      {{- $secret := dict "secretName" . "items" (list (dict "key" "ca.crt" "path" "ca.crt")) -}}
      {{- $items = append $items (dict "name" (print "client-ca-" $l.name) "path" (print "/etc/kaas-client-ca/" $l.name) "secret" $secret) -}}
    {{- end -}}
  {{- end -}}
{{- end -}}
{{- dict "items" $items | toJson -}}
{{- end -}}

{{/* The variables that give the HTTP endpoint its login. */}}
{{- define "kaas.httpLogin" -}}
{{- with (.Values.http).basicAuthSecret -}}
- name: HTTP_USERNAME
  valueFrom: {secretKeyRef: {name: {{ toJson . }}, key: username}}
- name: HTTP_PASSWORD
  valueFrom: {secretKeyRef: {name: {{ toJson . }}, key: password}}
- name: KAFKA_HTTP_AUTH_USERS
  value: "$(HTTP_USERNAME):$(HTTP_PASSWORD)"
{{- end -}}
{{- end -}}
