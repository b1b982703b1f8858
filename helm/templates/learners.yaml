{{- if .Values.learners.enabled }}
{{- $name := include "turnpike.learnerName" . }}
{{- $kind := .Values.learners.kind }}
{{- $flags := list "--learner" (printf "--join=%s" (include "turnpike.members" .)) }}
{{- /* A StatefulSet's pods come back as the same members. A Deployment's pods never come back. */}}
{{- if eq $kind "Deployment" }}
{{- $flags = append $flags "--ephemeral" }}
{{- with .Values.learners.timeoutSeconds }}
{{- $flags = append $flags (printf "--ephemeral-timeout-seconds=%d" (int64 .)) }}
{{- end }}
{{- end }}
{{ include "turnpike.nodes" (dict "chart" . "kind" $kind "name" $name "role" "learner" "flags" $flags) }}
---
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
{{ include "turnpike.metadata" (dict "chart" . "name" $name) }}
spec:
  scaleTargetRef: {apiVersion: apps/v1, kind: {{ $kind }}, name: {{ $name }}}
  minReplicas: {{ .Values.learners.min }}
  maxReplicas: {{ .Values.learners.max }}
  metrics:
    - type: Resource
      resource:
        name: cpu
        target: {type: Utilization, averageUtilization: {{ .Values.learners.cpu }}}
  {{- with .Values.learners.behavior }}
  behavior:
    {{- toYaml . | nindent 4 }}
  {{- end }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
{{ include "turnpike.metadata" (dict "chart" . "name" $name) }}
spec:
  maxUnavailable: 1
  # An unhealthy pod must not block a Kubernetes node from being drained.
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels:
      {{- include "turnpike.selector" . | nindent 6 }}
      turnpike/role: learner
{{- end }}
