{{- /* Whoever has these rights only writes to its volumes, and is nobody on the machine. */ -}}
{{- define "turnpike.podSecurity" -}}
runAsNonRoot: true
runAsUser: 65532
runAsGroup: 65532
fsGroup: 65532
fsGroupChangePolicy: OnRootMismatch
seccompProfile: {type: RuntimeDefault}
{{- end }}

{{- define "turnpike.containerSecurity" -}}
allowPrivilegeEscalation: false
readOnlyRootFilesystem: true
capabilities: {drop: [ALL]}
{{- end }}

{{- define "turnpike.credentials" -}}
{{- range $variable, $key := dict "TURNPIKE_CLUSTER_SECRET" "cluster-secret" "TURNPIKE_ROOT_ACCESS_KEY_ID" "root-access-key-id" "TURNPIKE_ROOT_SECRET_ACCESS_KEY" "root-secret-access-key" }}
- name: {{ $variable }}
  valueFrom: {secretKeyRef: {name: {{ include "turnpike.secret" $ }}, key: {{ $key }}}}
{{- end }}
{{- end }}

{{- /* The container of a command that ends. */ -}}
{{- define "turnpike.command" -}}
image: {{ include "turnpike.image" . }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
env:
  - name: POD_NAME
    valueFrom: {fieldRef: {fieldPath: metadata.name}}
  {{- include "turnpike.credentials" . | trim | nindent 2 }}
securityContext:
  {{- include "turnpike.containerSecurity" . | nindent 2 }}
resources:
  requests: {cpu: 10m, memory: 32Mi}
  limits: {cpu: 500m, memory: 128Mi}
{{- end }}

{{- /* The container of a node: `chart`, `resources`, the `pod` whose address it has, and `flags`. */ -}}
{{- define "turnpike.node" -}}
{{- with .chart -}}
name: turnpike
image: {{ include "turnpike.image" . }}
imagePullPolicy: {{ .Values.image.pullPolicy }}
args:
  - serve
  - --data=/var/lib/turnpike
  - --admin=0.0.0.0:9000
  - --advertise={{ include "turnpike.address" $ }}
  {{- if .Values.tlsSecret }}
  - --tls-certificates=/etc/turnpike/tls
  - --tls-gateway=0.0.0.0:8443
  - --tls-admin=0.0.0.0:9443
  - --tls-metrics=0.0.0.0:9543
  {{- end }}
  {{- range $.flags }}
  - {{ . }}
  {{- end }}
env:
  - name: POD_NAME
    valueFrom: {fieldRef: {fieldPath: metadata.name}}
  {{- include "turnpike.credentials" . | trim | nindent 2 }}
  {{- if .Values.encryptionSecret }}
  - {name: TURNPIKE_ENCRYPTION_KEY_FILE, value: /etc/turnpike/encryption/encryption-key}
  {{- end }}
  - {name: TURNPIKE_PRIVATE_NETWORK, value: {{ join "," .Values.privateNetworks | quote }}}
  {{- with .Values.trustedProxies }}
  - {name: TURNPIKE_TRUSTED_PROXIES, value: {{ join "," . | quote }}}
  {{- end }}
  {{- if .Values.proxyProtocol }}
  - {name: TURNPIKE_PROXY_PROTOCOL, value: "true"}
  {{- end }}
  {{- range $flag, $value := .Values.settings }}
  - name: TURNPIKE_{{ $flag | upper | replace "-" "_" }}
    value: {{ if kindIs "float64" $value }}{{ int64 $value | quote }}{{ else }}{{ toString $value | quote }}{{ end }}
  {{- end }}
  {{- with .Values.env }}
  {{- toYaml . | nindent 2 }}
  {{- end }}
ports:
  - {name: gateway, containerPort: 8080}
  - {name: admin, containerPort: 9000}
  - {name: metrics, containerPort: 9090}
  - {name: cluster, containerPort: 9400}
  {{- if .Values.tlsSecret }}
  - {name: tls-gateway, containerPort: 8443}
  - {name: tls-admin, containerPort: 9443}
  - {name: tls-metrics, containerPort: 9543}
  {{- end }}
# A joining node waits for a member and then copies all data.
startupProbe:
  httpGet: {path: /health/live, port: admin}
  periodSeconds: 2
  failureThreshold: 300
livenessProbe:
  httpGet: {path: /health/live, port: admin}
  periodSeconds: 10
  timeoutSeconds: 5
  failureThreshold: 6
readinessProbe:
  httpGet: {path: /health/ready, port: admin}
  periodSeconds: 5
  timeoutSeconds: 2
  failureThreshold: 2
securityContext:
  {{- include "turnpike.containerSecurity" . | nindent 2 }}
volumeMounts:
  - {name: data, mountPath: /var/lib/turnpike}
  # Mounted as directories, because Kubernetes does not update single files in running pods.
  {{- if .Values.encryptionSecret }}
  - {name: encryption, mountPath: /etc/turnpike/encryption, readOnly: true}
  {{- end }}
  {{- if .Values.tlsSecret }}
  - {name: tls, mountPath: /etc/turnpike/tls, readOnly: true}
  {{- end }}
{{- end }}
resources:
  {{- toYaml .resources | nindent 2 }}
{{- end }}

{{- define "turnpike.placement" -}}
{{- with .Values.image.pullSecrets }}
imagePullSecrets:
  {{- range . }}
  - name: {{ . }}
  {{- end }}
{{- end }}
{{- with .Values.nodeSelector }}
nodeSelector:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- with .Values.tolerations }}
tolerations:
  {{- toYaml . | nindent 2 }}
{{- end }}
{{- with .Values.priorityClassName }}
priorityClassName: {{ . }}
{{- end }}
{{- end }}

