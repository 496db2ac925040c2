{{- /*
"check" runs before anything changes, and "rollout" afterwards. Neither depends on `lookup`, which Argo CD lacks.

Argo CD runs post-upgrade hooks only once all pods are ready, so an upgrade could never repair a pod. It prefers its own
annotation, which starts "rollout" together with the other objects.

Do not let Helm print the log of a failed hook: that annotation crashes Flux's helm-controller.
*/ -}}
{{- $values := .Values -}}
{{- $name := include "rollcall.name" . -}}
{{- $members := include "rollcall.members" . | fromJsonArray -}}
{{- $placement := dict "priorityClassName" $values.priorityClassName "affinity" (pick (default dict $values.affinity) "nodeAffinity") -}}
{{- range list "nodeSelector" "tolerations" }}{{ $_ := set $placement . (default (index $values .) (index $values.jobs .)) }}{{ end -}}

{{- /* The check has no member's key, so it gets a file that needs none. */ -}}
{{- $member := omit (include "rollcall.memberConfig" (list . (first $members)) | fromYaml) "tls" -}}
{{- $_ := set $member "insecure" true -}}
{{- $_ := set $member.auth "enforce" false -}}
{{- $files := dict "member.yaml" (toYaml $member) -}}
{{- if $values.gateway.enabled }}{{ $_ := set $files "gateway.yaml" (include "rollcall.gatewayConfig" .) }}{{ end -}}
{{- if $values.sync.enabled }}{{ $_ := set $files "sync.yaml" (include "rollcall.syncConfig" .) }}{{ end -}}

{{- range $job := ternary (list "check" "rollout") (list "check") (empty $values.repair.member) }}
{{- $isCheck := eq $job "check" }}
{{- $metadata := include "rollcall.metadata" (list $ $job $job) | fromYaml }}
{{- $hook := dict
  "helm.sh/hook" (ternary "pre-install,pre-upgrade,pre-rollback" "post-install,post-upgrade,post-rollback" $isCheck)
  "helm.sh/hook-delete-policy" "before-hook-creation,hook-succeeded" }}
{{- $access := deepCopy $metadata }}
{{- if $isCheck }}{{ $_ := set $access "annotations" (merge (dict "helm.sh/hook-weight" "-1") $hook) }}{{ end }}
---
apiVersion: v1
kind: ServiceAccount
metadata: {{- toYaml $access | nindent 2 }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: Role
metadata: {{- toYaml $access | nindent 2 }}
rules:
  - { apiGroups: [apps], resources: [statefulsets], verbs: [list] }
  - { apiGroups: [""], resources: [pods], verbs: [list] }
  {{- if not $isCheck }}
  - apiGroups: [""]
    resources: [pods]
    verbs: [delete]
    resourceNames:
      {{- range $members }}
      - {{ .name }}-0
      {{- end }}
  {{- end }}
---
apiVersion: rbac.authorization.k8s.io/v1
kind: RoleBinding
metadata: {{- toYaml $access | nindent 2 }}
roleRef: { apiGroup: rbac.authorization.k8s.io, kind: Role, name: {{ $name }}-{{ $job }} }
subjects:
  - { kind: ServiceAccount, name: {{ $name }}-{{ $job }}, namespace: {{ quote $.Release.Namespace }} }
---
apiVersion: batch/v1
kind: Job
metadata:
  {{- toYaml $metadata | nindent 2 }}
  annotations:
    {{- toYaml $hook | nindent 4 }}
    {{- if not $isCheck }}
    argocd.argoproj.io/hook: Sync
    argocd.argoproj.io/hook-delete-policy: BeforeHookCreation,HookSucceeded
    {{- end }}
spec:
  backoffLimit: 0
  # Also ends a Job whose pod cannot start.
  activeDeadlineSeconds: {{ mul (add (int $values.jobs.waitSeconds) 60) (ternary 1 (add1 (len $members)) $isCheck) }}
  # After an eviction, a new pod continues.
  podFailurePolicy:
    rules:
      - action: Ignore
        onPodConditions: [{ type: DisruptionTarget, status: "True" }]
  template:
    metadata:
      labels:
        {{- include "rollcall.selector" (list $ $job) | nindent 8 }}
        {{- include "rollcall.labels" (list $ $values.jobs.podLabels) | indent 8 }}
      annotations:
        kubectl.kubernetes.io/default-container: members
        {{- include "rollcall.strings" $values.jobs.podAnnotations | indent 8 }}
        {{- if $isCheck }}
        {{- range $file, $text := $files }}
        rollcall/{{ $file }}: | {{- $text | nindent 10 }}
        {{- end }}
        {{- end }}
    spec:
      {{- include "rollcall.pod" (list $ $placement) | nindent 6 }}
      serviceAccountName: {{ $name }}-{{ $job }}
      restartPolicy: Never
      containers:
        - name: members
          {{- include "rollcall.container" $ | nindent 10 }}
          args:
            - cluster
            - reconcile
            - --timeout={{ int $values.jobs.waitSeconds }}s
            - {{ printf "--plan=%s" (include "rollcall.plan" $) | toJson }}
            {{- if $isCheck }}
            - --check
            {{- end }}
          env: {{- include "rollcall.clientEnv" $ | nindent 12 }}
          resources: {{ toJson $values.jobs.resources }}
          volumeMounts:
            - { name: tls, mountPath: /run/secrets/rollcall, readOnly: true }
        {{- if $isCheck }}
        - name: configuration
          {{- include "rollcall.container" $ | nindent 10 }}
          args:
            - check
            {{- range $file, $_ := $files }}
            - /etc/rollcall/{{ $file }}
            {{- end }}
          resources: {{ toJson $values.jobs.resources }}
          volumeMounts:
            - { name: config, mountPath: /etc/rollcall, readOnly: true }
            - { name: scratch, mountPath: /var/lib/rollcall }
            - { name: scratch, mountPath: /var/backups/rollcall }
        {{- end }}
      volumes:
        {{- /* Before the first install, there is no certificate yet. */}}
        {{- include "rollcall.clientTls" (list $ "helm" $isCheck) | nindent 8 }}
        {{- if $isCheck }}
        {{- include "rollcall.configVolume" (keys $files | sortAlpha) | nindent 8 }}
        - { name: scratch, emptyDir: {} }
        {{- end }}
{{- end }}
