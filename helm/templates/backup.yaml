{{- if .Values.backup.schedule }}
{{- $name := include "turnpike.name" . }}
apiVersion: batch/v1
kind: CronJob
metadata:
  name: {{ $name }}-backup
  labels:
    {{- include "turnpike.labels" . | nindent 4 }}
spec:
  schedule: {{ .Values.backup.schedule | quote }}
  concurrencyPolicy: Forbid
  jobTemplate:
    spec:
      template:
        metadata:
          labels:
            {{- include "turnpike.labels" . | nindent 12 }}
            turnpike/client: {{ .Release.Name }}
        spec:
          restartPolicy: OnFailure
          automountServiceAccountToken: false
          enableServiceLinks: false
          securityContext:
            {{- include "turnpike.podSecurity" . | nindent 12 }}
          {{- with include "turnpike.placement" . | trim }}
          {{- . | nindent 10 }}
          {{- end }}
          containers:
            - name: backup
              args:
                - cluster
                - backup
                - /backups/$(POD_NAME)
                # Overwrite the partial file that a restarted container may have left.
                - --force
                - --admin-url=http://{{ $name }}-admin.{{ .Release.Namespace }}.svc:9000
              {{- include "turnpike.command" . | nindent 14 }}
              volumeMounts:
                - {name: backups, mountPath: /backups}
          volumes:
            - name: backups
              persistentVolumeClaim: {claimName: {{ .Values.backup.claim }}}
{{- end }}
