{{- if .Values.learners.enabled }}
{{- $name := printf "%s-learner" (include "turnpike.name" .) }}
{{- $join := printf "--join=%s" (include "turnpike.members" .) }}
{{- /* Not a Deployment: each of its pods would be a new member, and stay one after its end. These
come back as the members that they were. */ -}}
{{ include "turnpike.nodes" (dict "chart" . "name" $name "role" "learner" "about" .Values.learners "flags" (list "--learner" $join)) }}
---
apiVersion: autoscaling/v2
kind: HorizontalPodAutoscaler
metadata:
  name: {{ $name }}
  labels:
    {{- include "turnpike.labels" . | nindent 4 }}
spec:
  scaleTargetRef: {apiVersion: apps/v1, kind: StatefulSet, name: {{ $name }}}
  minReplicas: {{ .Values.learners.min }}
  maxReplicas: {{ .Values.learners.max }}
  metrics:
    - type: Resource
      resource:
        name: cpu
        target: {type: Utilization, averageUtilization: {{ .Values.learners.cpu }}}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
metadata:
  name: {{ $name }}
  labels:
    {{- include "turnpike.labels" . | nindent 4 }}
spec:
  maxUnavailable: 1
  # An unhealthy pod must not block a Kubernetes node from being drained.
  unhealthyPodEvictionPolicy: AlwaysAllow
  selector:
    matchLabels:
      {{- include "turnpike.selector" . | nindent 6 }}
      turnpike/role: learner
{{- end }}
