{{- /* Refuses an upgrade that would cost the majority. "lookup" finds nothing under "helm template". */}}
{{- $name := include "cairn.name" . }}
{{- $namespace := .Release.Namespace }}
{{- $wanted := int .Values.replicas }}
{{- with $live := lookup "apps/v1" "StatefulSet" $namespace $name }}
{{- $running := int $live.spec.replicas }}

{{- $listed := lookup "v1" "ConfigMap" $namespace $name | dig "data" "pods" "" | trim | splitList "\n" | len }}
{{- if and (gt $running $wanted) (eq $listed $wanted) }}
{{- fail (printf "%s was scaled to %d pods without Helm, and this upgrade would leave %d: add --set replicas=%d (Helm 4 also needs --force-conflicts to change it later)" $name $running $wanted $running) }}
{{- end }}

{{- $checksum := dig "metadata" "annotations" "checksum/rollout" "" $live }}
{{- if eq ($.Values.updateStrategy | default "") "OnDelete" }}
{{- /* Kubernetes has added this field for charts before 0.8. Helm 4 does not own it, and so cannot remove it. */}}
{{- if and (not $checksum) $live.spec.updateStrategy.rollingUpdate (not (hasPrefix "v3." $.Capabilities.HelmVersion.Version)) }}
{{- fail (printf `OnDelete conflicts with a default of the older chart. First run: kubectl -n %s patch statefulset %s -p '{"spec":{"updateStrategy":{"rollingUpdate":null}}}'` $namespace $name) }}
{{- end }}
{{- else if ne $checksum (include "cairn.rolloutChecksum" $) }}
{{- /* Kubernetes replaces pods from the highest number down, and waits only for those that it has replaced. */}}
{{- $count := min $running $wanted | int }}
{{- $down := list }}
{{- range until $count }}
{{- $podName := printf "%s-%d" $name . }}
{{- $pod := lookup "v1" "Pod" $namespace $podName }}
{{- $ready := false }}
{{- range ($pod.status).conditions }}
{{- if and (eq .type "Ready") (eq .status "True") (not $pod.metadata.deletionTimestamp) }}{{ $ready = true }}{{ end }}
{{- end }}
{{- if not $ready }}
{{- $down = append $down $podName }}
{{- else if and $down (ge (mul 2 (add1 (len $down))) $count) }}
{{- fail (printf "not ready: %s. This upgrade would stop %s too, and leave no majority. Wait until all pods are ready. If the upgrade is the repair: add --set updateStrategy=OnDelete, run 'kubectl -n %s delete pod %s', and when all are ready, upgrade with --set updateStrategy=RollingUpdate" (join ", " $down) $podName $namespace (join " " $down)) }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}
