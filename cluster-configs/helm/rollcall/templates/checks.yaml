{{- /* Mistakes that values.schema.json cannot explain. Renders nothing. */ -}}
{{- $values := .Values -}}
{{- /* Helm knows kinds only if it has asked a cluster; a plain `helm template` has not. */ -}}
{{- if .Capabilities.APIVersions.Has "apps/v1/StatefulSet" -}}
  {{- if and (eq $values.tls.source "cert-manager") (not (.Capabilities.APIVersions.Has "cert-manager.io/v1")) -}}
    {{- fail "this cluster has no cert-manager: install it, or set tls.source to secrets and use `rollcall init`" -}}
  {{- end -}}
  {{- if and $values.prometheus.enabled (not (.Capabilities.APIVersions.Has "monitoring.coreos.com/v1")) -}}
    {{- fail "prometheus.enabled needs the Prometheus operator, which this cluster does not have" -}}
  {{- end -}}
{{- end -}}

{{- if and (hasKey $values "enabled") (not $values.enabled) -}}
  {{- fail "enabled is false, which has an effect only as the `condition` of a parent chart's dependency" -}}
{{- end -}}
{{- /* A number from --set is exact, but one from a file may have been 0123456 or 1234e56. */ -}}
{{- if kindIs "float64" $values.image.tag }}{{ fail "image.tag is a number: write it as a string, in quotes" }}{{ end -}}
{{- if regexMatch "[:@][^/]*$" $values.image.repository -}}
  {{- fail "image.repository has a tag or digest: write that as image.tag or image.digest" -}}
{{- end -}}

{{- range $path, $keys := dict
  "config" (list "memberId" "dataDirectory" "initialMembers" "join" "learner" "rejoin" "insecure" "auth" "backup")
  "config.listen" (list "client" "peer" "http" "web")
  "config.tls" (list "certificate" "key" "memberCa" "clientCa" "localPlaintext")
  "gateway.config" (list "listen" "metrics")
  "gateway.config.registry" (list "servers" "ca" "certificate" "key" "cacheDirectory") -}}
  {{- $group := $values -}}
  {{- range splitList "." $path }}{{ $group = default dict (index $group .) }}{{ end -}}
  {{- range $keys -}}
    {{- if hasKey $group . -}}
      {{- $next := ternary (printf "use the value %s instead" .) "remove it" (has . (list "auth" "backup")) -}}
      {{- fail (printf "%s.%s is set by the chart: %s" $path . $next) -}}
    {{- end -}}
  {{- end -}}
{{- end -}}

{{- /* The Job that checks the configuration has no certificates, so it cannot check these keys. */ -}}
{{- range $key, $value := default dict $values.config.tls -}}
  {{- if not (and (eq $key "anonymousClients") (kindIs "bool" $value)) -}}
    {{- fail (printf "config.tls.%s is invalid: the only key here is anonymousClients, with true or false" $key) -}}
  {{- end -}}
{{- end -}}
{{- $ownLabels := "^(rollcall/|app.kubernetes.io/(name|instance|component)$)" -}}
{{- range $path, $labels := dict
  "commonLabels" $values.commonLabels
  "storage.labels" $values.storage.labels
  "backup.labels" $values.backup.labels
  "podLabels" $values.podLabels
  "gateway.podLabels" $values.gateway.podLabels
  "sync.podLabels" $values.sync.podLabels
  "jobs.podLabels" $values.jobs.podLabels -}}
  {{- range $label, $_ := default dict $labels -}}
    {{- if regexMatch $ownLabels $label -}}
      {{- fail (printf "%s has %s, which the chart sets: remove it" $path $label) -}}
    {{- end -}}
  {{- end -}}
{{- end -}}
{{- if hasKey (default dict $values.commonLabels) "app.kubernetes.io/managed-by" -}}
  {{- fail "commonLabels has app.kubernetes.io/managed-by, which Helm sets: remove it" -}}
{{- end -}}

{{- /* Kubernetes notices some of these only after the rollout has deleted a pod, and a claim silently replaces a volume. */ -}}
{{- range $path, $part := dict
  "" (list $values "member" "data" "config" "tls" "kubernetes"
    (ternary "backups" "" $values.backup.enabled) (ternary "" "oidc" (empty $values.auth.oidc.issuer)))
  "gateway." (list $values.gateway "gateway" "config" "tls" "cache")
  "sync." (list $values.sync "sync" "config" "tls") -}}
  {{- $own := first $part -}}
  {{- $containers := list (index $part 1) -}}
  {{- $volumes := compact (slice $part 2) -}}
  {{- range $index, $_ := $own.secrets }}{{ $volumes = append $volumes (printf "secret-%d" $index) }}{{ end -}}
  {{- range $own.extraVolumes -}}
    {{- if has .name $volumes }}{{ fail (printf "%sextraVolumes has %s, a name that the pod has already: choose another" $path .name) }}{{ end -}}
    {{- $volumes = append $volumes .name -}}
  {{- end -}}
  {{- $mounts := dict "extraVolumeMounts" (default list $own.extraVolumeMounts) -}}
  {{- range $key := list "initContainers" "extraContainers" -}}
    {{- range index $own $key -}}
      {{- if has .name $containers }}{{ fail (printf "%s%s has %s, a name that the pod has already: choose another" $path $key .name) }}{{ end -}}
      {{- $containers = append $containers .name -}}
      {{- $_ := set $mounts (printf "%s.%s" $key .name) (default list .volumeMounts) -}}
    {{- end -}}
  {{- end -}}
  {{- range $key, $list := $mounts -}}
    {{- range $list -}}
      {{- if not (has .name $volumes) }}{{ fail (printf "%s%s mounts %v, which is no volume: add it to %sextraVolumes" $path $key .name $path) }}{{ end -}}
      {{- if and (not $path) (eq .name "backups") $values.readReplicas }}{{ fail (printf "%s mounts backups, which read replicas lack: use a backup.existingClaim, and add it to extraVolumes" $key) }}{{ end -}}
    {{- end -}}
  {{- end -}}
{{- end -}}

