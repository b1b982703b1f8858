{{- $name := include "turnpike.name" . }}
{{- $service := .Values.service }}
{{- $families := dict }}
{{- range list "ipFamilies" "ipFamilyPolicy" }}
{{- if get $service . }}{{ $_ := set $families . (get $service .) }}{{ end }}
{{- end }}
{{- if .Values.serviceAccount.create }}
apiVersion: v1
kind: ServiceAccount
{{ include "turnpike.metadata" (dict "chart" . "name" (include "turnpike.serviceAccount" .) "annotations" .Values.serviceAccount.annotations) }}
automountServiceAccountToken: false
{{- end }}
---
# API traffic.
apiVersion: v1
kind: Service
{{ include "turnpike.metadata" (dict "chart" . "name" $name "labels" $service.labels "annotations" $service.annotations) }}
spec:
  type: {{ $service.type }}
  {{- range $field := list "externalTrafficPolicy" "loadBalancerClass" "loadBalancerSourceRanges" }}
  {{- with get $service $field }}
  {{- dict $field . | toYaml | nindent 2 }}
  {{- end }}
  {{- end }}
  {{- with $families }}
  {{- toYaml . | nindent 2 }}
  {{- end }}
  selector:
    {{- include "turnpike.selector" . | nindent 4 }}
  ports:
    - name: gateway
      port: {{ $service.port }}
      targetPort: gateway
      appProtocol: http
      {{- with $service.nodePort }}
      nodePort: {{ . }}
      {{- end }}
    {{- if .Values.tlsSecret }}
    - name: tls-gateway
      port: {{ $service.tlsPort }}
      targetPort: tls-gateway
      appProtocol: https
      {{- with $service.tlsNodePort }}
      nodePort: {{ . }}
      {{- end }}
    {{- end }}
---
# The control plane, for AWS clients and `turnpike cluster`.
apiVersion: v1
kind: Service
{{ include "turnpike.metadata" (dict "chart" . "name" (print $name "-admin")) }}
spec:
  {{- with $families }}
  {{- toYaml . | nindent 2 }}
  {{- end }}
  selector:
    {{- include "turnpike.selector" . | nindent 4 }}
  ports:
    - {name: admin, port: 9000, targetPort: admin, appProtocol: http}
    {{- if .Values.tlsSecret }}
    - {name: tls-admin, port: 9443, targetPort: tls-admin, appProtocol: https}
    {{- end }}
---
# DNS names for the pods, so that nodes can find each other even before they are ready.
apiVersion: v1
kind: Service
{{ include "turnpike.metadata" (dict "chart" . "name" (print $name "-peers") "labels" (dict "turnpike/metrics" "yes")) }}
spec:
  clusterIP: None
  publishNotReadyAddresses: true
  selector:
    {{- include "turnpike.selector" . | nindent 4 }}
  ports:
    - {name: cluster, port: 9400, targetPort: cluster}
    - {name: metrics, port: 9090, targetPort: metrics}
    {{- if .Values.tlsSecret }}
    - {name: tls-metrics, port: 9543, targetPort: tls-metrics}
    {{- end }}
