{{- /* The pod options of a section (voters, learners or jobs), as JSON. Takes `chart` and `section`.
The section's maps are merged into the top-level ones, and its other values replace them. */ -}}
{{- define "turnpike.options" -}}
{{- $values := .chart.Values }}
{{- /* `helm upgrade --reuse-values` keeps the defaults of the chart that was first installed. Without
today's defaults, pods could lose their security contexts. */}}
{{- if not (hasKey $values "apply") }}
{{- fail "the values lack this chart's defaults; upgrade with --reset-then-reuse-values instead of --reuse-values" }}
{{- end }}
{{- $options := dict }}
{{- range list "podLabels" "podAnnotations" "nodeSelector" "affinity" "tolerations" "topologySpreadConstraints" "priorityClassName" "podSecurityContext" "securityContext" "extraEnv" "envFrom" "extraVolumes" "extraVolumeMounts" }}
{{- if hasKey $values . }}{{ $_ := set $options . (get $values . | deepCopy) }}{{ end }}
{{- end }}
{{- range $name, $value := get $values .section }}
{{- $base := get $options $name }}
{{- if and (kindIs "map" $value) (kindIs "map" $base) }}
{{- range $key, $item := $value }}
{{- $_ := set $base $key $item }}
{{- if kindIs "invalid" $item }}{{ $_ := unset $base $key }}{{ end }}
{{- end }}
{{- else }}
{{- $_ := set $options $name $value }}
{{- end }}
{{- end }}
{{- toJson $options }}
{{- end }}

