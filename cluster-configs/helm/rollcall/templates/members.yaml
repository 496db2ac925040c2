{{- /* A StatefulSet for each member: all pods of one StatefulSet would get the same Secrets, and thus all keys. */ -}}
{{- $values := .Values -}}
{{- $name := include "rollcall.name" . -}}
{{- $voters := include "rollcall.selector" (list . "member") | fromYaml | merge (dict "rollcall/role" "voter") -}}
{{- range $member := include "rollcall.members" . | fromJsonArray }}
{{- $hasBackups := and .isVoter $values.backup.enabled }}
{{- $affinity := deepCopy (default dict $values.affinity) }}
{{- if .isVoter }}
  {{- $term := dict "topologyKey" "kubernetes.io/hostname" "labelSelector" (dict "matchLabels" $voters) }}
  {{- $key := printf "%sDuringSchedulingIgnoredDuringExecution" $values.spread.nodes }}
  {{- $term = ternary $term (dict "weight" 100 "podAffinityTerm" $term) (eq $values.spread.nodes "required") }}
  {{- $anti := default dict $affinity.podAntiAffinity }}
  {{- $_ := set $anti $key (append (default list (get $anti $key)) $term) }}
  {{- $_ := set $affinity "podAntiAffinity" $anti }}
{{- end }}
{{- $placement := dict "affinity" $affinity "nodeSelector" (merge dict (default dict .nodeSelector) (default dict $values.nodeSelector)) }}
---
apiVersion: apps/v1
kind: StatefulSet
metadata:
  {{- include "rollcall.metadata" (list $ .id "member") | nindent 2 }}
    rollcall/member: {{ quote .id }}
    rollcall/cluster: {{ $name }}
  annotations:
    rollcall/volumes: {{ include "rollcall.volumes" $ | quote }}
