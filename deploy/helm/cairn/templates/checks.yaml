{{- $tls := include "cairn.tlsSecret" . }}
{{- with .Values }}
{{- if not (has (int .replicas) (untilStep 1 10 1)) }}
{{- fail (printf "replicas is %v: expected 1 to 9" .replicas) }}
{{- end }}
{{- if not (has .tls.clientCerts (list "off" "optional" "required")) }}
{{- fail (printf "tls.clientCerts is %v: expected \"off\" (in quotes), optional or required" .tls.clientCerts) }}
{{- end }}
{{- if and $tls (not .auth.policy) }}
{{- fail "TLS needs auth.policy: add --set-file auth.policy=certs/policy.csv" }}
{{- end }}
{{- if and (not $tls) (or .auth.policy .auth.jwks (eq .tls.clientCerts "required")) }}
{{- fail "authentication needs tls.secretName or tls.issuerRef" }}
{{- end }}
{{- if and (not $tls) (ne .serviceType "ClusterIP") }}
{{- fail (printf "serviceType %s needs tls.secretName or tls.issuerRef" .serviceType) }}
{{- end }}
{{- if and .auth.policy (not (regexMatch "(?m)^\\s*p\\s*," .auth.policy)) }}
{{- fail "auth.policy has no rule: give a file with --set-file, not --set" }}
{{- end }}
{{- if and .auth.jwks (not (contains "\"keys\"" .auth.jwks)) }}
{{- fail "auth.jwks has no keys: give a file with --set-file, not --set" }}
{{- end }}
{{- if and $tls (not .auth.jwks) (or (eq .tls.clientCerts "off") .serviceMonitor.tokenSecret) }}
{{- fail "tls.clientCerts=off and serviceMonitor.tokenSecret need tokens: set auth.jwks" }}
{{- end }}
{{- if and .serviceMonitor.enabled (eq .tls.clientCerts "required") (not .serviceMonitor.certSecret) }}
{{- fail "tls.clientCerts=required needs serviceMonitor.certSecret" }}
{{- end }}
{{- if not (regexMatch "^[a-z][-a-z0-9]*$" $.Release.Name) }}
{{- fail (printf "the release name %s cannot name a Service: start with a letter, and use no dots" $.Release.Name) }}
{{- end }}
{{- if and $tls .serviceMonitor.enabled (not (or .serviceMonitor.certSecret .serviceMonitor.tokenSecret)) }}
{{- fail "with TLS, set serviceMonitor.certSecret or serviceMonitor.tokenSecret" }}
{{- end }}
{{- end }}
