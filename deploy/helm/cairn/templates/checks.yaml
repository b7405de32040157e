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
{{- if and .tls.publicSecretName (not (and $tls .hosts)) }}
{{- fail "tls.publicSecretName needs the certificate's names in hosts, and tls.secretName or tls.issuerRef for the nodes" }}
{{- end }}
{{- if contains "\x00" (print .auth.policy .auth.jwks) }}
{{- fail "auth.policy or auth.jwks is UTF-16, which a ConfigMap cannot hold: save it as UTF-8" }}
{{- end }}
{{- /* Only a hint that a path was given. The node checks the rules, also as spreadsheets write them. */}}
{{- if and .auth.policy (not (regexMatch `(^|[\r\n])[\s\x{FEFF}",;|]*p["\s]*[,;|\t]` .auth.policy)) }}
{{- fail "auth.policy has no rule: give a file with --set-file, not --set" }}
{{- end }}
{{- if and .auth.jwks (not (include "cairn.jwksUrl" $)) (not (contains "\"keys\"" .auth.jwks)) }}
{{- fail "auth.jwks has no keys: give an https:// URL, or a file with --set-file" }}
{{- end }}
{{- if and (or .auth.issuer .auth.audience) (not .auth.jwks) }}
{{- fail "auth.issuer and auth.audience need auth.jwks" }}
{{- end }}
{{- if and (.service).loadBalancerSourceRanges (ne .serviceType "LoadBalancer") }}
{{- fail "service.loadBalancerSourceRanges needs serviceType=LoadBalancer" }}
{{- end }}
{{- if and (.service).externalTrafficPolicy (eq .serviceType "ClusterIP") }}
{{- fail "service.externalTrafficPolicy needs serviceType=LoadBalancer or NodePort" }}
{{- end }}
{{- if and (.serviceAccount).annotations (not .serviceAccount.create) }}
{{- fail "serviceAccount.annotations needs serviceAccount.create=true" }}
{{- end }}
{{- if and (.webhooks).allow (not .webhooks.keySecret) }}
{{- fail "webhooks.allow needs webhooks.keySecret: kubectl create secret generic NAME --from-literal=key=$(openssl rand -hex 32)" }}
{{- end }}
{{- range .env }}
{{- if eq .name "CAIRN_ALLOWED_HOSTS" }}
{{- fail "env: the chart overrides CAIRN_ALLOWED_HOSTS; list the names in hosts" }}
{{- end }}
{{- if regexMatch "^CAIRN_(NODE_ID|ADVERTISE_HOST|DATA_DIR|HTTP|GRPC|PEER|BOOTSTRAP|SERVER|CA|CERT|KEY)$" .name }}
{{- fail (printf "env: the chart sets %s itself" .name) }}
{{- end }}
{{- if and ($.Values.kafka).enabled (has .name (list "CAIRN_KAFKA" "CAIRN_KAFKA_ADVERTISE")) }}
{{- fail (printf "env: kafka.enabled overrides %s; add listeners to args" .name) }}
{{- end }}
{{- if and .valueFrom (not (kindIs "invalid" .value)) }}
{{- fail (printf "env: %s has both value and valueFrom" .name) }}
{{- end }}
{{- end }}
{{- $volumes := list "data" "config" "tls" "public-tls" }}
{{- if (.webhooks).allow }}
{{- $volumes = append $volumes "webhook-key" }}
{{- end }}
{{- range .volumes }}
{{- if has .name $volumes }}
{{- fail (printf "volumes: the name %s is taken" .name) }}
{{- end }}
{{- $volumes = append $volumes .name }}
{{- end }}
{{- range .volumeMounts }}
{{- if not (has .name $volumes) }}
{{- fail (printf "volumeMounts: %s is not in volumes" .name) }}
{{- end }}
{{- end }}
{{- with $target := (.history).target }}
{{- $usable := regexMatch "^s3://[^/]" $target }}
{{- range $volume := $.Values.volumes }}
{{- range $.Values.volumeMounts }}
{{- $inside := hasPrefix (print (clean .mountPath) "/") (print (clean $target) "/") }}
{{- if and $inside (eq .name $volume.name) (not .readOnly) (or $volume.persistentVolumeClaim $volume.nfs) }}
{{- $usable = true }}
{{- end }}
{{- end }}
{{- end }}
{{- if not $usable }}
{{- fail (printf "history.target is %s: expected s3://BUCKET/PATH, or a directory that all pods share: a writable persistentVolumeClaim or nfs in volumes and volumeMounts" $target) }}
{{- end }}
{{- $flags := join " " $.Values.args }}
{{- range $.Values.env }}
{{- if eq .name "CAIRN_RETENTION_BYTES" }}
{{- $flags = print $flags " --retention-bytes=" .value }}
{{- end }}
{{- end }}
{{- if regexMatch `--retention-bytes[= ][0.]*[1-9]` $flags }}
{{- fail "history.target cannot be combined with --retention-bytes: remove it from args and env" }}
{{- end }}
{{- else }}
{{- if or (.history).after (.history).cacheSize }}
{{- fail "history.after and history.cacheSize need history.target" }}
{{- end }}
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
