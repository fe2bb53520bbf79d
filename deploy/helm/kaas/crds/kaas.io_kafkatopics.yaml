# Written by make generate from the Go types; do not edit.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: kafkatopics.kaas.io
spec:
  group: kaas.io
  names:
    categories:
    - kaas
    kind: KafkaTopic
    listKind: KafkaTopicList
    plural: kafkatopics
    shortNames:
    - kt
    singular: kafkatopic
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .status.topicName
      name: Topic
      type: string
    - jsonPath: .status.partitionCount
      name: Partitions
      type: integer
    - jsonPath: .status.config.remote\.storage\.enable
      name: Tiered
      priority: 1
      type: string
    - description: Whether the spec is in effect.
      jsonPath: .status.conditions[?(@.type=="Ready")].status
      name: Ready
      type: string
    - jsonPath: .status.conditions[?(@.type=="Ready")].reason
      name: Reason
      priority: 1
      type: string
    - jsonPath: .status.conditions[?(@.type=="Ready")].message
      name: Message
      priority: 1
      type: string
    - jsonPath: .metadata.creationTimestamp
      name: Age
      type: date
    name: v1alpha1
    schema:
      openAPIV3Schema:
        description: A Kafka topic.
        properties:
          apiVersion:
            type: string
          kind:
            type: string
          metadata:
            type: object
          spec:
            description: The desired state.
            properties:
              config:
                additionalProperties:
                  x-kubernetes-preserve-unknown-fields: true
                description: 'Topic configuration overrides by Kafka''s dotted key
                  or its camelCase form: strings, numbers, booleans or lists.'
                type: object
              partitions:
                description: Number of partitions. It can only increase. Defaults
                  to the broker's num.partitions when the topic is first reconciled.
                format: int32
                maximum: 2147483647
                minimum: 1
                type: integer
              replicas:
                description: 'Accepted and ignored: kaas keeps one copy of each partition.'
                format: int32
                type: integer
              storage:
                description: Where partitions are created in cluster mode.
                properties:
                  volumes:
                    description: The volumes that new partitions may use, by the names
                      in the KafkaCluster's status. Defaults to any. Existing partitions
                      stay where they are.
                    items:
                      type: string
                    type: array
                    x-kubernetes-list-type: atomic
                type: object
              topicName:
                description: The topic name, if it is not a valid RFC 1123 name. Immutable.
                  Defaults to metadata.name.
                maxLength: 249
                pattern: ^[a-zA-Z0-9._-]*$
                type: string
                x-kubernetes-validations:
                - message: '''.'' and ''..'' are not valid topic names'
                  rule: self != '.' && self != '..'
            type: object
          status:
            description: The observed state, written by kaas.
            properties:
              conditions:
                description: Conditions of the resource. Ready reports whether the
                  spec is in effect.
                items:
                  properties:
                    lastTransitionTime:
                      description: When the status of the condition last changed.
                      format: date-time
                      type: string
                    message:
                      description: A human-readable explanation.
                      type: string
                    observedGeneration:
                      description: The metadata.generation that this condition describes.
                      format: int64
                      type: integer
                    reason:
                      description: A machine-readable reason, in one word.
                      type: string
                    status:
                      description: True, False or Unknown.
                      enum:
                      - "True"
                      - "False"
                      - Unknown
                      type: string
                    type:
                      description: The type of the condition.
                      type: string
                  required:
                  - type
                  - status
                  type: object
                type: array
                x-kubernetes-list-map-keys:
                - type
                x-kubernetes-list-type: map
              config:
                additionalProperties:
                  type: string
                description: The overrides in effect, by dotted key.
                type: object
              observedGeneration:
                description: The metadata.generation that this status describes.
                format: int64
                type: integer
              partitionCount:
                description: The current number of partitions.
                format: int32
                type: integer
              storage:
                description: Where the partitions are, if the cluster has several
                  volumes or the topic names some.
                properties:
                  partitions:
                    additionalProperties:
                      format: int32
                      type: integer
                    description: The number of partitions, by volume.
                    type: object
                  volumes:
                    description: The volumes that new partitions may use.
                    items:
                      type: string
                    type: array
                    x-kubernetes-list-type: atomic
                  waiting:
                    description: The number of partitions that wait for a broker with
                      one of these volumes.
                    format: int32
                    type: integer
                type: object
              topicId:
                description: The topic id, assigned at creation.
                pattern: ^[A-Za-z0-9_-]{22}$
                type: string
              topicName:
                description: The name with which the topic was created.
                maxLength: 249
                type: string
            type: object
        type: object
        x-kubernetes-validations:
        - message: a topic's name has at most 249 characters
          rule: '(has(self.spec) && has(self.spec.topicName) && self.spec.topicName
            != '''' ? self.spec.topicName : self.metadata.name).size() <= 249'
        - message: 'a topic can''t be renamed: spec.topicName is immutable'
          rule: '!has(oldSelf.status) || !has(oldSelf.status.topicName) || (has(self.spec)
            && has(self.spec.topicName) && self.spec.topicName != '''' ? self.spec.topicName
            : self.metadata.name) == oldSelf.status.topicName'
        - message: 'partitions cannot be removed: spec.partitions is less than the
            topic has'
          rule: '!has(oldSelf.status) || !has(oldSelf.status.partitionCount) || !has(self.spec)
            || !has(self.spec.partitions) || self.spec.partitions >= oldSelf.status.partitionCount'
    served: true
    storage: true
    subresources:
      status: {}
