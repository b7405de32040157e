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
        {{- range .Values.networkPolicy.peers }}
        - {{ toJson . }}
        {{- end }}
    {{- $clients := .Values.networkPolicy.clients }}
    {{- if include "cairn.admitsAll" . }}
    # A client from outside may arrive with its own address, or with that of a machine or the load balancer.
    - ports: [{ port: 8080 }, { port: 9080 }]
    {{- else if $clients }}
    {{- /* An empty "from" would allow everyone. */}}
    - ports: [{ port: 8080 }, { port: 9080 }]
      from: {{ toJson $clients }}
    {{- end }}
    {{- if and (.Values.kafka).enabled $clients }}
    - ports: [{ port: 9092 }]
      from: {{ toJson $clients }}
    {{- end }}
{{- end }}
