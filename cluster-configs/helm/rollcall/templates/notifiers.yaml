{{- $name := include "rollcall.name" . }}
{{- $members := dict "matchLabels" (include "rollcall.selector" (list . "member") | fromYaml) }}
{{- $apart := dict "weight" 100 "podAffinityTerm" (dict "topologyKey" "kubernetes.io/hostname" "labelSelector" $members) }}
{{- $defaults := dict
  "resources" (dict "requests" (dict "cpu" "50m" "memory" "128Mi") "limits" (dict "memory" "256Mi"))
  "affinity" (dict "podAntiAffinity" (dict "preferredDuringSchedulingIgnoredDuringExecution" (list $apart))) }}
{{- range .Values.notifiers }}
{{- $values := deepCopy . }}
{{- range $key, $value := $defaults }}{{ if not (hasKey $values $key) }}{{ $_ := set $values $key $value }}{{ end }}{{ end }}
{{- $args := list "notify" "--state=/var/lib/rollcall/notify" (printf "--name=%v" (default $name $.Values.config.clusterName)) }}
{{- with .namespace }}{{ $args = append $args (printf "--namespace=%s" .) }}{{ end }}
{{- range .services }}{{ $args = append $args (printf "--service=%s" .) }}{{ end }}
{{- with .severity }}{{ $args = append $args (printf "--severity=%s" .) }}{{ end }}
{{- $sources := list }}
{{- range $kind := list "slack" "alertmanager" }}
  {{- range index $values $kind }}
    {{- /* The path identifies the target's state, so it must not depend on the order. */}}
    {{- $key := default "url" .key }}
    {{- $path := printf "%s/%s" .secret $key }}
    {{- $args = append $args (printf "--%s=/run/secrets/targets/%s" $kind $path) }}
    {{- $sources = append $sources (dict "secret" (dict "name" .secret "items" (list (dict "key" $key "path" $path)))) }}
  {{- end }}
{{- end }}
---
apiVersion: apps/v1
kind: Deployment
metadata: {{- include "rollcall.metadata" (list $ (printf "notify-%s" .name) "notify") | nindent 2 }}
spec:
  # Two would send everything twice.
  replicas: 1
  strategy: { type: Recreate }
  selector:
    matchLabels:
      {{- include "rollcall.selector" (list $ "notify") | nindent 6 }}
      rollcall/notifier: {{ quote .name }}
  template:
    metadata:
      labels:
        {{- include "rollcall.selector" (list $ "notify") | nindent 8 }}
        rollcall/notifier: {{ quote .name }}
        {{- include "rollcall.labels" (list $ .podLabels) | indent 8 }}
      {{- include "rollcall.annotations" .podAnnotations | indent 6 }}
    spec:
      {{- include "rollcall.pod" (list $ $values) | nindent 6 }}
      serviceAccountName: {{ $name }}
      automountServiceAccountToken: false
      containers:
        - name: notify
          {{- include "rollcall.container" $ | nindent 10 }}
          args: {{ concat $args (default list .args) | toJson }}
          env:
            {{- include "rollcall.clientEnv" $ | nindent 12 }}
            {{- include "rollcall.items" .env | indent 12 }}
          resources: {{ toJson $values.resources }}
          volumeMounts:
            - { name: tls, mountPath: /run/secrets/rollcall, readOnly: true }
            - { name: targets, mountPath: /run/secrets/targets, readOnly: true }
            - { name: state, mountPath: /var/lib/rollcall }
            {{- include "rollcall.extraMounts" . | indent 12 }}
      volumes:
        {{- include "rollcall.clientTls" (list $ "notify" false) | nindent 8 }}
        - { name: targets, projected: { sources: {{ uniq $sources | toJson }} } }
        {{- if .existingClaim }}
        - { name: state, persistentVolumeClaim: { claimName: {{ quote .existingClaim }} } }
        {{- else }}
        - { name: state, emptyDir: {} }
        {{- end }}
        {{- include "rollcall.extraVolumes" . | indent 8 }}
{{- end }}
