{{- if .Values.tls.issuerRef }}
{{- $name := include "cairn.name" . }}
# The pods of a StatefulSet share their Secrets, so one certificate names all nine possible pods.
apiVersion: cert-manager.io/v1
kind: Certificate
metadata: {{- include "cairn.metadata" . | nindent 2 }}
spec:
  secretName: {{ include "cairn.tlsSecret" . }}
  issuerRef: {{ toJson .Values.tls.issuerRef }}
  commonName: {{ $name }}
  privateKey: { algorithm: ECDSA, size: 256, rotationPolicy: Always }
  usages: [digital signature, server auth, client auth]
  dnsNames:
    - localhost
    - "*.{{ include "cairn.podDomain" . }}"
    {{- include "cairn.hosts" . | splitList "," | toYaml | nindent 4 }}
  uris:
    {{- range until 9 }}
    - cairn://{{ $name }}.{{ $.Release.Namespace }}/node/{{ $name }}-{{ . }}
    {{- end }}
{{- end }}