{{- /* Seconds for which a node that ends still gets requests, until all know that it does. */ -}}
{{- define "turnpike.notice" }}5{{ end }}

{{- /* A StatefulSet of nodes: `chart`, `name`, `role`, `about` (its values), `flags`. */ -}}
{{- define "turnpike.nodes" -}}
{{- $settings := .chart.Values.settings }}
apiVersion: apps/v1
kind: StatefulSet
metadata:
  name: {{ .name }}
  labels:
    {{- include "turnpike.labels" .chart | nindent 4 }}
spec:
  {{- with .replicas }}
  replicas: {{ . }}
  {{- end }}
  serviceName: {{ include "turnpike.name" .chart }}-peers
  # Start in parallel: after losing all pods, the first alone would wait forever for a majority.
  # Updates still proceed one pod at a time.
  podManagementPolicy: Parallel
  selector:
    matchLabels:
      {{- include "turnpike.selector" .chart | nindent 6 }}
      turnpike/role: {{ .role }}
  template:
    metadata:
      labels:
        {{- include "turnpike.selector" .chart | nindent 8 }}
        turnpike/role: {{ .role }}
      {{- with .chart.Values.podAnnotations }}
      annotations:
        {{- toYaml . | nindent 8 }}
      {{- end }}
    spec:
      serviceAccountName: {{ include "turnpike.name" .chart }}
      automountServiceAccountToken: false
      # Kubernetes would set TURNPIKE_… variables of its own for the Services.
      enableServiceLinks: false
      securityContext:
        {{- include "turnpike.podSecurity" .chart | nindent 8 }}
      # Covers the preStop delay, both drain periods, and leaving the cluster.
      terminationGracePeriodSeconds: {{ add (include "turnpike.notice" .) (dig "websocket-drain-seconds" 10 $settings) (dig "drain-seconds" 30 $settings) 15 }}
      topologySpreadConstraints:
        {{- range $key, $when := dict "kubernetes.io/hostname" "DoNotSchedule" "topology.kubernetes.io/zone" "ScheduleAnyway" }}
        - topologyKey: {{ $key }}
          maxSkew: 1
          whenUnsatisfiable: {{ $when }}
          nodeTaintsPolicy: Honor
          labelSelector:
            matchLabels:
              {{- include "turnpike.selector" $.chart | nindent 14 }}
              turnpike/role: {{ $.role }}
        {{- end }}
      {{- with include "turnpike.placement" .chart | trim }}
      {{- . | nindent 6 }}
      {{- end }}
      containers:
        - {{- include "turnpike.node" (dict "chart" .chart "pod" "$(POD_NAME)" "resources" .about.resources "flags" .flags) | nindent 10 }}
          # SIGTERM, which follows, hands leadership over and drains the node.
          lifecycle: {preStop: {sleep: {seconds: {{ include "turnpike.notice" . }}}}}
      {{- with include "turnpike.secretVolumes" .chart | trim }}
      volumes:
        {{- . | nindent 8 }}
      {{- end }}
  volumeClaimTemplates:
    - metadata:
        name: data
      spec:
        {{- include "turnpike.claim" .about.volume | nindent 8 }}
{{- end }}

{{- /* The volumes with the operator's encryption key and certificates, if there are any. */ -}}
{{- define "turnpike.secretVolumes" -}}
{{- with .Values.encryptionSecret }}
- name: encryption
  secret: {secretName: {{ . }}, defaultMode: 0440}
{{- end }}
{{- with .Values.tlsSecret }}
- name: tls
  secret: {secretName: {{ . }}, defaultMode: 0440}
{{- end }}
{{- end }}

{{- define "turnpike.claim" -}}
accessModes: [ReadWriteOnce]
{{- with .storageClass }}
storageClassName: {{ . }}
{{- end }}
resources: {requests: {storage: {{ .size }}}}
{{- end }}
