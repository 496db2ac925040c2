{{/* At most 40 characters, since Kubernetes appends to a StatefulSet's name. Also valid for a Service. */}}
{{- define "rollcall.name" -}}
{{- $name := ternary .Release.Name (printf "%s-%s" .Release.Name .Chart.Name) (contains .Chart.Name .Release.Name) -}}
{{- $name = default $name .Values.fullnameOverride -}}
{{- if and (le (len $name) 40) (regexMatch "^[a-z][a-z0-9-]*$" $name) -}}
{{ $name }}
{{- else -}}
{{ regexReplaceAll "^[^a-z]+" ($name | lower | replace "." "-") "" | trunc 33 | trimSuffix "-" }}-{{ sha256sum $name | trunc 6 }}
{{- end -}}
{{- end }}

{{/* It ends in "svc", so that it resolves from each namespace and under any cluster domain. */}}
{{- define "rollcall.domain" -}}
{{ include "rollcall.name" . }}-members.{{ .Release.Namespace }}.svc
{{- end }}

{{/* A JSON list of the voters, and then the read replicas. */}}
{{- define "rollcall.members" -}}
{{- $members := list -}}
{{- range splitList "" "abcdefghijklmnopqrstuvwxyz" -}}
  {{- if and (lt (len $members) (int $.Values.members)) (not (has . $.Values.removedMembers)) -}}
    {{- $members = append $members (dict "id" . "isVoter" true) -}}
  {{- end -}}
{{- end -}}
{{- range .Values.readReplicas -}}
  {{- $selector := deepCopy (default dict .nodeSelector) -}}
  {{- with .zone }}{{ $_ := set $selector "topology.kubernetes.io/zone" . }}{{ end -}}
  {{- $members = append $members (dict "id" .name "isVoter" false "nodeSelector" $selector) -}}
{{- end -}}
{{- range $members -}}
  {{- $name := printf "%s-%s" (include "rollcall.name" $) .id -}}
  {{- $_ := set . "name" $name -}}
  {{- $_ := set . "host" (printf "%s-0.%s" $name (include "rollcall.domain" $)) -}}
{{- end -}}
{{- toJson $members -}}
{{- end }}

{{/* The voters' client addresses, with commas. */}}
{{- define "rollcall.servers" -}}
{{- $servers := list -}}
{{- range include "rollcall.members" . | fromJsonArray -}}
  {{- if .isVoter }}{{ $servers = append $servers (printf "%s:7400" .host) }}{{ end -}}
{{- end -}}
{{- join "," $servers -}}
{{- end }}

{{/* A JSON list of the names of the clients' Service. */}}
{{- define "rollcall.serviceNames" -}}
{{- $name := include "rollcall.name" . -}}
{{- $full := printf "%s.%s" $name .Release.Namespace -}}
{{- toJson (list $name $full (printf "%s.svc" $full) (printf "%s.svc.%s" $full .Values.clusterDomain)) -}}
{{- end }}

{{/* Takes the root and a component, which may be "" for all. */}}
{{- define "rollcall.selector" -}}
{{- $root := first . -}}
app.kubernetes.io/name: {{ $root.Chart.Name | quote }}
app.kubernetes.io/instance: {{ $root.Release.Name | quote }}
{{- with last . }}
app.kubernetes.io/component: {{ . }}
{{- end }}
{{- end }}

{{/* The common labels. Takes the root, and labels that are added to them or replace them. */}}
{{- define "rollcall.labels" -}}
{{- $labels := deepCopy (default dict (first .).Values.commonLabels) -}}
{{- range $key, $value := last . }}{{ $_ := set $labels $key $value }}{{ end -}}
{{- include "rollcall.strings" $labels -}}
{{- end }}

{{/* Takes the root, what follows the full name, a component, and perhaps further labels. Ends within `labels`. */}}
{{- define "rollcall.metadata" -}}
{{- $root := first . -}}
name: {{ include "rollcall.name" $root }}{{ with index . 1 }}-{{ . }}{{ end }}
namespace: {{ $root.Release.Namespace | quote }}
labels:
  {{- include "rollcall.selector" (list $root (index . 2)) | nindent 2 }}
  app.kubernetes.io/managed-by: {{ $root.Release.Service }}
  {{- include "rollcall.labels" (list $root (first (append (slice . 3) dict))) | indent 2 }}
{{- end }}

{{/* A map whose values Kubernetes wants as strings, although --set makes numbers and booleans of some. */}}
{{- define "rollcall.strings" -}}
{{- range $key, $value := . }}
{{- if not (kindIs "invalid" $value) }}
{{ quote $key }}: {{ ternary $value (toJson $value) (kindIs "string" $value) | toJson }}
{{- end }}
{{- end }}
{{- end }}

{{/* The `annotations` of an object's metadata, if there are any. */}}
{{- define "rollcall.annotations" -}}
{{- with include "rollcall.strings" . }}
annotations: {{- indent 2 . }}
{{- end }}
{{- end }}

{{/* The part of a Service's spec that its values decide. Takes those values, and the ports. */}}
{{- define "rollcall.service" -}}
{{- $service := first . -}}
{{- $nodePorts := deepCopy (default dict $service.nodePorts) -}}
{{- $names := list -}}
type: {{ $service.type }}
{{- with $service.loadBalancerSourceRanges }}
loadBalancerSourceRanges: {{ toJson . }}
{{- end }}
{{- with $service.externalTrafficPolicy }}
externalTrafficPolicy: {{ . }}
{{- end }}
ports:
  {{- range $port := rest . }}
  {{- with get $nodePorts .name }}{{ $_ := set $port "nodePort" . }}{{ end }}
  {{- $_ := unset $nodePorts .name }}
  {{- $names = append $names .name }}
  - {{ toJson . }}
  {{- end }}
{{- range $name, $_ := $nodePorts }}
  {{- fail (printf "nodePorts has %s, but the ports of that Service are %s" $name (join ", " $names)) }}
{{- end }}
{{- end }}
