{{- with .Values.backup }}
{{- if .schedule }}
{{- $name := include "turnpike.name" $ }}
{{- $secret := include "turnpike.backupSecret" $ }}
{{- if and $secret (not .secret) }}
{{- $key := lookup "v1" "Secret" $.Release.Namespace $secret | dig "data" "backup-key" "" }}
apiVersion: v1
kind: Secret
{{ include "turnpike.metadata" (dict "chart" $ "name" $secret) }}
data:
  backup-key: {{ $key | default (randAlphaNum 40 | b64enc) | quote }}
---
{{- end }}
apiVersion: batch/v1
kind: CronJob
{{- /* Kubernetes appends 11 characters to name the Jobs. */}}
{{ include "turnpike.metadata" (dict "chart" $ "name" (include "turnpike.fit" (list $name "-backup" 52))) }}
spec:
  schedule: {{ quote .schedule }}
  {{- with .timeZone }}
  timeZone: {{ quote . }}
  {{- end }}
  concurrencyPolicy: Forbid
  jobTemplate:
    {{- include "turnpike.metadata" (dict "chart" $) | nindent 4 }}
    spec:
      template:
        {{- $volume := dict "name" "backups" "persistentVolumeClaim" (dict "claimName" .claim) }}
        {{- include "turnpike.clientPod" (dict "chart" $ "volumes" (list $volume)) | nindent 8 }}
          restartPolicy: OnFailure
          containers:
            - name: backup
              terminationMessagePolicy: FallbackToLogsOnError
              args:
                - cluster
                - backup
                - --admin-url={{ include "turnpike.adminUrl" $ }}
                {{- $env := list }}
                {{- if $secret }}
                - /backups/{{ $name }}
                - --dated
                {{- with .keep }}
                - --keep={{ int64 . }}
                {{- end }}
                {{- /* The empty session token overrides one from envFrom. */}}
                {{- $env = list
                  (dict "name" "AWS_ACCESS_KEY_ID" "value" "TURNPIKEBACKUPUSER")
                  (dict "name" "AWS_SECRET_ACCESS_KEY" "valueFrom" (dict "secretKeyRef" (dict "name" $secret "key" "backup-key")))
                  (dict "name" "AWS_SESSION_TOKEN" "value" "") }}
                {{- else }}
                {{- /* Releases before 0.3.0 have neither the backup user nor --dated. */}}
                - /backups/$(POD_NAME)
                - --force
                {{- $env = include "turnpike.rootCredentials" (include "turnpike.secret" $) | fromYamlArray }}
                {{- $env = append $env (dict "name" "POD_NAME" "valueFrom" (dict "fieldRef" (dict "fieldPath" "metadata.name"))) }}
                {{- end }}
              {{- $mount := dict "name" "backups" "mountPath" "/backups" }}
              {{- include "turnpike.container" (dict "chart" $ "section" "jobs" "env" $env "mounts" (list $mount)) | nindent 14 }}
{{- end }}
{{- end }}
