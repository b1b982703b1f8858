{{- /* Creates the cluster. Before the first installation only, a node with --bootstrap runs on the
first voter's volume until it serves. Afterward, voters only join or resume. */ -}}
{{- $name := include "turnpike.name" . }}
{{- $claim := printf "data-%s-0" $name }}
{{- if and .Values.bootstrap (not (include "turnpike.exists" .)) }}
{{- if not (lookup "v1" "PersistentVolumeClaim" .Release.Namespace $claim) }}
{{- $labels := set (include "turnpike.selector" . | fromYaml) "turnpike/role" "voter" }}
{{- /* Helm's default policy would delete this hook before a second installation. */}}
{{- $kept := dict "helm.sh/hook" "pre-install" "helm.sh/hook-weight" "-1" "helm.sh/hook-delete-policy" "hook-failed" }}
apiVersion: v1
kind: PersistentVolumeClaim
{{ include "turnpike.metadata" (dict "chart" . "name" $claim "labels" $labels "annotations" $kept) }}
spec:
  {{- include "turnpike.claim" .Values.voters.volume | nindent 2 }}
---
{{- end }}
{{- $hook := dict "helm.sh/hook" "pre-install" "helm.sh/hook-delete-policy" "before-hook-creation,hook-succeeded" }}
apiVersion: batch/v1
kind: Job
{{ include "turnpike.metadata" (dict "chart" . "name" (include "turnpike.fit" (list $name "-bootstrap" 63)) "annotations" $hook) }}
spec:
  template:
    {{- /* The pod gets the voters' options, because its placement decides where the volume is. */}}
    {{- $volume := dict "name" "data" "persistentVolumeClaim" (dict "claimName" $claim) }}
    {{- /* A ServiceAccount that the chart creates does not exist yet. */}}
    {{- $account := ternary "" (include "turnpike.serviceAccount" .) .Values.serviceAccount.create }}
    {{- include "turnpike.nodePod" (dict "chart" . "section" "voters" "isBootstrap" true "labels" (include "turnpike.labels" . | fromYaml) "volumes" (list $volume) "serviceAccount" $account) | nindent 4 }}
      restartPolicy: OnFailure
      initContainers:
        # A sidecar: the container below starts once this one is serving, and stops it by exiting.
        - {{- include "turnpike.node" (dict "chart" . "section" "voters" "isBootstrap" true "pod" (print $name "-0") "flags" (list "--bootstrap")) | nindent 10 }}
          restartPolicy: Always
      containers:
        - name: status
          args: [cluster, status, --admin-url=http://127.0.0.1:9000]
          {{- $env := include "turnpike.rootCredentials" (include "turnpike.secret" .) | fromYamlArray }}
          {{- /* The jobs' mounts may refer to volumes that this pod does not have. */}}
          {{- omit (include "turnpike.container" (dict "chart" . "section" "jobs" "env" $env) | fromYaml) "volumeMounts" | toYaml | nindent 10 }}
{{- end }}
