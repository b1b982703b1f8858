{{- /* The start of all resource names. A StatefulSet's name can have 52 characters, because its pods
get a label with the name and a hash. A longer name is kept if a release already runs with it. */ -}}
{{- define "turnpike.name" -}}
{{- $chart := .Values.nameOverride | default "turnpike" }}
{{- $name := ternary .Release.Name (printf "%s-%s" .Release.Name $chart) (contains $chart .Release.Name) }}
{{- $name = .Values.fullnameOverride | default $name }}
{{- if not (regexMatch "^[a-z][-a-z0-9]*$" $name) }}
{{- /* Helm allows dots and a leading digit, but Services do not. */}}
{{- $valid := regexReplaceAll "^[0-9]" (replace "." "-" $name) "t${0}" }}
{{- printf "%s-%s" (trunc 43 $valid | trimAll "-") (sha256sum $name | trunc 8) }}
{{- else if and (gt (len $name) 52) (lookup "apps/v1" "StatefulSet" .Release.Namespace $name) }}
{{- $name }}
{{- else }}
{{- include "turnpike.fit" (list $name "" 52) }}
{{- end }}
{{- end }}

{{- /* Joins a name and a suffix within a maximum length. A hash keeps shortened names distinct. */ -}}
{{- define "turnpike.fit" -}}
{{- $name := index . 0 }}
{{- $suffix := index . 1 }}
{{- $room := sub (index . 2) (len $suffix) | int }}
{{- if gt (len $name) $room }}
{{- $name = printf "%s-%s" (trunc (sub $room 9 | int) $name | trimAll "-") (sha256sum $name | trunc 8) }}
{{- end }}
{{- print $name $suffix }}
{{- end }}

{{- define "turnpike.learnerName" -}}
{{ include "turnpike.fit" (list (include "turnpike.name" .) "-learner" 52) }}
{{- end }}

{{- define "turnpike.secret" -}}
{{ .Values.secret | default (include "turnpike.name" .) }}
{{- end }}

{{- /* The Secret with the backup user's key; empty if the nodes need none. */ -}}
{{- define "turnpike.backupSecret" -}}
{{- if .Values.backup.secret }}
{{- .Values.backup.secret }}
{{- else if .Values.backup.schedule }}
{{- include "turnpike.name" . }}-backup-user
{{- end }}
{{- end }}

{{- /* The nodes' ServiceAccount. */ -}}
{{- define "turnpike.serviceAccount" -}}
{{- $account := .Values.serviceAccount }}
{{- $account.name | default (ternary (include "turnpike.name" .) "default" $account.create) }}
{{- end }}

{{- define "turnpike.image" -}}
{{- with .Values.image }}
{{- .repository }}
{{- if or .tag (not .digest) }}:{{ .tag | default $.Chart.AppVersion }}{{ end }}
{{- with .digest }}@{{ . }}{{ end }}
{{- end }}
{{- end }}

{{- /* The labels that select nodes. Kubernetes does not allow changes to a selector. */ -}}
{{- define "turnpike.selector" -}}
app.kubernetes.io/name: {{ .Values.nameOverride | default "turnpike" | quote }}
app.kubernetes.io/instance: {{ .Release.Name | quote }}
app.kubernetes.io/component: node
{{- end }}

{{- define "turnpike.labels" -}}
app.kubernetes.io/part-of: turnpike
app.kubernetes.io/instance: {{ .Release.Name | quote }}
app.kubernetes.io/managed-by: {{ .Release.Service }}
app.kubernetes.io/version: {{ .Chart.AppVersion | quote }}
helm.sh/chart: {{ printf "%s-%s" .Chart.Name .Chart.Version | replace "+" "_" }}
{{- end }}

{{- /* A resource's metadata. Takes `chart`, `name`, and optionally `labels` and `annotations`. */ -}}
{{- define "turnpike.metadata" -}}
{{- $labels := include "turnpike.labels" .chart | fromYaml -}}
{{- if .name }}{{ $_ := set $labels "app.kubernetes.io/name" (.chart.Values.nameOverride | default "turnpike") }}{{ end -}}
metadata:
  {{- with .name }}
  name: {{ quote . }}
  {{- end }}
  labels:
    {{- mergeOverwrite $labels (.chart.Values.commonLabels | default dict) (.labels | default dict) | toYaml | nindent 4 }}
  {{- with mergeOverwrite dict (.chart.Values.commonAnnotations | default dict) (.annotations | default dict) }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
{{- end }}

{{- /* The address at which nodes reach a StatefulSet's pod. Takes `chart` and `pod`. */ -}}
{{- define "turnpike.address" -}}
{{ .pod }}.{{ include "turnpike.name" .chart }}-peers.{{ .chart.Release.Namespace }}.svc:9400
{{- end }}

{{- define "turnpike.adminUrl" -}}
http://{{ include "turnpike.name" . }}-admin.{{ .Release.Namespace }}.svc:9000
{{- end }}

{{- /* The addresses of all possible voters, so that scaling restarts no pod. */ -}}
{{- define "turnpike.members" -}}
{{- $name := include "turnpike.name" . }}
{{- $members := list }}
{{- range until 5 }}
{{- $members = append $members (include "turnpike.address" (dict "chart" $ "pod" (printf "%s-%d" $name .))) }}
{{- end }}
{{- join "," $members }}
{{- end }}

{{- /* Whether a cluster's volumes exist, in which case it must not be bootstrapped. The first
voter's volume does not count, because it is created before the cluster. */ -}}
{{- define "turnpike.exists" -}}
{{- $name := include "turnpike.name" . }}
{{- range until 4 }}
{{- if lookup "v1" "PersistentVolumeClaim" $.Release.Namespace (printf "data-%s-%d" $name (add . 1)) }}yes{{ end }}
{{- end }}
{{- end }}

{{- /* The number of replicas of a running StatefulSet, or 0. Takes the chart and the name. */ -}}
{{- define "turnpike.runningReplicas" -}}
{{ lookup "apps/v1" "StatefulSet" (first .).Release.Namespace (last .) | dig "spec" "replicas" 0 | int }}
{{- end }}

{{- /* The Secret from which the running voters get a variable. Takes the chart and the variable. */ -}}
{{- define "turnpike.runningSecret" -}}
{{- $voters := lookup "apps/v1" "StatefulSet" (first .).Release.Namespace (include "turnpike.name" (first .)) }}
{{- range dig "spec" "template" "spec" "containers" list $voters }}
{{- range .env }}
{{- if eq .name (last $) }}{{ dig "valueFrom" "secretKeyRef" "name" "" . }}{{ end }}
{{- end }}
{{- end }}
{{- end }}
