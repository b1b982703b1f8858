apiVersion: v2
name: turnpike
description: A self-hosted, open-source implementation of Amazon API Gateway
type: application
version: 0.6.0
appVersion: 0.6.0
# Required for sidecar containers in Jobs and for the sleep lifecycle hook.
kubeVersion: ">=1.30.0-0"
