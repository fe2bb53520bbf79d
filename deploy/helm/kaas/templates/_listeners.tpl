{{/*
The listeners as JSON {"items": [...]}, checked and with defaults. Each also has:
  kafkaName  its name in the broker's configuration
  service    the Service that clients bootstrap from; for other types than internal, the prefix of each broker's Service
  inCluster  whether its clients are pods that connect to the chart's Services
  host       the advertised host, where {broker} stands for the broker's id
  address    the advertised host:port, where $(HOST_IP) stands for the address of the pod's node. For a node port,
             the broker adds its id to the port.
and the fields that kaas.listenerTargets and kaas.listenerSecurity add.
*/}}
{{- define "kaas.listeners" -}}
{{- $name := include "kaas.fullname" . -}}
{{- $items := list -}}
{{- $unstated := list -}}
{{- $replicas := max 1 (int .Values.broker.replicas) | int -}}
{{- $taken := dict "port 9091" "the traffic between brokers" "name peer" "the traffic between brokers" "port 8080" "the HTTP endpoint" "name http" "the HTTP endpoint" "name headless" "a Service of the chart" "name operator" "a Service of the chart" -}}
{{- if (.Values.schemaRegistry).enabled -}}
  {{- $_ := merge $taken (dict "port 8081" "the schema registry" "name schema-registry" "the schema registry") -}}
{{- end -}}
{{- range .Values.listeners -}}
  {{- $statesAuthentication := hasKey . "authentication" -}}
  {{- $l := merge (deepCopy .) (dict "type" "internal" "authentication" "none") -}}
  {{- $what := printf "listener %q" $l.name -}}
  {{- range $field := list "name" "port" -}}
    {{- if hasKey $l $field -}}
      {{- $claim := printf "%s %s" $field (include "kaas.text" (list $field (get $l $field))) -}}
      {{- if hasKey $taken $claim -}}{{- fail (printf "%s: the %s is taken by %s" $what $claim (get $taken $claim)) -}}{{- end -}}
      {{- $_ := set $taken $claim $what -}}
    {{- end -}}
  {{- end -}}
  {{- $foreign := list "loadBalancerIP" "loadBalancerClass" "loadBalancerSourceRanges" -}}
  {{- $host := $l.advertisedHost -}}
  {{- $port := $l.port -}}
  {{- $service := printf "%s-%s" $name $l.name -}}
  {{- if eq $l.type "internal" -}}
    {{- $foreign = concat $foreign (list "nodePort" "annotations" "externalTrafficPolicy") -}}
    {{- $service = $name -}}
    {{- $host = $host | default (printf "%s-{broker}.%s-headless.%s.svc.%s" $name $name $.Release.Namespace $.Values.clusterDomain) -}}
  {{- else if eq $l.type "clusterIP" -}}
    {{- $foreign = concat $foreign (list "nodePort" "externalTrafficPolicy") -}}
    {{- $host = $host | default (printf "%s-{broker}.%s.svc.%s" $service $.Release.Namespace $.Values.clusterDomain) -}}
  {{- else if eq $l.type "nodePort" -}}
    {{- $port = required (printf "%s: set nodePort (usually 30000 to 32767). The broker advertises it, so Kubernetes cannot choose it" $what) $l.nodePort -}}
    {{- $host = $host | default "$(HOST_IP)" -}}
    {{- range until $replicas -}}
      {{- $claim := printf "nodePort %d" (add $l.nodePort .) -}}
      {{- if hasKey $taken $claim -}}{{- fail (printf "%s: the %s is taken by %s. Each broker adds its id to nodePort" $what $claim (get $taken $claim)) -}}{{- end -}}
      {{- $_ := set $taken $claim $what -}}
    {{- end -}}
  {{- else -}}
    {{- $foreign = list -}}
    {{- $host = required (printf "%s: set advertisedHost to a DNS name that you point at the load balancer, or loadBalancerIP to a reserved address. The broker advertises it, and it is not known before the load balancer exists" $what) ($host | default $l.loadBalancerIP) -}}
  {{- end -}}
  {{- if and (gt $replicas 1) (ne $l.type "nodePort") (or $l.loadBalancerIP (not (contains "{broker}" $host))) -}}
    {{- fail (printf "%s: each broker needs its own address. Put {broker} into advertisedHost, as in kafka-{broker}.example.com, and do not set loadBalancerIP" $what) -}}
  {{- end -}}
  {{- if and (ne $l.type "internal") (gt (len (printf "%s-%d" $service (sub $replicas 1))) 63) -}}
    {{- fail (printf "%s: the names of its Services, %s-N, are longer than 63 characters; shorten the listener's name" $what $service) -}}
  {{- end -}}
  {{- if ne $l.type "clusterIP" -}}{{- $foreign = concat $foreign (list "bootstrapHost" "tlsRoute") -}}{{- end -}}
  {{- range $foreign -}}
    {{- if hasKey $l . -}}{{- fail (printf "%s: %s does not apply to the type %s" $what . $l.type) -}}{{- end -}}
  {{- end -}}
  {{- $_ := merge $l (dict "kafkaName" ($l.name | upper | replace "-" "_") "host" $host "service" $service) -}}
  {{- $_ := set $l "inCluster" (or (eq $l.type "internal") (and (eq $l.type "clusterIP") (not $l.advertisedHost))) -}}
  {{- include "kaas.listenerTargets" (list $l $replicas $taken) -}}
  {{- include "kaas.listenerSecurity" (list $ $l) -}}
  {{- if not (or $l.inCluster $l.requiresLogin $statesAuthentication) -}}{{- $unstated = append $unstated $what -}}{{- end -}}
  {{- /* Brackets are needed for IPv6 and allowed for IPv4; the node's address may be either. */ -}}
  {{- if or (contains ":" $host) (eq $host "$(HOST_IP)") -}}{{- $host = printf "[%s]" $host -}}{{- end -}}
  {{- $items = append $items (merge (dict "address" (printf "%s:%d" $host (int ($l.advertisedPort | default $port)))) $l) -}}
{{- end -}}
{{- with $unstated -}}
  {{- fail (printf "%s: clients outside the Kubernetes cluster would need no login. Add `authentication: scram-sha-512`, or `authentication: none` to admit everyone who reaches it" (join ", " .)) -}}
{{- end -}}
{{- dict "items" $items | toJson -}}
{{- end -}}

