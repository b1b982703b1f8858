{{- /* The Jobs that run before an upgrade changes anything, in this order. */ -}}
{{- $name := include "turnpike.name" . }}
{{- $admin := printf "--admin-url=%s" (include "turnpike.adminUrl" .) }}
{{- $voters := int .Values.voters.replicas }}
{{- $before := include "turnpike.runningReplicas" (list . $name) | int }}

{{- /* Restarting a voter while another is down can cost the cluster its majority. Argo CD also runs
upgrade hooks before the first installation, for which it sets both `secret` and `bootstrap`. */}}
{{- $isFirstSync := and .Release.IsInstall .Values.bootstrap .Values.secret }}
{{- if and .Values.upgradeCheck.enabled (not $isFirstSync) }}
{{- $args := list "cluster" "status" (printf "--check-voters=%d" (min $before $voters | max 1)) $admin }}
{{ include "turnpike.preUpgradeJob" (dict "chart" . "suffix" "-upgrade-check" "weight" -3 "commands" (dict "check" $args)) }}
---
{{- /* The new image converts a copy of the cluster's data, and lists what needs action. */}}
{{- $args = list "upgrade" "check" "--if-older" $admin }}
{{- if .Values.upgradeCheck.acceptFindings }}{{ $args = append $args "--accept-findings" }}{{ end }}
{{ include "turnpike.preUpgradeJob" (dict "chart" . "suffix" "-upgrade-report" "weight" -2 "isReport" true "commands" (dict "report" $args)) }}
{{- end }}
---
{{- /* The upgrade makes the running nodes' next secret the only one, so the cluster must switch. */}}
{{- $current := include "turnpike.runningSecret" (list . "TURNPIKE_CLUSTER_SECRET") }}
{{- $next := include "turnpike.runningSecret" (list . "TURNPIKE_NEXT_CLUSTER_SECRET") }}
{{- if and (eq $next (include "turnpike.secret" .)) (ne $next $current) }}
{{ include "turnpike.preUpgradeJob" (dict "chart" . "suffix" "-rotate-secret" "weight" -1 "commands" (dict "rotate" (list "cluster" "rotate-secret" $admin))) }}
{{- end }}
---
{{- /* Pods that the upgrade removes must leave the cluster when they stop. Other pods stay members. */}}
{{- $leaving := dict }}
{{- range untilStep $voters $before 1 }}
{{- $_ := set $leaving (printf "voter-%d" .) (printf "%s-%d" $name .) }}
{{- end }}
{{- if eq .Values.learners.kind "Deployment" }}
{{- $learners := include "turnpike.learnerName" . }}
{{- range until (include "turnpike.runningReplicas" (list . $learners) | int) }}
{{- $_ := set $leaving (printf "learner-%d" .) (printf "%s-%d" $learners .) }}
{{- end }}
{{- end }}
{{- $commands := dict }}
{{- range $container, $pod := $leaving }}
{{- $url := printf "--admin-url=http://%s.%s-peers.%s.svc:9000" $pod $name $.Release.Namespace }}
{{- $_ := set $commands $container (list "cluster" "leave" "--when-stopped" $url) }}
{{- end }}
{{- if $commands }}
{{ include "turnpike.preUpgradeJob" (dict "chart" . "suffix" "-scale-in" "weight" 0 "commands" $commands) }}
{{- end }}
