apiVersion: v1
items:
- apiVersion: kafka.strimzi.io/v1
  kind: KafkaTopic
  metadata:
    annotations:
      argocd.argoproj.io/sync-options: Prune=false
      argocd.argoproj.io/tracking-id: shop:kafka.strimzi.io/KafkaTopic:shop/audit
      kubectl.kubernetes.io/last-applied-configuration: |
        {"apiVersion":"kafka.strimzi.io/v1","kind":"KafkaTopic"}
      strimzi.io/managed: "false"
    creationTimestamp: "2026-01-05T10:00:00Z"
    finalizers:
    - strimzi.io/topic-operator
    generation: 3
    labels:
      strimzi.io/cluster: main
    name: audit
    namespace: shop
    resourceVersion: "8812"
    uid: 0b7c5c1e-7d0a-4a53-9d55-6f1c7e0a2b11
  spec:
    config:
      retention.ms: -1
    partitions: 1
  status:
    topicId: q1Zb3kQ8TfWm0c5yHh2LxA
    topicName: audit
- apiVersion: kafka.strimzi.io/v1
  kind: KafkaTopic
  metadata:
    labels:
      strimzi.io/cluster: main
    name: consumer-offsets---84e7
    namespace: shop
  spec:
    partitions: 50
    topicName: __consumer_offsets
- apiVersion: kafka.strimzi.io/v1
  kind: KafkaUser
  metadata:
    labels:
      strimzi.io/cluster: main
    name: reports
    namespace: shop
  spec:
    authentication:
      type: scram-sha-512
  status:
    secret: kafka-reports
    username: reports
- apiVersion: v1
  data:
    password: ZXhhbXBsZQ==
  kind: Secret
  metadata:
    labels:
      strimzi.io/kind: KafkaUser
    name: kafka-reports
    namespace: shop
    ownerReferences:
    - {apiVersion: kafka.strimzi.io/v1, kind: KafkaUser, name: reports, uid: 5f0e2a44-1c1b-4c0e-8a57-2d9d3b6e7c20}
  type: Opaque
- apiVersion: v1
  data:
    ca.key: bm90IGEga2V5
  kind: Secret
  metadata:
    name: main-cluster-ca
    namespace: shop
kind: List
metadata:
  resourceVersion: ""