spec:
  serviceName: {{ $name }}-members
  replicas: {{ if $values.repair.member }}0{{ else }}1{{ end }}
  # The Job "rollout" replaces the pods. Kubernetes would replace all at once.
  updateStrategy: { type: OnDelete }
  selector:
    matchLabels:
      {{- include "rollcall.selector" (list $ "member") | nindent 6 }}
      rollcall/member: {{ quote .id }}
  template:
    metadata:
      labels:
        {{- include "rollcall.selector" (list $ "member") | nindent 8 }}
        rollcall/member: {{ quote .id }}
        rollcall/cluster: {{ $name }}
        rollcall/role: {{ ternary "voter" "read-replica" .isVoter }}
        {{- include "rollcall.labels" (list $ $values.podLabels) | indent 8 }}
      annotations:
        rollcall/member.yaml: |
          {{- include "rollcall.memberConfig" (list $ .) | nindent 10 }}
        {{- include "rollcall.strings" $values.podAnnotations | indent 8 }}
    spec:
      {{- include "rollcall.pod" (list $ (merge $placement (pick $values "tolerations" "priorityClassName" "initContainers"))) | nindent 6 }}
      serviceAccountName: {{ $name }}
      automountServiceAccountToken: false
      terminationGracePeriodSeconds: {{ add 25 (div (int (dig "stopGraceMs" 5000 $values.config)) 1000) }}
      {{- if .isVoter }}
      topologySpreadConstraints:
        - topologyKey: topology.kubernetes.io/zone
          maxSkew: 1
          whenUnsatisfiable: {{ ternary "DoNotSchedule" "ScheduleAnyway" (eq $values.spread.zones "required") }}
          labelSelector: { matchLabels: {{ toJson $voters }} }
      {{- end }}
      containers:
        - name: member
          {{- include "rollcall.container" $ | nindent 10 }}
          args: [serve, --config, /etc/rollcall/member.yaml{{ if .isVoter }}, --auto-join{{ end }}]
          ports:
            - { name: clients, containerPort: 7400 }
            - { name: members, containerPort: 7401 }
            - { name: metrics, containerPort: 7402 }
            - { name: web, containerPort: 7403 }
          # For the command line in the pod.
          env:
            - { name: ROLLCALL_SERVER, value: "{{ .host }}:7400" }
            - { name: ROLLCALL_CA, value: /run/secrets/rollcall/members-ca.crt }
            - { name: ROLLCALL_CERTIFICATE, value: /run/secrets/rollcall/member.crt }
            - { name: ROLLCALL_KEY, value: /run/secrets/rollcall/member.key }
            {{- include "rollcall.items" $values.env | indent 12 }}
          resources: {{ toJson $values.resources }}
          # A member responds once it has read its data: up to 10 minutes.
          startupProbe:
            httpGet: { path: /livez, port: metrics, scheme: HTTPS }
            periodSeconds: 2
            timeoutSeconds: 2
            failureThreshold: 300
          # Not /healthz: a restart does not bring back a leader.
          livenessProbe:
            httpGet: { path: /livez, port: metrics, scheme: HTTPS }
            timeoutSeconds: 5
            failureThreshold: 6
          # Not /healthz: clients may still get stale responses while there is no leader.
          readinessProbe:
            httpGet: { path: /readyz, port: metrics, scheme: HTTPS }
            periodSeconds: 3
            timeoutSeconds: 5
            failureThreshold: 5
          volumeMounts:
            - { name: data, mountPath: /var/lib/rollcall }
            - { name: config, mountPath: /etc/rollcall, readOnly: true }
            - { name: tls, mountPath: /run/secrets/rollcall, readOnly: true }
            - { name: kubernetes, mountPath: /var/run/secrets/kubernetes.io/serviceaccount, readOnly: true }
            {{- if $hasBackups }}
            - { name: backups, mountPath: /var/backups/rollcall }
            {{- end }}
            {{- if $values.auth.oidc.issuer }}
            - { name: oidc, mountPath: /run/secrets/oidc, readOnly: true }
            {{- end }}
            {{- include "rollcall.extraMounts" $values | indent 12 }}
        {{- include "rollcall.items" $values.extraContainers | indent 8 }}
      volumes:
        {{- include "rollcall.configVolume" (list "member.yaml") | nindent 8 }}
        {{- include "rollcall.memberTls" (list $ .) | nindent 8 }}
        # With these files, members can check the tokens of service accounts.
        - name: kubernetes
          projected:
            sources:
              - serviceAccountToken: { path: token }
              - configMap: { name: kube-root-ca.crt, items: [{ key: ca.crt, path: ca.crt }] }
        {{- if and $hasBackups $values.backup.existingClaim }}
        - { name: backups, persistentVolumeClaim: { claimName: {{ quote $values.backup.existingClaim }} } }
        {{- end }}
        {{- if $values.auth.oidc.issuer }}
        - { name: oidc, secret: { secretName: {{ quote $values.auth.oidc.existingSecret }} } }
        {{- end }}
        {{- include "rollcall.extraVolumes" $values | indent 8 }}
  volumeClaimTemplates:
    {{- $claims := dict "data" $values.storage }}
    {{- if and $hasBackups (not $values.backup.existingClaim) }}{{ $_ := set $claims "backups" $values.backup }}{{ end }}
    {{- range $volume, $claim := $claims }}
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata:
        name: {{ $volume }}
        labels:
          rollcall/volume: {{ $volume }}
          {{- include "rollcall.strings" $claim.labels | indent 10 }}
        {{- include "rollcall.annotations" $claim.annotations | indent 8 }}
      spec:
        accessModes: [ReadWriteOnce]
        {{- with $claim.className }}
        storageClassName: {{ quote . }}
        {{- end }}
        resources:
          requests: { storage: {{ quote $claim.size }} }
    {{- end }}
{{- end }}
---
# It has no permissions.
apiVersion: v1
kind: ServiceAccount
metadata:
  {{- include "rollcall.metadata" (list . "" "member") | nindent 2 }}
  {{- include "rollcall.annotations" $values.serviceAccountAnnotations | indent 2 }}
automountServiceAccountToken: false
{{- if gt (int $values.members) 1 }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata: {{- include "rollcall.metadata" (list . "" "member") | nindent 2 }}
spec:
  minAvailable: {{ sub (int $values.members) 1 }}
  selector: { matchLabels: {{ toJson $voters }} }
{{- end }}
