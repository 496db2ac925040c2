{{- $name := include "rollcall.name" . -}}
{{- $dnsPort := dig "listen" "dns" "" .Values.config | splitList ":" | last -}}
# It knows a member before that is ready: members need each other to become so.
apiVersion: v1
kind: Service
metadata: {{- include "rollcall.metadata" (list . "members" "member") | nindent 2 }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector: {{- include "rollcall.selector" (list . "member") | nindent 4 }}
  # A service mesh takes the protocol from a port's name, so none begins with "http-" or "grpc".
  ports:
    - { name: clients, port: 7400 }
    - { name: members, port: 7401 }
    - { name: metrics, port: 7402 }
    - { name: https, port: 7403 }
---
# What clients call: the voters that serve.
apiVersion: v1
kind: Service
metadata:
  {{- include "rollcall.metadata" (list . "" "member") | nindent 2 }}
  {{- include "rollcall.annotations" .Values.service.annotations | indent 2 }}
spec:
  selector:
    {{- include "rollcall.selector" (list . "member") | nindent 4 }}
    rollcall/role: voter
  {{- $ports := list
    (dict "name" "clients" "port" 7400 "targetPort" "clients")
    (dict "name" "https" "port" 7403 "targetPort" "web" "appProtocol" "https") }}
  {{- with $dnsPort }}
    {{- $ports = append $ports (dict "name" "dns" "port" 53 "targetPort" (int .) "protocol" "UDP") }}
    {{- $ports = append $ports (dict "name" "dns-tcp" "port" 53 "targetPort" (int .) "protocol" "TCP") }}
  {{- end }}
  {{- include "rollcall.service" (prepend $ports .Values.service) | nindent 2 }}
{{- if .Values.networkPolicy.enabled }}
---
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {{- include "rollcall.metadata" (list . "" "member") | nindent 2 }}
spec:
  podSelector:
    matchLabels: {{- include "rollcall.selector" (list . "member") | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    - ports:
        - { port: 7400 }
        - { port: 7402 }
        - { port: 7403 }
        {{- with $dnsPort }}
        - { port: {{ . }}, protocol: UDP }
        - { port: {{ . }}, protocol: TCP }
        {{- end }}
      {{- with .Values.networkPolicy.from }}
      from:
        - podSelector:
            matchLabels: {{- include "rollcall.selector" (list $ "") | nindent 14 }}
        {{- toYaml . | nindent 8 }}
      {{- end }}
    - ports:
        - { port: 7401 }
      from:
        - podSelector:
            matchLabels: {{- include "rollcall.selector" (list . "member") | nindent 14 }}
{{- end }}
{{- if .Values.ingress.enabled }}
{{- with .Values.ingress }}
{{- $isRoute := and ($.Capabilities.APIVersions.Has "route.openshift.io/v1") (regexMatch "^(openshift-|$)" (default "" .className)) }}
{{- $annotations := deepCopy (default dict .annotations) }}
{{- if $isRoute }}
  {{- /* By default, OpenShift's router calls in plaintext. It reads the CA from tls.crt, which the chart's own has. */}}
  {{- $annotations = merge $annotations (dict "route.openshift.io/termination" "reencrypt") }}
  {{- if and (eq $.Values.tls.source "cert-manager") (not $.Values.tls.certManager.memberIssuer) }}
    {{- $annotations = merge $annotations (dict "route.openshift.io/destination-ca-certificate-secret" (include "rollcall.caSecret" (list $ "member"))) }}
  {{- end }}
{{- end }}
---
apiVersion: networking.k8s.io/v1
kind: Ingress
metadata:
  {{- include "rollcall.metadata" (list $ "" "member") | nindent 2 }}
  {{- include "rollcall.annotations" $annotations | indent 2 }}
spec:
  {{- with .className }}
  ingressClassName: {{ quote . }}
  {{- end }}
  tls:
    {{- if .tlsSecret }}
    - { hosts: [{{ quote .host }}], secretName: {{ quote .tlsSecret }} }
    {{- else if $isRoute }}
    # OpenShift creates no route for a host whose Secret is missing.
    - {}
    {{- else }}
    - { hosts: [{{ quote .host }}] }
    {{- end }}
  rules:
    - host: {{ quote .host }}
      http:
        paths:
          - path: /
            pathType: Prefix
            backend:
              service: { name: {{ $name }}, port: { name: https } }
{{- end }}
{{- end }}
