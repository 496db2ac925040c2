{{- define "rollcall.anyAddress" -}}
{{ ternary "[::]" "0.0.0.0" .Values.ipv6 }}
{{- end }}

{{/* Takes the root and the member. */}}
{{- define "rollcall.memberConfig" -}}
{{- $root := first . -}}
{{- $member := last . -}}
{{- $values := $root.Values -}}
{{- $config := deepCopy $values.config -}}
{{- $initial := list -}}
{{- range include "rollcall.members" $root | fromJsonArray -}}
  {{- if ternary .isVoter (eq .id $member.id) $member.isVoter -}}
    {{- $initial = append $initial (dict "id" .id "peer" (printf "%s:7401" .host) "client" (printf "%s:7400" .host)) -}}
  {{- end -}}
{{- end -}}
{{- $_ := set $config "memberId" $member.id -}}
{{- /* Not the root of the volume, which may have a lost+found. */ -}}
{{- $_ := set $config "dataDirectory" "/var/lib/rollcall/data" -}}
{{- $_ := set $config "initialMembers" $initial -}}
{{- $_ := set $config "rejoin" (or (gt (len $initial) 1) (not $member.isVoter)) -}}
{{- if not $member.isVoter -}}
  {{- $_ := set $config "join" (include "rollcall.servers" $root | splitList ",") -}}
  {{- $_ := set $config "learner" true -}}
{{- else if $values.backup.enabled -}}
  {{- $_ := set $config "backup" (dict "directory" "/var/backups/rollcall" "every" $values.backup.every "keep" $values.backup.keep) -}}
{{- end -}}

{{- $listen := default dict $config.listen -}}
{{- range $name, $port := dict "client" 7400 "peer" 7401 "http" 7402 "web" 7403 -}}
  {{- $_ := set $listen $name (printf "%s:%d" (include "rollcall.anyAddress" $root) $port) -}}
{{- end -}}
{{- $names := concat (include "rollcall.serviceNames" $root | fromJsonArray) (default list $listen.webNames) -}}
{{- $names = append $names (printf "%s.%s" $member.host $values.clusterDomain) -}}
{{- if $values.ingress.enabled }}{{ $names = append $names $values.ingress.host }}{{ end -}}
{{- range $values.tls.certManager.dnsNames }}{{ if not (hasPrefix "*" .) }}{{ $names = append $names . }}{{ end }}{{ end -}}
{{- $_ := set $listen "webNames" (uniq $names) -}}
{{- $_ := set $config "listen" $listen -}}

{{- $tls := default dict $config.tls -}}
{{- range $name, $file := dict "certificate" "member.crt" "key" "member.key" "memberCa" "members-ca.crt" "clientCa" "clients-ca.crt" -}}
  {{- $_ := set $tls $name (printf "/run/secrets/rollcall/%s" $file) -}}
{{- end -}}
{{- /* A sidecar and `kubectl port-forward` connect from a loopback address. */ -}}
{{- $_ := set $tls "localPlaintext" false -}}
{{- $_ := set $config "tls" $tls -}}

{{- $administrators := append (default list $values.auth.administrators) "cert:rollcall-helm" | uniq -}}
{{- $auth := dict "enforce" $values.auth.enforce "administrators" $administrators -}}
{{- with $values.auth.jwt }}{{ $_ := set $auth "jwt" . }}{{ end -}}
{{- if $values.auth.oidc.issuer -}}
  {{- $given := $values.auth.oidc -}}
  {{- $oidc := omit $given "existingSecret" "keyKey" "clientSecretKey" "caKey" -}}
  {{- range $name, $entry := dict "keyFile" $given.keyKey "clientSecretFile" $given.clientSecretKey "ca" $given.caKey -}}
    {{- if $entry }}{{ $_ := set $oidc $name (printf "/run/secrets/oidc/%s" $entry) }}{{ end -}}
  {{- end -}}
  {{- $_ := set $auth "oidc" $oidc -}}
{{- end -}}
{{- $_ := set $config "auth" $auth -}}
{{- toYaml $config -}}
{{- end }}

{{- define "rollcall.gatewayConfig" -}}
{{- $config := deepCopy .Values.gateway.config -}}
{{- $_ := set $config "listen" (printf "%s:7404" (include "rollcall.anyAddress" .)) -}}
{{- $_ := set $config "metrics" (printf "%s:7405" (include "rollcall.anyAddress" .)) -}}
{{- $registry := default dict $config.registry -}}
{{- $_ := set $registry "servers" (include "rollcall.servers" . | splitList ",") -}}
{{- $_ := set $registry "cacheDirectory" "/var/lib/rollcall/cache" -}}
{{- range $name, $file := dict "ca" "ca.crt" "certificate" "client.crt" "key" "client.key" -}}
  {{- $_ := set $registry $name (printf "/run/secrets/rollcall/%s" $file) -}}
{{- end -}}
{{- $_ := set $config "registry" $registry -}}
{{- if dig "identity" "service" "" $config -}}
  {{- $_ := set $config "identity" (merge $config.identity (dict "directory" "/var/lib/rollcall/identity")) -}}
{{- end -}}
{{- toYaml $config -}}
{{- end }}

