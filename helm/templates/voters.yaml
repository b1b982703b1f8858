{{- $name := include "turnpike.name" . }}
{{- $join := printf "--join=%s" (include "turnpike.members" .) }}
{{- /* None has --bootstrap: a voter that has lost its volume joins the others again. */ -}}
{{ include "turnpike.nodes" (dict "chart" . "kind" "StatefulSet" "name" $name "role" "voter" "replicas" .Values.voters.replicas "flags" (list $join)) }}
---
apiVersion: policy/v1
kind: PodDisruptionBudget
{{ include "turnpike.metadata" (dict "chart" . "name" $name) }}
spec:
  maxUnavailable: 1
  selector:
    matchLabels:
      {{- include "turnpike.selector" . | nindent 6 }}
      turnpike/role: voter
