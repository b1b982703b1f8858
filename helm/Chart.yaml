apiVersion: v2
name: turnpike
description: Amazon API Gateway as open software that you run yourself
type: application
version: 0.3.0
appVersion: 0.3.0
# Containers that run beside others in a Job, and hooks that sleep.
kubeVersion: ">=1.30.0-0"