{{- define "rollcall.syncConfig" -}}
{{- toYaml (dict "metrics" (printf "%s:7405" (include "rollcall.anyAddress" .)) "registries" .Values.sync.registries) -}}
{{- end }}

{{/* A JSON list with the least permissions of each component. One that is off has no rules. */}}
{{- define "rollcall.roles" -}}
{{- $gateway := list -}}
{{- if .Values.gateway.enabled -}}
  {{- $verbs := ternary (list "read" "register") (list "read") .Values.gateway.register -}}
  {{- range $name, $service := .Values.gateway.config.services -}}
    {{- $namespace := default "default" (default dict $service).namespace -}}
    {{- $gateway = append $gateway (dict "verbs" $verbs "service" (printf "%s/%s" $namespace $name)) -}}
  {{- end -}}
  {{- with dig "identity" "service" "" .Values.gateway.config -}}
    {{- $gateway = append $gateway (dict "verbs" (list "identify") "service" .) -}}
  {{- end -}}
{{- end -}}
{{- $sync := list -}}
{{- if .Values.sync.enabled -}}
  {{- range $name, $registry := .Values.sync.registries -}}
    {{- $services := printf "%s/*" (default "default" $registry.namespace) -}}
    {{- $sync = append $sync (dict "verbs" (list "read" "register") "service" $services) -}}
  {{- end -}}
  {{- range list "key" "lock" -}}
    {{- $sync = append $sync (dict "verbs" (list "read" "configure") . "rollcall-sync/*") -}}
  {{- end -}}
{{- end -}}
{{- /* Notifiers share a role, since nothing would delete that of one that has left the list. */ -}}
{{- $notify := list -}}
{{- range $notifier := .Values.notifiers -}}
  {{- range default (list "*") .services -}}
    {{- $services := printf "%s/%s" (default "default" $notifier.namespace) . -}}
    {{- if not (or $notifier.namespace $notifier.services) }}
      {{- $services = "*" -}}
      {{- $notify = append $notify (dict "verbs" (list "read") "key" "rollcall-sync/*") -}}
    {{- end -}}
    {{- $notify = append $notify (dict "verbs" (list "read") "service" $services) -}}
  {{- end -}}
{{- end -}}
{{- $prometheus := ternary (list (dict "verbs" (list "read") "service" "*")) list .Values.prometheus.enabled -}}
{{- $roles := list -}}
{{- range $name, $rules := dict "gateway" $gateway "notify" (uniq $notify) "sync" (uniq $sync) "prometheus" $prometheus -}}
  {{- $roles = append $roles (dict "name" (printf "helm-%s" $name) "rules" $rules "identities" (list (printf "cert:rollcall-%s" $name))) -}}
{{- end -}}
{{- toJson $roles -}}
{{- end }}

{{/* Changes whenever the claim templates do. Those of read replicas have no backups, but change with the others. */}}
{{- define "rollcall.volumes" -}}
data {{ include "rollcall.claim" .Values.storage }}
{{- if and .Values.backup.enabled (not .Values.backup.existingClaim) -}}
, backups {{ include "rollcall.claim" .Values.backup }}
{{- end -}}
{{- end }}

{{- define "rollcall.claim" -}}
{{ .size }}{{ with .className }} {{ . }}{{ end }}
{{- with include "rollcall.strings" .labels }} with labels {{ fromYaml . | toJson }}{{ end }}
{{- with include "rollcall.strings" .annotations }} with annotations {{ fromYaml . | toJson }}{{ end }}
{{- end }}

{{/* For `rollcall cluster reconcile`. It selects by its own label, since Argo CD may overwrite that of the instance. */}}
{{- define "rollcall.plan" -}}
{{- $members := list -}}
{{- range include "rollcall.members" . | fromJsonArray }}{{ $members = append $members (pick . "id" "isVoter") }}{{ end -}}
{{- toJson (dict
  "namespace" .Release.Namespace
  "selector" (printf "rollcall/cluster=%s" (include "rollcall.name" .))
  "domain" (include "rollcall.domain" .)
  "volumes" (include "rollcall.volumes" .)
  "members" $members
  "roles" (include "rollcall.roles" . | fromJsonArray)) -}}
{{- end }}
