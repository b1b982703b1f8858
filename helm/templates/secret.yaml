{{- $name := include "turnpike.secret" . }}
{{- if and (not .Values.secret) (not (lookup "v1" "Secret" .Release.Namespace $name)) }}
{{- if include "turnpike.exists" . }}
{{- fail (printf "the volumes of %s exist, but the Secret %s that is needed to read them is missing: restore it, or delete the volumes" (include "turnpike.name" .) $name) }}
{{- end }}
apiVersion: v1
kind: Secret
metadata:
  name: {{ $name }}
  labels:
    {{- include "turnpike.labels" . | nindent 4 }}
  annotations:
    # Created once. Like the volumes, it survives upgrades and `helm uninstall`, because the
    # volumes cannot be read without it.
    helm.sh/hook: pre-install
    helm.sh/hook-weight: "-1"
    helm.sh/hook-delete-policy: hook-failed
immutable: true
stringData:
  cluster-secret: {{ randAlphaNum 43 }}
  root-access-key-id: AKIA{{ randAlpha 16 | upper }}
  root-secret-access-key: {{ randAlphaNum 40 }}
{{- end }}
