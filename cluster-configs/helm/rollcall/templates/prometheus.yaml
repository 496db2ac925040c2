{{- if .Values.prometheus.enabled }}
{{- $name := include "rollcall.name" . }}
{{- $values := .Values.prometheus }}
{{- $secret := printf "%s-client-rollcall-prometheus" $name }}
{{- $isManaged := eq .Values.tls.source "cert-manager" }}
{{- $ca := dict "name" (ternary (include "rollcall.caSecret" (list . "member")) $secret $isManaged) "key" "ca.crt" }}
{{- $file := ternary "tls" "client" $isManaged }}
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata: {{- include "rollcall.metadata" (list . "" "member" $values.labels) | nindent 2 }}
spec:
  selector:
    matchLabels: {{- include "rollcall.selector" (list . "member") | nindent 6 }}
  podMetricsEndpoints:
    - port: metrics
      scheme: https
      interval: {{ $values.interval }}
      tlsConfig:
        serverName: localhost
        ca: { secret: {{ toJson $ca }} }
      relabelings:
        - { action: replace, targetLabel: job, replacement: {{ $name }} }
        # Unlike its address, a pod's name survives a restart.
        - { action: replace, targetLabel: instance, sourceLabels: [__meta_kubernetes_pod_name] }
    - port: web
      path: /metrics/services
      scheme: https
      interval: {{ $values.interval }}
      # The label "namespace" is Rollcall's, not that of Kubernetes.
      honorLabels: true
      tlsConfig:
        serverName: localhost
        ca: { secret: {{ toJson $ca }} }
        cert: { secret: { name: {{ $secret }}, key: {{ $file }}.crt } }
        keySecret: { name: {{ $secret }}, key: {{ $file }}.key }
      relabelings:
        - { action: replace, targetLabel: job, replacement: {{ $name }}-services }
        - { action: replace, targetLabel: instance, sourceLabels: [__meta_kubernetes_pod_name] }
{{- range list "gateway" "sync" }}
{{- if (index $.Values .).enabled }}
---
apiVersion: monitoring.coreos.com/v1
kind: PodMonitor
metadata: {{- include "rollcall.metadata" (list $ . . $values.labels) | nindent 2 }}
spec:
  selector:
    matchLabels: {{- include "rollcall.selector" (list $ .) | nindent 6 }}
  podMetricsEndpoints:
    - port: metrics
      interval: {{ $values.interval }}
      relabelings:
        - { action: replace, targetLabel: job, replacement: {{ $name }}-{{ . }} }
{{- end }}
{{- end }}
{{- if $values.alerts }}
---
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
metadata: {{- include "rollcall.metadata" (list . "" "" $values.labels) | nindent 2 }}
spec: {{- .Files.Get "files/alerts.yaml" | replace "job=\"rollcall" (printf "job=\"%s" $name) | fromYaml | toYaml | nindent 2 }}
{{- end }}
{{- end }}
