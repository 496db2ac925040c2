{{- if eq .Values.tls.source "cert-manager" }}
{{- $name := include "rollcall.name" . }}
{{- $values := .Values.tls.certManager }}
{{- $issuers := dict }}
{{- if not (and $values.memberIssuer $values.clientIssuer) }}
apiVersion: cert-manager.io/v1
kind: Issuer
metadata: {{- include "rollcall.metadata" (list . "self-signed" "") | nindent 2 }}
spec:
  selfSigned: {}
{{- end }}
{{- range $kind := list "member" "client" }}
{{- with get $values (printf "%sIssuer" $kind) }}
{{- $_ := set $issuers $kind (omit . "caSecret") }}
{{- else }}
{{- $_ := set $issuers $kind (dict "name" (printf "%s-%ss" $name $kind)) }}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata: {{- include "rollcall.metadata" (list $ (printf "%ss-ca" $kind) "") | nindent 2 }}
spec:
  secretName: {{ $name }}-{{ $kind }}s-ca
  {{- include "rollcall.secretTemplate" $ | indent 2 }}
  isCA: true
  commonName: {{ $name }} {{ $kind }}s
  duration: 87600h
  # With a new key, a renewed CA would reject all certificates at once.
  privateKey: { algorithm: ECDSA, size: 256, rotationPolicy: Never }
  issuerRef: { name: {{ $name }}-self-signed }
---
apiVersion: cert-manager.io/v1
kind: Issuer
metadata: {{- include "rollcall.metadata" (list $ (printf "%ss" $kind) "") | nindent 2 }}
spec:
  ca: { secretName: {{ $name }}-{{ $kind }}s-ca }
{{- end }}
{{- end }}
{{- range include "rollcall.members" . | fromJsonArray }}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata: {{- include "rollcall.metadata" (list $ .id "member") | nindent 2 }}
spec:
  secretName: {{ .name }}
  {{- include "rollcall.secretTemplate" $ | indent 2 }}
  commonName: {{ quote .id }}
  uris: ["rollcall://member/{{ .id }}"]
  {{- $own := list .host (printf "%s.%s" .host $.Values.clusterDomain) "localhost" }}
  dnsNames: {{ concat $own (include "rollcall.serviceNames" $ | fromJsonArray) (default list $values.dnsNames) | uniq | toJson }}
  ipAddresses: {{ concat (list "127.0.0.1" "::1") (default list $values.ipAddresses) | uniq | toJson }}
  usages: [digital signature, server auth, client auth]
  duration: {{ $values.duration }}
  privateKey: { algorithm: ECDSA, size: 256, encoding: PKCS8, rotationPolicy: Always }
  issuerRef: {{ toJson $issuers.member }}
{{- end }}
{{- $clients := append (default list $values.clients) "rollcall-helm" }}
{{- range list "gateway" "sync" "prometheus" }}
{{- if (index $.Values .).enabled }}{{ $clients = append $clients (printf "rollcall-%s" .) }}{{ end }}
{{- end }}
{{- if .Values.notifiers }}{{ $clients = append $clients "rollcall-notify" }}{{ end }}
{{- range $clients }}
---
apiVersion: cert-manager.io/v1
kind: Certificate
metadata: {{- include "rollcall.metadata" (list $ (printf "client-%s" .) "") | nindent 2 }}
spec:
  secretName: {{ $name }}-client-{{ . }}
  {{- include "rollcall.secretTemplate" $ | indent 2 }}
  commonName: {{ quote . }}
  uris: ["rollcall://client/{{ . }}"]
  usages: [digital signature, client auth]
  duration: {{ $values.duration }}
  privateKey: { algorithm: ECDSA, size: 256, encoding: PKCS8, rotationPolicy: Always }
  issuerRef: {{ toJson $issuers.client }}
{{- end }}
{{- end }}
