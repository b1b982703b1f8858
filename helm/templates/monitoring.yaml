{{- $name := include "turnpike.name" . }}
{{- with .Values.serviceMonitor }}
{{- if .enabled }}
apiVersion: monitoring.coreos.com/v1
kind: ServiceMonitor
{{ include "turnpike.metadata" (dict "chart" $ "name" $name "labels" .labels) }}
spec:
  selector:
    matchLabels:
      app.kubernetes.io/instance: {{ quote $.Release.Name }}
      turnpike/metrics: "yes"
  endpoints:
    - {port: metrics, interval: {{ .interval }}}
{{- end }}
{{- end }}
---
{{- with .Values.prometheusRule }}
{{- if .enabled }}
apiVersion: monitoring.coreos.com/v1
kind: PrometheusRule
{{ include "turnpike.metadata" (dict "chart" $ "name" $name "labels" .labels) }}
spec:
  {{- $ownRunbooks := "http://$1/runbooks" }}
  {{- $.Files.Get "alerts.yaml" | replace $ownRunbooks (.runbookUrl | default $ownRunbooks) | nindent 2 }}
{{- end }}
{{- end }}
---
{{- with .Values.dashboards }}
{{- if .enabled }}
apiVersion: v1
kind: ConfigMap
{{ include "turnpike.metadata" (dict "chart" $ "name" (print $name "-dashboards") "labels" .labels) }}
data:
  {{- range $path, $text := $.Files.Glob "dashboards/*.json" }}
  turnpike-{{ base $path }}: |
    {{- toString $text | nindent 4 }}
  {{- end }}
{{- end }}
{{- end }}
