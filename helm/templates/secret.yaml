{{- $name := include "turnpike.secret" . }}
{{- if and (not .Values.secret) (not (lookup "v1" "Secret" .Release.Namespace $name)) }}
{{- $isTrial := eq (int .Values.voters.replicas) 1 }}
{{- if or (include "turnpike.exists" .) (and $isTrial (lookup "v1" "PersistentVolumeClaim" .Release.Namespace (printf "data-%s-0" $name))) }}
{{- fail (printf "the volumes of %s exist, but the Secret %s that is needed to read them is missing: restore it, or delete the volumes" (include "turnpike.name" .) $name) }}
{{- end }}
{{- /* Created once. Like the volumes, it survives upgrades and `helm uninstall`, because the volumes
cannot be read without it. */}}
{{- $kept := dict "helm.sh/hook" "pre-install" "helm.sh/hook-weight" "-1" "helm.sh/hook-delete-policy" "hook-failed" }}
apiVersion: v1
kind: Secret
{{ include "turnpike.metadata" (dict "chart" . "name" $name "annotations" $kept) }}
immutable: true
stringData:
  cluster-secret: {{ randAlphaNum 43 }}
  root-access-key-id: AKIA{{ randAlpha 16 | upper }}
  root-secret-access-key: {{ randAlphaNum 40 }}
{{- end }}
