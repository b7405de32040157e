{{- $monitor := .Values.serviceMonitor }}
{{- if $monitor.enabled }}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
metadata:
  name: {{ include "cairn.name" . }}
  namespace: {{ quote .Release.Namespace }}
  labels: {{ merge (include "cairn.labels" . | fromYaml) $monitor.labels | toJson }}
spec:
  jobLabel: app.kubernetes.io/name
  selector:
    matchLabels: {{- include "cairn.selector" . | nindent 6 }}
      app.kubernetes.io/component: peers
  endpoints:
    - port: http
      interval: {{ $monitor.interval }}
      {{- with include "cairn.tlsSecret" . }}
      scheme: https
      tlsConfig:
        serverName: {{ include "cairn.service" $ }}
        ca: { secret: { name: {{ . }}, key: ca.crt } }
        {{- with $monitor.certSecret }}
        cert: { secret: { name: {{ . }}, key: tls.crt } }
        keySecret: { name: {{ . }}, key: tls.key }
        {{- end }}
      {{- with $monitor.tokenSecret }}
      authorization: { credentials: { name: {{ . }}, key: token } }
      {{- end }}
      {{- end }}
{{- end }}
{{- if .Values.dashboard.enabled }}
---
apiVersion: v1
kind: ConfigMap
metadata:
  name: {{ include "cairn.name" . }}-dashboard
  namespace: {{ quote .Release.Namespace }}
  labels: {{ merge (include "cairn.labels" . | fromYaml) .Values.dashboard.labels | toJson }}
data:
  cairn.json: | {{- .Files.Get "files/dashboard.json" | nindent 4 }}
{{- end }}
