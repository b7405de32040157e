{{- if .Values.networkPolicy.enabled }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
metadata: {{- include "cairn.metadata" . | nindent 2 }}
spec:
  podSelector:
    matchLabels: {{- include "cairn.selector" . | nindent 6 }}
  policyTypes: [Ingress]
  ingress:
    - ports: [{ port: 7080 }, { port: 8080 }]
      from:
        - podSelector:
            matchLabels: {{- include "cairn.selector" . | nindent 14 }}
    {{- /* An empty "from" would allow everyone. */}}
    {{- with .Values.networkPolicy.clients }}
    - ports: [{ port: 8080 }, { port: 9080 }]
      from: {{ toJson . }}
    {{- end }}
{{- end }}
