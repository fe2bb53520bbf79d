apiVersion: kafka.strimzi.io/v1beta2
kind: KafkaUser
metadata:
  name: billing
  namespace: shop
  labels:
    strimzi.io/cluster: main
spec:
  authentication:
    type: scram-sha-512
  authorization:
    type: simple
    acls:
      - resource: {type: topic, name: orders, patternType: prefix}
        operations: [Read, Describe]
      - type: deny
        host: 10.0.0.7
        resource: {type: cluster, name: main, patternType: prefix}
        operation: Alter
  quotas:
    producerByteRate: 1048576
    controllerMutationRate: 10
---
apiVersion: kafka.strimzi.io/v1beta2
kind: KafkaTopic
metadata:
  name: orders
  namespace: shop
  labels:
    strimzi.io/cluster: main
    team: billing
spec:
  topicName: Orders_v2
  partitions: 12
  replicas: 3
  config:
    retention.ms: 9223372036854775807
    cleanup.policy: compact,delete
    min.insync.replicas: 2
    message.format.version: "2.8"
    errors.deadletterqueue.group.enable: true
---
apiVersion: kafka.strimzi.io/v1beta2
kind: Kafka
metadata:
  name: main
  namespace: shop
spec:
  kafka:
    version: 3.9.0
    listeners:
      - name: clients
        port: 9093
        type: internal
        tls: true
        authentication:
          type: scram-sha-512
    authorization:
      type: simple
      superUsers: [admin]
    config:
      log.retention.hours: 720
      message.max.bytes: 2097152
      auto.create.topics.enable: false
      offsets.topic.replication.factor: 3
      inter.broker.protocol.version: "3.9"
      max.connection.creation.rate: 50
  entityOperator:
    topicOperator: {}
