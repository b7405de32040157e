apiVersion: v1
kind: Service
metadata: {{- include "cairn.metadata" . | nindent 2 }}
  {{- with (.Values.service).annotations }}
  annotations: {{ include "cairn.strings" . }}
  {{- end }}
spec:
  type: {{ .Values.serviceType }}
  {{- with (.Values.service).externalTrafficPolicy }}
  externalTrafficPolicy: {{ . }}
  {{- end }}
  {{- with (.Values.service).loadBalancerSourceRanges }}
  loadBalancerSourceRanges: {{ toJson . }}
  {{- end }}
  selector: {{- include "cairn.selector" . | nindent 4 }}
  ports:
    - { name: http, port: 8080, targetPort: http }
    - { name: grpc, port: 9080, targetPort: grpc }
    {{- /* Clients outside could not reach the pods that they are told about. */}}
    {{- if and (.Values.kafka).enabled (eq .Values.serviceType "ClusterIP") }}
    - { name: kafka, port: 9092, targetPort: kafka }
    {{- end }}
---
apiVersion: v1
kind: Service
metadata:
  name: {{ include "cairn.name" . }}-peers
  namespace: {{ quote .Release.Namespace }}
  labels: {{- include "cairn.labels" . | nindent 4 }}
    app.kubernetes.io/component: peers
spec:
  clusterIP: None
  # Pods must find each other to become ready.
  publishNotReadyAddresses: true
  selector: {{- include "cairn.selector" . | nindent 4 }}
  ports:
    - { name: http, port: 8080, targetPort: http }
    - { name: peer, port: 7080, targetPort: peer }
    {{- if (.Values.kafka).enabled }}
    - { name: kafka, port: 9092, targetPort: kafka }
    {{- end }}
