{{- /*
"helm upgrade --reuse-values" does not read a newer values.yaml. So templates must work when a value that was added
later is missing: write (.Values.service).annotations, and repeat any default that is not empty.
*/ -}}

{{- define "cairn.name" -}}
{{ contains "cairn" .Release.Name | ternary .Release.Name (print .Release.Name "-cairn") | trunc 52 | trimSuffix "-" }}
{{- end }}

{{- define "cairn.selector" -}}
app.kubernetes.io/name: cairn
app.kubernetes.io/instance: {{ quote .Release.Name }}
{{- end }}

{{- define "cairn.labels" -}}
{{ include "cairn.selector" . }}
app.kubernetes.io/version: {{ quote .Chart.AppVersion }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
{{- end }}

{{- define "cairn.metadata" -}}
name: {{ include "cairn.name" . }}
namespace: {{ quote .Release.Namespace }}
labels: {{- include "cairn.labels" . | nindent 2 }}
{{- end }}

{{/* The domain of the pods' host names. */}}
{{- define "cairn.podDomain" -}}
{{ include "cairn.name" . }}-peers.{{ .Release.Namespace }}.svc.{{ .Values.clusterDomain }}
{{- end }}

{{- define "cairn.service" -}}
{{ include "cairn.name" . }}.{{ .Release.Namespace }}.svc
{{- end }}

{{/* All names that clients use for the cluster, separated by commas. */}}
{{- define "cairn.hosts" -}}
{{- $service := include "cairn.service" . -}}
{{- $own := list (include "cairn.name" .) (trimSuffix ".svc" $service) $service (print $service "." .Values.clusterDomain) -}}
{{ concat $own .Values.hosts | join "," }}
{{- end }}

{{/* Empty without TLS. */}}
{{- define "cairn.tlsSecret" -}}
{{ .Values.tls.secretName | default (empty .Values.tls.issuerRef | ternary "" (print (include "cairn.name" .) "-tls")) }}
{{- end }}

{{/* Not empty if the Service is for outside clients, and networkPolicy.clients lists only pods, which they never match. */}}
{{- define "cairn.admitsAll" -}}
{{- $clients := .Values.networkPolicy.clients }}
{{- if and (ne .Values.serviceType "ClusterIP") $clients (not (contains "\"ipBlock\":" (toJson $clients))) }}yes{{ end }}
{{- end }}

{{/* Empty for the namespace's default account. */}}
{{- define "cairn.serviceAccount" -}}
{{ (.Values.serviceAccount).name | default (empty (.Values.serviceAccount).create | ternary "" (include "cairn.name" .)) }}
{{- end }}

{{/* Empty unless auth.jwks is a URL. */}}
{{- define "cairn.jwksUrl" -}}
{{ .Values.auth.jwks | default "" | trim | regexFind "^(?i:https)://\\S+$" }}
{{- end }}

{{/* Kubernetes wants strings, but --set turns 1 and true into a number and a boolean. */}}
{{- define "cairn.string" -}}
{{ kindIs "string" . | ternary . (toJson .) }}
{{- end }}

{{/* The same for the values of a map. Returns JSON. */}}
{{- define "cairn.strings" -}}
{{- $all := dict }}
{{- range $key, $value := . }}
{{- $_ := set $all $key (include "cairn.string" $value) }}
{{- end }}
{{- toJson $all }}
{{- end }}

{{/* The check of a probe; takes the root and a path. */}}
{{- define "cairn.probe" -}}
{{- $tls := include "cairn.tlsSecret" (first .) -}}
{{- $inSync := and (eq (last .) "/readyz") (ne (((first .).Values.readinessProbe).check | default "in-sync") "local") -}}
{{- if ne (first .).Values.tls.clientCerts "required" -}}
httpGet:
  path: {{ last . }}
  port: http
  scheme: {{ empty $tls | ternary "HTTP" "HTTPS" }}
  {{- /* Images before 0.8 ignore the header. */}}
  {{- if $inSync }}
  httpHeaders: [{ name: Cairn-Check, value: in-sync }]
  {{- end }}
{{- else if $inSync -}}
{{- /* The kubelet has no client certificate. Images before 0.8 refuse the flag with exit code 2. */ -}}
exec: { command: [sh, -c, "cairn --quiet --timeout 4 ready --in-sync || { [ $? = 2 ] && cairn --quiet --timeout 2 ready; }"] }
{{- else if eq (last .) "/readyz" -}}
exec: { command: [cairn, --quiet, --timeout, "2", ready] }
{{- else -}}
tcpSocket: { port: http }
{{- end }}
timeoutSeconds: 5
{{- end }}
