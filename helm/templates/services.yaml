{{- $name := include "turnpike.name" . }}
apiVersion: v1
kind: ServiceAccount
metadata:
  name: {{ $name }}
  labels:
    {{- include "turnpike.labels" . | nindent 4 }}
  {{- with .Values.serviceAccount.annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
automountServiceAccountToken: false
---
# API traffic.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}
  labels:
    {{- include "turnpike.labels" . | nindent 4 }}
  {{- with .Values.service.annotations }}
  annotations:
    {{- toYaml . | nindent 4 }}
  {{- end }}
spec:
  type: {{ .Values.service.type }}
  {{- with .Values.service.externalTrafficPolicy }}
  externalTrafficPolicy: {{ . }}
  {{- end }}
  selector:
    {{- include "turnpike.selector" . | nindent 4 }}
  ports:
    - {name: gateway, port: {{ .Values.service.port }}, targetPort: gateway, appProtocol: http}
    {{- if .Values.tlsSecret }}
    - {name: tls-gateway, port: {{ .Values.service.tlsPort }}, targetPort: tls-gateway, appProtocol: https}
    {{- end }}
---
# The control plane, for AWS clients and `turnpike cluster`.
apiVersion: v1
kind: Service
metadata:
  name: {{ $name }}-admin
  labels:
    {{- include "turnpike.labels" . | nindent 4 }}
spec:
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
metadata:
  name: {{ $name }}-peers
  labels:
    {{- include "turnpike.labels" . | nindent 4 }}
    turnpike/metrics: "yes"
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
