apiVersion: apps/v1
kind: StatefulSet
metadata: {{- include "cairn.metadata" . | nindent 2 }}
  annotations: { checksum/rollout: {{ include "cairn.rolloutChecksum" . | quote }} }
spec:
  replicas: {{ .Values.replicas }}
  serviceName: {{ include "cairn.name" . }}-peers
  # No pod waits for another to be ready before it starts. Upgrades still go one by one.
  podManagementPolicy: Parallel
  minReadySeconds: {{ .Values.minReadySeconds }}
  selector:
    matchLabels: {{- include "cairn.selector" . | nindent 6 }}
  {{- include "cairn.rollout" . }}
  volumeClaimTemplates:
    - apiVersion: v1
      kind: PersistentVolumeClaim
      metadata: { name: data }
      spec:
        accessModes: [ReadWriteOnce]
        resources: { requests: { storage: {{ quote .Values.storage.size }} } }
        {{- with .Values.storage.className }}
        storageClassName: {{ quote . }}
        {{- end }}

{{- /* The fields whose change makes Kubernetes restart the pods. */}}
{{- define "cairn.rollout" }}
{{- $name := include "cairn.name" . }}
{{- $tls := include "cairn.tlsSecret" . }}
  {{- if eq (.Values.updateStrategy | default "") "OnDelete" }}
  updateStrategy: { type: OnDelete, rollingUpdate: null }
  {{- else }}
  updateStrategy: { type: RollingUpdate, rollingUpdate: { partition: 0 } }
  {{- end }}
  template:
    metadata:
      labels: {{- include "cairn.labels" . | nindent 8 }}
      annotations: {{ toJson .Values.podAnnotations }}
    spec:
      {{- with include "cairn.serviceAccount" . }}
      serviceAccountName: {{ quote . }}
      {{- end }}
      automountServiceAccountToken: false
      # Service links would add CAIRN_... variables, which cairnd reads as settings.
      enableServiceLinks: false
      # After SIGTERM, cairnd transfers leadership and exits within 10 s.
      terminationGracePeriodSeconds: {{ add .Values.drainSeconds 20 }}
      imagePullSecrets: {{ toJson .Values.image.pullSecrets }}
      nodeSelector: {{ toJson .Values.nodeSelector }}
      tolerations: {{ toJson .Values.tolerations }}
      securityContext:
        runAsNonRoot: true
        {{- range list "runAsUser" "runAsGroup" "fsGroup" }}
        {{- $id := dig . 10001 ($.Values.securityContext | default dict) }}
        {{- if not (kindIs "string" $id) }}
        {{ . }}: {{ int64 $id }}
        {{- end }}
        {{- end }}
        fsGroupChangePolicy: OnRootMismatch
        seccompProfile: { type: RuntimeDefault }
      {{- if .Values.separateMachines }}
      affinity:
        podAntiAffinity:
          requiredDuringSchedulingIgnoredDuringExecution:
            - topologyKey: kubernetes.io/hostname
              labelSelector:
                matchLabels: {{- include "cairn.selector" . | nindent 18 }}
      {{- end }}
      topologySpreadConstraints:
        {{- range list "topology.kubernetes.io/zone" "kubernetes.io/hostname" }}
        - topologyKey: {{ . }}
          maxSkew: 1
          whenUnsatisfiable: ScheduleAnyway
          labelSelector:
            matchLabels: {{- include "cairn.selector" $ | nindent 14 }}
        {{- end }}
      containers:
        - name: cairn
          image: {{ quote .Values.image.name }}
          imagePullPolicy: {{ .Values.image.pullPolicy }}
          command: [sh, /etc/cairn/start.sh]
          args:
            {{- if (.Values.kafka).enabled }}
            - --kafka-advertise=$(CAIRN_NODE_ID).{{ include "cairn.podDomain" . }}:9092
            {{- end }}
            - --allowed-hosts=$(CAIRN_NODE_ID).{{ include "cairn.podDomain" . }},{{ include "cairn.hosts" . }}
            {{- if $tls }}
            - --tls-ca=$(CAIRN_CA)
            - --tls-cert=$(CAIRN_CERT)
            - --tls-key=$(CAIRN_KEY)
            {{- if .Values.tls.publicSecretName }}
            - --tls-public-cert=/etc/cairn-public-tls/tls.crt
            - --tls-public-key=/etc/cairn-public-tls/tls.key
            {{- end }}
            - --tls-client-certs={{ .Values.tls.clientCerts }}
            - --auth-policy=/etc/cairn/policy.csv
            {{- if include "cairn.jwksUrl" . }}
            - {{ print "--auth-jwks=" (include "cairn.jwksUrl" .) | quote }}
            {{- else if .Values.auth.jwks }}
            - --auth-jwks=/etc/cairn/jwks.json
            {{- end }}
            {{- range $flag, $value := pick .Values.auth "issuer" "audience" }}
            {{- with $value }}
            - {{ print "--auth-" $flag "=" . | quote }}
            {{- end }}
            {{- end }}
            {{- else }}
            - --insecure
            {{- end }}
            {{- with (.Values.webhooks).allow }}
            - {{ print "--webhook-allow=" (join "," .) | quote }}
            - --webhook-key-file=/etc/cairn-webhook-key/key
            {{- end }}
            {{- range $key, $flag := dict "target" "target" "after" "after-ms" "cacheSize" "cache-bytes" }}
            {{- with get ($.Values.history | default dict) $key | include "cairn.string" }}
            - {{ print "--history-" $flag "=" . | quote }}
            {{- end }}
            {{- end }}
            {{- range .Values.args }}
            - {{ quote . }}
            {{- end }}
          env:
            - { name: CAIRN_NODE_ID, valueFrom: { fieldRef: { fieldPath: metadata.name } } }
            - { name: CAIRN_ADVERTISE_HOST, valueFrom: { fieldRef: { fieldPath: status.podIP } } }
            - { name: CAIRN_DATA_DIR, value: /var/lib/cairn }
            {{- if not (contains "\"name\":\"CAIRN_LOG_FORMAT\"" (toJson .Values.env)) }}
            - { name: CAIRN_LOG_FORMAT, value: json }
            {{- end }}
            # For the cairn command inside the pod.
            - { name: CAIRN_SERVER, value: "localhost:8080" }
            {{- if $tls }}
            {{- $file := empty .Values.tls.issuerRef | ternary "$(CAIRN_NODE_ID)" "tls" }}
            - { name: CAIRN_CA, value: /etc/cairn-tls/ca.crt }
            - { name: CAIRN_CERT, value: /etc/cairn-tls/{{ $file }}.crt }
            - { name: CAIRN_KEY, value: /etc/cairn-tls/{{ $file }}.key }
            {{- end }}
            {{- range .Values.env }}
            {{- if kindIs "invalid" .value }}
            - {{ omit . "value" | toJson }}
            {{- else }}
            - {{ include "cairn.strings" . }}
            {{- end }}
            {{- end }}
          {{- with .Values.envFrom }}
          envFrom: {{ toJson . }}
          {{- end }}
          ports:
            - { name: http, containerPort: 8080 }
            - { name: grpc, containerPort: 9080 }
            - { name: peer, containerPort: 7080 }
            {{- if (.Values.kafka).enabled }}
            - { name: kafka, containerPort: 9092 }
            {{- end }}
          # Only readiness depends on other pods: a restart would not bring a majority back.
          startupProbe: {{- include "cairn.probe" (list . "/livez") | nindent 12 }}
            periodSeconds: 2
            failureThreshold: {{ (.Values.startupProbe).failureThreshold | default 300 | int }}
          livenessProbe: {{- include "cairn.probe" (list . "/livez") | nindent 12 }}
            periodSeconds: 10
            failureThreshold: {{ (.Values.livenessProbe).failureThreshold | default 6 | int }}
          readinessProbe: {{- include "cairn.probe" (list . "/readyz") | nindent 12 }}
            periodSeconds: 3
            {{- with (.Values.readinessProbe).failureThreshold }}
            failureThreshold: {{ int . }}
            {{- end }}
          lifecycle:
            preStop:
              exec: { command: [sleep, {{ quote .Values.drainSeconds }}] }
          resources: {{ toJson .Values.resources }}
          securityContext:
            allowPrivilegeEscalation: false
            readOnlyRootFilesystem: true
            capabilities: { drop: [ALL] }
          volumeMounts:
            - { name: data, mountPath: /var/lib/cairn }
            - { name: config, mountPath: /etc/cairn, readOnly: true }
            {{- if $tls }}
            - { name: tls, mountPath: /etc/cairn-tls, readOnly: true }
            {{- end }}
            {{- if .Values.tls.publicSecretName }}
            - { name: public-tls, mountPath: /etc/cairn-public-tls, readOnly: true }
            {{- end }}
            {{- if (.Values.webhooks).allow }}
            - { name: webhook-key, mountPath: /etc/cairn-webhook-key, readOnly: true }
            {{- end }}
            {{- range .Values.volumeMounts }}
            - {{ toJson . }}
            {{- end }}
      volumes:
        - { name: config, configMap: { name: {{ $name }} } }
        {{- if $tls }}
        - { name: tls, secret: { secretName: {{ $tls }}, defaultMode: 288 } } # 0440
        {{- end }}
        {{- with .Values.tls.publicSecretName }}
        - { name: public-tls, secret: { secretName: {{ quote . }}, defaultMode: 288 } }
        {{- end }}
        {{- if (.Values.webhooks).allow }}
        - { name: webhook-key, secret: { secretName: {{ quote .Values.webhooks.keySecret }}, defaultMode: 288 } }
        {{- end }}
        {{- range .Values.volumes }}
        - {{ toJson . }}
        {{- end }}
{{- end }}

{{- define "cairn.rolloutChecksum" -}}
{{ include "cairn.rollout" . | fromYaml | toJson | sha256sum }}
{{- end }}
