{{- if .Values.sync.enabled }}
{{- $name := include "rollcall.name" . }}
{{- $values := .Values.sync }}
{{- /* For each namespace of this Kubernetes cluster that the sync uses: whether it writes there. */}}
{{- $scopes := dict }}
{{- range $values.registries }}
  {{- if and (eq (toString .kind) "kubernetes") (not (or .url .kubeconfig .context .tokenFile .certificate)) }}
    {{- $scope := default "default" .scope }}
    {{- $_ := set $scopes $scope (or (get $scopes $scope) (not (empty .export))) }}
  {{- end }}
{{- end }}
apiVersion: apps/v1
kind: Deployment
metadata: {{- include "rollcall.metadata" (list . "sync" "sync") | nindent 2 }}
spec:
  replicas: {{ int $values.replicas }}
  selector:
    matchLabels: {{- include "rollcall.selector" (list . "sync") | nindent 6 }}
  template:
    metadata:
      labels:
        {{- include "rollcall.selector" (list . "sync") | nindent 8 }}
        {{- include "rollcall.labels" (list $ $values.podLabels) | indent 8 }}
      annotations:
        rollcall/sync.yaml: |
          {{- include "rollcall.syncConfig" . | nindent 10 }}
        {{- include "rollcall.strings" $values.podAnnotations | indent 8 }}
    spec:
      {{- include "rollcall.pod" (list . $values) | nindent 6 }}
      {{- include "rollcall.softSpread" (list . "sync") | nindent 6 }}
      serviceAccountName: {{ $name }}-sync
      containers:
        - name: sync
          {{- include "rollcall.container" . | nindent 10 }}
          args: [sync, --config, /etc/rollcall/sync.yaml{{ if $values.takeOver }}, --take-over{{ end }}]
          ports:
            - { name: metrics, containerPort: 7405 }
          env:
            {{- include "rollcall.clientEnv" . | nindent 12 }}
            {{- include "rollcall.items" $values.env | indent 12 }}
          resources: {{ toJson $values.resources }}
          {{- include "rollcall.clientProbes" . | nindent 10 }}
          volumeMounts:
            - { name: config, mountPath: /etc/rollcall, readOnly: true }
            - { name: tls, mountPath: /run/secrets/rollcall, readOnly: true }
            {{- include "rollcall.extraMounts" $values | indent 12 }}
        {{- include "rollcall.items" $values.extraContainers | indent 8 }}
      volumes:
        {{- include "rollcall.configVolume" (list "sync.yaml") | nindent 8 }}
        {{- include "rollcall.clientTls" (list . "sync" false) | nindent 8 }}
        {{- include "rollcall.extraVolumes" $values | indent 8 }}
---
apiVersion: v1
kind: ServiceAccount
metadata:
  {{- include "rollcall.metadata" (list . "sync" "sync") | nindent 2 }}
  {{- include "rollcall.annotations" $values.serviceAccountAnnotations | indent 2 }}
{{- range $scope, $exports := $scopes }}
{{- /* Releases of other namespaces may have the same name. */}}
{{- $metadata := include "rollcall.metadata" (list $ (printf "sync-%s" $.Release.Namespace) "sync") | fromYaml }}
{{- $_ := set $metadata "namespace" $scope }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {{- toYaml $metadata | nindent 2 }}
rules:
  - apiGroups: [discovery.k8s.io]
    resources: [endpointslices]
    verbs: [list, watch{{ if $exports }}, create, update, delete{{ end }}]
  - apiGroups: [""]
    resources: [services]
    verbs: [list{{ if $exports }}, get, watch, create, delete{{ end }}]
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {{- toYaml $metadata | nindent 2 }}
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $metadata.name }} }
subjects:
  - { kind: ServiceAccount, name: {{ $name }}-sync, namespace: {{ quote $.Release.Namespace }} }
{{- end }}
{{- end }}