{{- range $path, $service := dict "service" $values.service "gateway.service" $values.gateway.service -}}
  {{- if and .loadBalancerSourceRanges (ne .type "LoadBalancer") -}}
    {{- fail (printf "%s.loadBalancerSourceRanges has no effect: set %s.type to LoadBalancer" $path $path) -}}
  {{- end -}}
  {{- range $key := list "nodePorts" "externalTrafficPolicy" -}}
    {{- if and (get $service $key) (eq $service.type "ClusterIP") -}}
      {{- fail (printf "%s.%s has no effect: set %s.type to NodePort or LoadBalancer" $path $key $path) -}}
    {{- end -}}
  {{- end -}}
{{- end -}}

{{- $ids := list -}}
{{- $voters := list -}}
{{- range include "rollcall.members" . | fromJsonArray -}}
  {{- if has .id $ids }}{{ fail (printf "readReplicas has %s twice: give each its own name" .id) }}{{ end -}}
  {{- $ids = append $ids .id -}}
  {{- if .isVoter }}{{ $voters = append $voters .id }}{{ end -}}
{{- end -}}
{{- if and $values.repair.member (not (has $values.repair.member $voters)) -}}
  {{- fail (printf "repair.member is no voter: write one of %s" (join ", " $voters)) -}}
{{- end -}}

{{- if and $values.ingress.enabled (not $values.ingress.host) -}}
  {{- fail "ingress.host is required: members accept only the host names that they know" -}}
{{- end -}}
{{- if and $values.gateway.enabled (not $values.gateway.config.services) -}}
  {{- fail "gateway.config.services is required: list the services that callers may reach, such as { web: {} }" -}}
{{- end -}}
{{- if and $values.sync.enabled (not $values.sync.registries) -}}
  {{- fail "sync.registries is required: name a registry to copy from or to" -}}
{{- end -}}
{{- $notifiers := list -}}
{{- range $values.notifiers -}}
  {{- if has .name $notifiers }}{{ fail (printf "notifiers has %s twice: give each its own name" .name) }}{{ end -}}
  {{- $notifiers = append $notifiers .name -}}
  {{- if not (or .slack .alertmanager) }}{{ fail (printf "the notifier %s has no target: add slack or alertmanager" .name) }}{{ end -}}
  {{- range $label, $_ := .podLabels -}}
    {{- if regexMatch $ownLabels $label }}{{ fail (printf "notifiers.podLabels has %s, which the chart sets: remove it" $label) }}{{ end -}}
  {{- end -}}
{{- end -}}
{{- if and $values.backup.existingClaim (not $values.backup.enabled) -}}
  {{- fail "backup.existingClaim has no effect: set backup.enabled too" -}}
{{- end -}}
{{- if and (or $values.backup.labels $values.backup.annotations) (or $values.backup.existingClaim (not $values.backup.enabled)) -}}
  {{- fail "backup.labels and backup.annotations have no effect: they need backup.enabled, without an existingClaim" -}}
{{- end -}}

{{- with $values.auth.oidc -}}
  {{- if or (compact (values (omit . "keyKey"))) (ne (default "key" .keyKey) "key") -}}
    {{- range $key := list "issuer" "clientId" "existingSecret" -}}
      {{- if not (get $values.auth.oidc $key) }}{{ fail (printf "auth.oidc.%s is required for company login" $key) }}{{ end -}}
    {{- end -}}
  {{- end -}}
{{- end -}}

{{- with $values.tls.certManager -}}
  {{- if and (ne $values.tls.source "cert-manager") (or .memberIssuer .clientIssuer .dnsNames .ipAddresses (without (default list .clients) "operator")) -}}
    {{- fail "tls.certManager has no effect: remove it, or set tls.source to cert-manager" -}}
  {{- end -}}
  {{- if and .memberIssuer .clientIssuer (eq (toJson (omit .memberIssuer "caSecret")) (toJson (omit .clientIssuer "caSecret"))) -}}
    {{- fail "tls.certManager.memberIssuer and clientIssuer are the same: members need a CA that signs for nobody else" -}}
  {{- end -}}
  {{- range .clients -}}
    {{- if hasPrefix "rollcall-" . -}}
      {{- fail (printf "tls.certManager.clients has %s, but names that begin with rollcall- are the chart's own" .) -}}
    {{- end -}}
  {{- end -}}
{{- end -}}
