{{- /* Applies the API files in `apis` after each installation and upgrade. */ -}}
{{- with .Values.apis }}
{{- $options := $.Values.apply }}
{{- $name := include "turnpike.name" $ }}
{{- $map := include "turnpike.fit" (list $name "-apis" 63) }}
{{- $admin := printf "--admin-url=%s" (include "turnpike.adminUrl" $) }}
{{- $env := include "turnpike.rootCredentials" (include "turnpike.secret" $) | fromYamlArray }}
{{- /* The hook starts while the nodes are being replaced. */ -}}
{{- $patient := append $env (dict "name" "TURNPIKE_UPGRADE_TIMEOUT" "value" "1h") }}
apiVersion: v1
kind: ConfigMap
{{- /* The annotation of a client-side apply would limit the files to 256 KiB. */}}
{{- $sync := dict "argocd.argoproj.io/sync-options" "ServerSideApply=true" }}
{{ include "turnpike.metadata" (dict "chart" $ "name" $map "annotations" $sync) }}
data:
  {{- range $file, $text := $options.files }}
  {{ quote $file }}: {{ toJson $text }}
  {{- end }}
  {{- range $api, $file := . }}
  {{- $text := $file }}
  {{- if not (kindIs "string" $file) }}
  {{- /* An entry that has only plans and a portal is the file without a name. */}}
  {{- $own := omit $file "plans" "portal" "environments" }}
  {{- range $file.environments }}
  {{- if kindIs "map" . }}{{ $own = merge (dict) $own (omit . "plans" "portal") }}{{ end }}
  {{- end }}
  {{- $text = toPrettyJson (ternary $file (merge (deepCopy $file) (dict "name" $api)) (empty $own)) }}
  {{- end }}
  {{ printf "%s.api.yaml" $api | quote }}: {{ toJson $text }}
  {{- end }}
---
apiVersion: batch/v1
kind: Job
{{- $hook := dict
  "helm.sh/hook" "post-install,post-upgrade,post-rollback"
  "helm.sh/hook-delete-policy" "before-hook-creation"
  "helm.sh/hook-output-log-policy" "hook-failed,hook-succeeded" }}
{{ include "turnpike.metadata" (dict "chart" $ "name" (include "turnpike.fit" (list $name "-apply" 63)) "annotations" $hook) }}
spec:
  # The retries are for a cluster that is still starting. A failed apply is not repeated, because it
  # would roll out a change again that has just been rolled back.
  backoffLimit: 8
  podFailurePolicy:
    rules:
      - action: FailJob
        onExitCodes: {containerName: apply, operator: In, values: [1, 2]}
  template:
    {{- $volume := dict "name" "apis" "configMap" (dict "name" $map) }}
    {{- include "turnpike.clientPod" (dict "chart" $ "volumes" (list $volume)) | nindent 4 }}
      restartPolicy: Never
      initContainers:
        - name: ready
          args: {{ toJson (list "cluster" "status" (printf "--check-voters=%d" (int $.Values.voters.replicas)) $admin) }}
          {{- include "turnpike.container" (dict "chart" $ "section" "jobs" "env" $env) | nindent 10 }}
      containers:
        {{- $args := list "apply" "--yes" "--owner=helm" $admin }}
        {{- with $options.environment }}{{ $args = append $args (print "--env=" .) }}{{ end }}
        {{- if $options.prune }}{{ $args = append $args "--prune" }}{{ end }}
        {{- if $options.wait }}{{ $args = append $args "--wait" }}{{ end }}
        {{- if $options.removePlansWithKeys }}{{ $args = append $args "--remove-plans-with-keys" }}{{ end }}
        {{- if $options.allowUnprotected }}{{ $args = append $args "--allow-unprotected" }}{{ end }}
        {{- range $api, $_ := . }}{{ $args = append $args (printf "/apis/%s.api.yaml" $api) }}{{ end }}
        - name: apply
          args: {{ toJson $args }}
          terminationMessagePolicy: FallbackToLogsOnError
          {{- $mount := dict "name" "apis" "mountPath" "/apis" "readOnly" true }}
          {{- include "turnpike.container" (dict "chart" $ "section" "jobs" "env" $patient "mounts" (list $mount)) | nindent 10 }}
{{- end }}
