{{- if .Values.networkPolicy.enabled }}
{{- $nodes := list (dict "podSelector" (dict "matchLabels" (include "turnpike.selector" . | fromYaml))) }}
{{- $clients := list (dict "podSelector" (dict "matchLabels" (dict "turnpike/client" .Release.Name))) }}
apiVersion: networking.k8s.io/v1
kind: NetworkPolicy
{{ include "turnpike.metadata" (dict "chart" . "name" (include "turnpike.name" .)) }}
spec:
  podSelector:
    matchLabels:
      {{- include "turnpike.selector" . | nindent 6 }}
  # Integrations can call any address.
  policyTypes: [Ingress]
  ingress:
    {{- range $port, $from := dict "cluster" $nodes "gateway" .Values.networkPolicy.gateway "admin" (concat $nodes $clients .Values.networkPolicy.admin) "metrics" (concat $nodes .Values.networkPolicy.metrics) }}
    {{- if $from }}
    - ports:
        - port: {{ $port }}
        {{- if and $.Values.tlsSecret (ne $port "cluster") }}
        - port: tls-{{ $port }}
        {{- end }}
      from:
        {{- toYaml $from | nindent 8 }}
    {{- end }}
    {{- end }}
{{- end }}