{{/*
Adds targets to a listener: {id, service, host} for each of its own Services, where the id is a broker's or
"bootstrap". Takes (list LISTENER REPLICAS TAKEN), and enters the Services and the routed addresses into TAKEN.
*/}}
{{- define "kaas.listenerTargets" -}}
{{- $l := index . 0 -}}
{{- $taken := index . 2 -}}
{{- $what := printf "listener %q" $l.name -}}
{{- $targets := list -}}
{{- if ne $l.type "internal" -}}
  {{- range until (index . 1) | toStrings -}}
    {{- $targets = append $targets (dict "id" . "service" (print $l.service "-" .) "host" (replace "{broker}" . $l.host)) -}}
  {{- end -}}
{{- end -}}
{{- if eq $l.type "clusterIP" -}}
  {{- if and (or $l.bootstrapHost $l.tlsRoute) (not $l.advertisedHost) -}}
    {{- fail (printf "%s: set advertisedHost to names that lead to the gateway, as in kafka-{broker}.example.com" $what) -}}
  {{- end -}}
  {{- $targets = append $targets (dict "id" "bootstrap" "service" $l.service "host" $l.bootstrapHost) -}}
{{- end -}}
{{- range $targets -}}
  {{- $claims := list (print "Service name " .service) -}}
  {{- if and (eq $l.type "clusterIP") .host -}}
    {{- $claims = append $claims (printf "address %s:%d" .host (int ($l.advertisedPort | default $l.port))) -}}
  {{- end -}}
  {{- range $claims -}}
    {{- if hasKey $taken . -}}{{- fail (printf "%s: the %s is taken by %s" $what . (get $taken .)) -}}{{- end -}}
    {{- $_ := set $taken . $what -}}
  {{- end -}}
{{- end -}}
{{- $_ := set $l "targets" $targets -}}
{{- end -}}
