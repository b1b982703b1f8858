{{- /* Rejects combinations of values for which the schema cannot give advice. */ -}}
{{- $values := .Values }}
{{- $reserved := .Files.Get "reserved-settings.json" | fromJson }}
{{- range $flag, $_ := $values.settings }}
{{- with get $reserved $flag }}
{{- fail (printf "settings.%s is reserved by the chart: %s" $flag .) }}
{{- end }}
{{- if and $values.encryptionSecret (hasPrefix "encryption-key-" $flag) }}
{{- fail (printf "settings.%s and encryptionSecret both provide the encryption key; remove one of them" $flag) }}
{{- end }}
{{- end }}

{{- range $section := list "voters" "learners" }}
{{- range $extra := (include "turnpike.options" (dict "chart" $ "section" $section) | fromJson).extraEnv }}
{{- range $values.env }}
{{- if eq .name $extra.name }}
{{- fail (printf "env and extraEnv both set %s for the %s; remove one of them" .name $section) }}
{{- end }}
{{- end }}
{{- end }}
{{- end }}

{{- if and (not $values.serviceAccount.create) $values.serviceAccount.annotations }}
{{- fail "serviceAccount.annotations requires serviceAccount.create; annotate the existing ServiceAccount instead" }}
{{- end }}
{{- if and $values.service.tlsNodePort (not $values.tlsSecret) }}
{{- fail "service.tlsNodePort requires tlsSecret" }}
{{- end }}
{{- $isDeployment := eq $values.learners.kind "Deployment" }}
{{- if and $values.learners.timeoutSeconds (not $isDeployment) }}
{{- fail "learners.timeoutSeconds requires learners.kind=Deployment" }}
{{- end }}
{{- if and $values.learners.enabled (gt (int $values.learners.min) (int $values.learners.max)) }}
{{- fail "learners.min must not be greater than learners.max" }}
{{- end }}

{{- if regexMatch "^v?0\\.[1-4]\\.[0-9]" $values.image.tag }}
{{- fail (printf "this chart requires Turnpike 0.5.0 or later, but image.tag is %s; use the chart of that release" $values.image.tag) }}
{{- end }}

{{- /* If one of the last two voters failed to leave, the remaining one would have no majority. */}}
{{- $running := include "turnpike.runningReplicas" (list . (include "turnpike.name" .)) | int }}
{{- if and (gt $running 1) (eq (int $values.voters.replicas) 1) }}
{{- fail (printf "the cluster has %d voters and can't shrink to one; set voters.replicas to 3 or 5" $running) }}
{{- end }}

{{- /* Without a rotation, pods with another cluster secret can't join the others or read their data. */}}
{{- $wanted := include "turnpike.secret" . }}
{{- $current := include "turnpike.runningSecret" (list . "TURNPIKE_CLUSTER_SECRET") }}
{{- $next := include "turnpike.runningSecret" (list . "TURNPIKE_NEXT_CLUSTER_SECRET") }}
{{- if and $current (ne $wanted $current) (ne $wanted $next) $values.upgradeCheck.enabled }}
{{- $before := lookup "v1" "Secret" .Release.Namespace $current | dig "data" "cluster-secret" "" }}
{{- $after := lookup "v1" "Secret" .Release.Namespace $wanted | dig "data" "cluster-secret" "" }}
{{- if and $before $after (ne $before $after) }}
{{- fail (printf "the Secret %s has a different cluster secret than %s, which the nodes use; set secret=%s. To rotate the secret, first upgrade with nextSecret. To undo a wrong change of secret, set upgradeCheck.enabled=false" $wanted $current $current) }}
{{- end }}
{{- end }}
