# This directory is also a Helm chart. Its templates load the manifests of base/ and overlays/, and apply values.yaml to them.
apiVersion: v2
name: weir
description: A distributed stream store with the API of Amazon Kinesis
type: application
version: 2.0.0
appVersion: "2.0.0"
kubeVersion: ">=1.27.0-0"
