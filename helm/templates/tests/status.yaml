{{- $hook := dict "helm.sh/hook" "test" "helm.sh/hook-delete-policy" "before-hook-creation" }}
{{- $env := include "turnpike.rootCredentials" (include "turnpike.secret" .) | fromYamlArray -}}
apiVersion: v1
kind: Pod
{{ include "turnpike.clientPod" (dict "chart" . "name" (print (include "turnpike.name" .) "-test") "annotations" $hook) }}
  restartPolicy: Never
  containers:
    - name: status
      args: [cluster, status, --admin-url={{ include "turnpike.adminUrl" . }}]
      {{- include "turnpike.container" (dict "chart" . "section" "jobs" "env" $env) | nindent 6 }}