{{- /* A pod's metadata and its spec, to which the caller appends the containers. Takes `chart`,
`section`, `labels`, `volumes`, `serviceAccount` and `spread`, which is the default for the topology
spread constraints. A bare Pod also has a `name` and `annotations`. */ -}}
{{- define "turnpike.pod" -}}
{{- $options := include "turnpike.options" . | fromJson }}
{{- $values := .chart.Values -}}
metadata:
  {{- with .name }}
  name: {{ . }}
  {{- end }}
  labels:
    {{- mergeOverwrite (deepCopy .labels) ($values.commonLabels | default dict) ($options.podLabels | default dict) | toYaml | nindent 4 }}
  {{- with mergeOverwrite dict ($values.commonAnnotations | default dict) ($options.podAnnotations | default dict) (.annotations | default dict) }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  {{- with .serviceAccount | default $values.jobs.serviceAccountName }}
  serviceAccountName: {{ quote . }}
  {{- end }}
  automountServiceAccountToken: false
  # Kubernetes would set TURNPIKE_… variables of its own for the Services.
  enableServiceLinks: false
  securityContext:
    {{- toYaml $options.podSecurityContext | nindent 4 }}
  {{- with $values.image.pullSecrets }}
  imagePullSecrets:
    {{- range . }}
    - name: {{ quote . }}
    {{- end }}
  {{- end }}
  {{- range $name := list "nodeSelector" "affinity" "tolerations" "priorityClassName" }}
  {{- with get $options $name }}
  {{- dict $name . | toYaml | nindent 2 }}
  {{- end }}
  {{- end }}
  {{- with $options.topologySpreadConstraints | default .spread }}
  topologySpreadConstraints:
    {{- $selector := omit $.labels "app.kubernetes.io/version" "helm.sh/chart" "app.kubernetes.io/managed-by" "app.kubernetes.io/part-of" }}
    {{- range . }}
    {{- $constraint := deepCopy . }}
    {{- $_ := set $constraint "labelSelector" (dig "labelSelector" (dict "matchLabels" $selector) .) }}
    {{- list $constraint | toYaml | nindent 4 }}
    {{- end }}
  {{- end }}
  {{- with concat (.volumes | default list) ($options.extraVolumes | default list) }}
  volumes:
    {{- toYaml . | nindent 4 }}
  {{- end }}
{{- end }}

{{- /* The fields that all containers have. Takes `chart`, `section`, `env` and `mounts`. */ -}}
{{- define "turnpike.container" -}}
{{- $options := include "turnpike.options" . | fromJson }}
{{- $env := .env }}
{{- range $extra := $options.extraEnv }}
{{- $isTaken := false }}
{{- range $.env }}{{ if eq .name $extra.name }}{{ $isTaken = true }}{{ end }}{{ end }}
{{- if not $isTaken }}
{{- $env = append $env $extra }}
{{- else if hasPrefix "TURNPIKE_" $extra.name }}
{{- fail (printf "extraEnv can't set %s, because the chart already sets it; remove it from extraEnv" $extra.name) }}
{{- end }}
{{- end -}}
image: {{ include "turnpike.image" .chart | quote }}
imagePullPolicy: {{ .chart.Values.image.pullPolicy }}
env:
  {{- toYaml $env | nindent 2 }}
{{- with $options.envFrom }}
envFrom:
  {{- toYaml . | nindent 2 }}
{{- end }}
securityContext:
  {{- toYaml $options.securityContext | nindent 2 }}
{{- with concat (.mounts | default list) ($options.extraVolumeMounts | default list) }}
volumeMounts:
  {{- toYaml . | nindent 2 }}
{{- end }}
resources:
  {{- toYaml $options.resources | nindent 2 }}
{{- end }}

{{- /* The variables with the root credentials. Takes the name of a Secret. */ -}}
{{- define "turnpike.rootCredentials" -}}
- name: TURNPIKE_ROOT_ACCESS_KEY_ID
  valueFrom: {secretKeyRef: {name: {{ quote . }}, key: root-access-key-id}}
- name: TURNPIKE_ROOT_SECRET_ACCESS_KEY
  valueFrom: {secretKeyRef: {name: {{ quote . }}, key: root-secret-access-key}}
{{- end }}

{{- /* The pod of a job that calls the control plane. Takes the optional arguments of turnpike.pod. */ -}}
{{- define "turnpike.clientPod" -}}
{{- $labels := set (include "turnpike.labels" .chart | fromYaml) "turnpike/client" .chart.Release.Name }}
{{- include "turnpike.pod" (set (set . "section" "jobs") "labels" $labels) }}
{{- end }}

{{- /* A Job that calls the running nodes before an upgrade. Takes `chart`, `suffix`, `weight`, and
`commands`, which has the arguments of each container by its name. A Job with `isReport` runs once, and
also shows its output when it succeeds. */ -}}
{{- define "turnpike.preUpgradeJob" -}}
{{- $chart := .chart }}
{{- /* The upgrade may switch to a Secret whose credentials the nodes do not have yet. */}}
{{- $secret := include "turnpike.runningSecret" (list $chart "TURNPIKE_ROOT_ACCESS_KEY_ID") }}
{{- if not (and $secret (lookup "v1" "Secret" $chart.Release.Namespace $secret)) }}
{{- $secret = include "turnpike.secret" $chart }}
{{- end }}
{{- $annotations := dict
  "helm.sh/hook" "pre-upgrade"
  "helm.sh/hook-weight" (toString .weight)
  "helm.sh/hook-delete-policy" "before-hook-creation,hook-succeeded"
  "helm.sh/hook-output-log-policy" "hook-failed" }}
{{- $env := include "turnpike.rootCredentials" $secret | fromYamlArray }}
{{- if .isReport }}
{{- $_ := set $annotations "helm.sh/hook-output-log-policy" "hook-failed,hook-succeeded" }}
{{- $_ := set $annotations "helm.sh/hook-delete-policy" "before-hook-creation" }}
{{- end -}}
apiVersion: batch/v1
kind: Job
{{ include "turnpike.metadata" (dict "chart" $chart "name" (include "turnpike.fit" (list (include "turnpike.name" $chart) .suffix 63)) "annotations" $annotations) }}
spec:
  backoffLimit: {{ if .isReport }}0{{ else }}2{{ end }}
  template:
    {{- include "turnpike.clientPod" (dict "chart" $chart) | nindent 4 }}
      restartPolicy: Never
      containers:
        {{- range $name, $args := .commands }}
        - name: {{ $name }}
          args: {{ toJson $args }}
          terminationMessagePolicy: FallbackToLogsOnError
          {{- include "turnpike.container" (dict "chart" $chart "section" "jobs" "env" $env) | nindent 10 }}
        {{- end }}
{{- end }}
