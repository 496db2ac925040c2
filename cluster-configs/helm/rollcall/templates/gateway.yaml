{{- if .Values.gateway.enabled }}
{{- $values := .Values.gateway }}
apiVersion: apps/v1
kind: Deployment
metadata: {{- include "rollcall.metadata" (list . "gateway" "gateway") | nindent 2 }}
spec:
  replicas: {{ int $values.replicas }}
  strategy:
    rollingUpdate: { maxUnavailable: 0 }
  selector:
    matchLabels: {{- include "rollcall.selector" (list . "gateway") | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "rollcall.selector" (list . "gateway") | nindent 8 }}
        {{- include "rollcall.labels" (list $ $values.podLabels) | indent 8 }}
      annotations:
        rollcall/gateway.yaml: |
          {{- include "rollcall.gatewayConfig" . | nindent 10 }}
        {{- include "rollcall.strings" $values.podAnnotations | indent 8 }}
    spec:
      {{- include "rollcall.pod" (list . $values) | nindent 6 }}
      {{- include "rollcall.softSpread" (list . "gateway") | nindent 6 }}
      serviceAccountName: {{ include "rollcall.name" . }}
      automountServiceAccountToken: false
      containers:
        - name: gateway
          {{- include "rollcall.container" . | nindent 10 }}
          args: [gateway, --config, /etc/rollcall/gateway.yaml]
          ports:
            - { name: calls, containerPort: 7404 }
            - { name: metrics, containerPort: 7405 }
          {{- with $values.env }}
          env: {{ toJson . }}
          {{- end }}
          resources: {{ toJson $values.resources }}
          {{- include "rollcall.clientProbes" . | nindent 10 }}
          {{- if semverCompare ">=1.30.0-0" .Capabilities.KubeVersion.Version }}
          # Nodes send new connections for a moment longer.
          lifecycle:
            preStop: { sleep: { seconds: 5 } }
          {{- end }}
          volumeMounts:
            - { name: config, mountPath: /etc/rollcall, readOnly: true }
            - { name: tls, mountPath: /run/secrets/rollcall, readOnly: true }
            - { name: cache, mountPath: /var/lib/rollcall }
            {{- include "rollcall.extraMounts" $values | indent 12 }}
        {{- include "rollcall.items" $values.extraContainers | indent 8 }}
      volumes:
        {{- include "rollcall.configVolume" (list "gateway.yaml") | nindent 8 }}
        {{- include "rollcall.clientTls" (list . "gateway" false) | nindent 8 }}
        - { name: cache, emptyDir: {} }
        {{- include "rollcall.extraVolumes" $values | indent 8 }}
---
apiVersion: v1
kind: Service
metadata:
  {{- include "rollcall.metadata" (list . "gateway" "gateway") | nindent 2 }}
  {{- include "rollcall.annotations" $values.service.annotations | indent 2 }}
spec:
  selector: {{- include "rollcall.selector" (list . "gateway") | nindent 4 }}
  {{- include "rollcall.service" (list $values.service (dict "name" "calls" "port" 7404 "targetPort" "calls")) | nindent 2 }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {{- include "rollcall.metadata" (list . "gateway" "gateway") | nindent 2 }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels: {{- include "rollcall.selector" (list . "gateway") | nindent 6 }}
{{- end }}
