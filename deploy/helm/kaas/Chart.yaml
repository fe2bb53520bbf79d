apiVersion: v2
name: kaas
description: A Kafka-compatible broker whose topics and users are custom resources
type: application
# The release that is being prepared. Raise it when docs/upgrade.md lists that release.
version: 0.8.0
# The default image tag. Build that image with: make image IMAGE=kaas:dev
appVersion: dev
# A broker takes its advertised address from the label apps.kubernetes.io/pod-index, which 1.28 added.
kubeVersion: ">=1.28.0-0"
keywords: [kafka, streaming]
