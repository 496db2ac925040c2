{{/* The keys that all containers share. */}}
{{- define "rollcall.container" -}}
{{- $image := .Values.image -}}
{{- $repository := required "image.repository is required: push the image of Rollcall to your registry, and name it" $image.repository -}}
{{- $tag := default .Chart.AppVersion $image.tag | toJson | trimAll "\"" -}}
image: {{ ternary (printf "%s@%s" $repository $image.digest) (printf "%s:%s" $repository $tag) (not (empty $image.digest)) | quote }}
imagePullPolicy: {{ $image.pullPolicy }}
terminationMessagePolicy: FallbackToLogsOnError
{{ include "rollcall.confined" . }}
{{- end }}

{{- define "rollcall.confined" -}}
{{- $security := dict "allowPrivilegeEscalation" false "readOnlyRootFilesystem" true "capabilities" (dict "drop" (list "ALL")) -}}
{{- range $key, $value := .Values.containerSecurityContext -}}
  {{- /* Adding one capability must not bring back all others. */ -}}
  {{- if eq $key "capabilities" }}{{ $value = merge (deepCopy $value) $security.capabilities }}{{ end -}}
  {{- $_ := set $security $key $value -}}
{{- end -}}
securityContext: {{ toJson $security }}
{{- end }}

{{/* The keys that all pods share. Takes the root, and the values of the component. */}}
{{- define "rollcall.pod" -}}
{{- $root := first . -}}
{{- $own := last . -}}
{{- $security := dict -}}
{{- $assigned := ternary (list "runAsUser" "runAsGroup" "fsGroup") list ($root.Capabilities.APIVersions.Has "security.openshift.io/v1") -}}
{{- range $key, $value := $root.Values.podSecurityContext -}}
  {{- if not (or (has $key $assigned) (kindIs "invalid" $value)) }}{{ $_ := set $security $key $value }}{{ end -}}
{{- end -}}
enableServiceLinks: false
securityContext: {{ toJson $security }}
{{- with $root.Values.image.pullSecrets }}
imagePullSecrets:
  {{- range . }}
  - name: {{ quote . }}
  {{- end }}
{{- end }}
{{- with $own.nodeSelector }}
nodeSelector: {{- include "rollcall.strings" . | indent 2 }}
{{- end }}
{{- with $own.tolerations }}
tolerations: {{ toJson . }}
{{- end }}
{{- with $own.affinity }}
affinity: {{ toJson . }}
{{- end }}
{{- with $own.priorityClassName }}
priorityClassName: {{ quote . }}
{{- end }}
{{- with $own.initContainers }}
initContainers: {{ toJson . }}
{{- end }}
{{- end }}

{{/*
A pod's configuration is its annotation, not a ConfigMap. A container that restarts during an upgrade thus keeps the
configuration that has worked, and each change makes a new revision. Takes the names of the files.
*/}}
{{- define "rollcall.configVolume" -}}
- name: config
  downwardAPI:
    items:
      {{- range . }}
      - path: {{ . }}
        fieldRef: { fieldPath: "metadata.annotations['rollcall/{{ . }}']" }
      {{- end }}
{{- end }}

{{/* Continues a list. */}}
{{- define "rollcall.items" -}}
{{- range . }}
- {{ toJson . }}
{{- end }}
{{- end }}

{{/* These two take the values of a component. */}}
{{- define "rollcall.extraVolumes" -}}
{{- range $index, $name := .secrets }}
- { name: secret-{{ $index }}, secret: { secretName: {{ quote $name }} } }
{{- end }}
{{- include "rollcall.items" .extraVolumes }}
{{- end }}

{{- define "rollcall.extraMounts" -}}
{{- range $index, $name := .secrets }}
- { name: secret-{{ $index }}, mountPath: /etc/secrets/{{ $name }}, readOnly: true }
{{- end }}
{{- include "rollcall.items" .extraVolumeMounts }}
{{- end }}

{{- define "rollcall.secretTemplate" -}}
{{- with include "rollcall.strings" .Values.commonLabels }}
secretTemplate:
  labels: {{- indent 4 . }}
{{- end }}
{{- end }}

{{/* The Secret whose key ca.crt has a CA of cert-manager. Takes the root, and "member" or "client". */}}
{{- define "rollcall.caSecret" -}}
{{- $root := first . -}}
{{- $issuer := default dict (get $root.Values.tls.certManager (printf "%sIssuer" (last .))) -}}
{{- default (printf "%s-%ss-ca" (include "rollcall.name" $root) (last .)) $issuer.caSecret -}}
{{- end }}

{{/* Has the file names of `rollcall init`, and no key but the member's own. Takes the root and the member. */}}
{{- define "rollcall.memberTls" -}}
{{- $root := first . -}}
- name: tls
  projected:
    sources:
      - secret:
          name: {{ (last .).name }}
          {{- if eq $root.Values.tls.source "cert-manager" }}
          items: [{ key: tls.crt, path: member.crt }, { key: tls.key, path: member.key }]
      {{- range list "member" "client" }}
      - secret:
          name: {{ include "rollcall.caSecret" (list $root .) | quote }}
          items: [{ key: ca.crt, path: {{ . }}s-ca.crt }]
      {{- end }}
      - secret: { name: {{ (last .).name }}-issuer, optional: true, items: [{ key: issuer.pem, path: issuer.pem }] }
          {{- end }}
{{- end }}

{{/* Takes the root, the client, and whether the Secrets may be missing. */}}
{{- define "rollcall.clientTls" -}}
{{- $root := first . -}}
- name: tls
  projected:
    sources:
      - secret:
          name: {{ include "rollcall.name" $root }}-client-rollcall-{{ index . 1 }}
          optional: {{ last . }}
          {{- if eq $root.Values.tls.source "cert-manager" }}
          items: [{ key: tls.crt, path: client.crt }, { key: tls.key, path: client.key }]
      - secret:
          name: {{ include "rollcall.caSecret" (list $root "member") | quote }}
          optional: {{ last . }}
          items: [{ key: ca.crt, path: ca.crt }]
          {{- end }}
{{- end }}

{{- define "rollcall.clientEnv" -}}
- { name: ROLLCALL_SERVER, value: {{ include "rollcall.servers" . | quote }} }
- { name: ROLLCALL_CA, value: /run/secrets/rollcall/ca.crt }
- { name: ROLLCALL_CERTIFICATE, value: /run/secrets/rollcall/client.crt }
- { name: ROLLCALL_KEY, value: /run/secrets/rollcall/client.key }
{{- end }}

{{/*
A gateway or sync is ready once it listens. /healthz would need its role, which a hook sets only after `helm --wait`.
*/}}
{{- define "rollcall.clientProbes" -}}
startupProbe:
  httpGet: { path: /livez, port: metrics }
  periodSeconds: 2
  failureThreshold: 60
livenessProbe:
  httpGet: { path: /livez, port: metrics }
  timeoutSeconds: 5
  failureThreshold: 6
readinessProbe:
  httpGet: { path: /livez, port: metrics }
  timeoutSeconds: 5
{{- end }}

{{/* Takes the root and a component. */}}
{{- define "rollcall.softSpread" -}}
topologySpreadConstraints:
  {{- range list "topology.kubernetes.io/zone" "kubernetes.io/hostname" }}
  - topologyKey: {{ . }}
    maxSkew: 1
    whenUnsatisfiable: ScheduleAnyway
    labelSelector:
      matchLabels: {{- include "rollcall.selector" $ | nindent 8 }}
  {{- end }}
{{- end }}
