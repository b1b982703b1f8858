{{- /* Begins the cluster: before a first installation, and never again, a node with --bootstrap runs
on the volume of the first voter until it serves. All voters then only join or go on. */ -}}
{{- $name := include "turnpike.name" . }}
{{- $claim := printf "data-%s-0" $name }}
{{- if and .Values.bootstrap (not (include "turnpike.exists" .)) }}
{{- if not (lookup "v1" "PersistentVolumeClaim" .Release.Namespace $claim) }}
apiVersion: v1
kind: PersistentVolumeClaim
metadata:
  name: {{ $claim }}
  labels:
    {{- include "turnpike.selector" . | nindent 4 }}
    turnpike/role: voter
  annotations:
    helm.sh/hook: pre-install
    helm.sh/hook-weight: "-1"
    # Overrides Helm's default, which would delete this hook before a second installation.
    helm.sh/hook-delete-policy: hook-failed
spec:
  {{- include "turnpike.claim" .Values.voters.volume | nindent 2 }}
---
{{- end }}
apiVersion: batch/v1
kind: Job
metadata:
  name: {{ $name }}-bootstrap
  labels:
    {{- include "turnpike.labels" . | nindent 4 }}
  annotations:
    helm.sh/hook: pre-install
    helm.sh/hook-delete-policy: before-hook-creation,hook-succeeded
spec:
  template:
    metadata:
      labels:
        {{- include "turnpike.labels" . | nindent 8 }}
    spec:
      restartPolicy: OnFailure
      automountServiceAccountToken: false
      enableServiceLinks: false
      securityContext:
        {{- include "turnpike.podSecurity" . | nindent 8 }}
      {{- with include "turnpike.placement" . | trim }}
      {{- . | nindent 6 }}
      {{- end }}
      initContainers:
        # A sidecar: the container below starts once this one is serving, and stops it by exiting.
        - {{- include "turnpike.node" (dict "chart" . "pod" (printf "%s-0" $name) "resources" .Values.voters.resources "flags" (list "--bootstrap")) | nindent 10 }}
          restartPolicy: Always
      containers:
        - name: status
          args: [cluster, status, --admin-url=http://127.0.0.1:9000]
          {{- include "turnpike.command" . | nindent 10 }}
      volumes:
        - name: data
          persistentVolumeClaim: {claimName: {{ $claim }}}
        {{- with include "turnpike.secretVolumes" . | trim }}
        {{- . | nindent 8 }}
        {{- end }}
{{- end }}
