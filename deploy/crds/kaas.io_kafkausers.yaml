# Written by make generate from the Go types; do not edit.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: kafkausers.kaas.io
spec:
  group: kaas.io
  names:
    categories:
    - kaas
    kind: KafkaUser
    listKind: KafkaUserList
    plural: kafkausers
    shortNames:
    - ku
    singular: kafkauser
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .spec.authentication.type
      name: Authentication
      type: string
    - jsonPath: .status.secret
      name: Secret
      type: string
    - description: Whether the spec is in force.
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
        description: 'A user of Kafka: its login, what it may do, and its quotas.'
        properties:
          apiVersion:
            type: string
          kind:
            type: string
          metadata:
            type: object
          spec:
            description: What is wanted.
            properties:
              authentication:
                description: 'How the user logs in; absent: it can''t.'
                properties:
                  password:
                    anyOf:
                    - required:
                      - name
                    - required:
                      - valueFrom
                    description: 'The Secret with the password, by name and key or
                      by valueFrom; absent: one is generated.'
                    not:
                      anyOf:
                      - required:
                        - valueFrom
                        - name
                      - required:
                        - valueFrom
                        - key
                    properties:
                      key:
                        description: 'The key in it. Absent: password.'
                        type: string
                      name:
                        description: The Secret.
                        minLength: 1
                        type: string
                      valueFrom:
                        properties:
                          secretKeyRef:
                            properties:
                              key:
                                description: 'The key in it. Absent: password.'
                                type: string
                              name:
                                description: The Secret.
                                minLength: 1
                                type: string
                              optional:
                                description: Accepted; the Secret is needed all the
                                  same.
                                type: boolean
                            required:
                            - name
                            type: object
                        required:
                        - secretKeyRef
                        type: object
                    type: object
                  renewalDays:
                    description: Strimzi's. Accepted, without effect.
                    format: int32
                    type: integer
                  scram:
                    description: Keys of the password (RFC 5802). Written by kaas
                      and by admin requests.
                    properties:
                      iterations:
                        minimum: 4096
                        type: integer
                      salt:
                        format: byte
                        minLength: 1
                        type: string
                      serverKey:
                        format: byte
                        maxLength: 88
                        minLength: 88
                        type: string
                      storedKey:
                        format: byte
                        maxLength: 88
                        minLength: 88
                        type: string
                    required:
                    - iterations
                    - salt
                    - serverKey
                    - storedKey
                    type: object
                  type:
                    description: 'Absent: no login, only authorization and quotas.'
                    enum:
                    - scram-sha-512
                    - tls
                    - tls-external
                    type: string
                  validityDays:
                    description: Strimzi's. Accepted, without effect.
                    format: int32
                    type: integer
                type: object
              authorization:
                description: What the user may do.
                properties:
                  acls:
                    items:
                      anyOf:
                      - required:
                        - operations
                      - required:
                        - operation
                      not:
                        anyOf:
                        - required:
                          - operation
                          - operations
                      properties:
                        host:
                          description: An address, or '*' (the default).
                          minLength: 1
                          type: string
                        operation:
                          description: One operation, instead of operations.
                          pattern: (?i)^(all|read|write|create|delete|alter|describe|cluster_?action|describe_?configs|alter_?configs|idempotent_?write|create_?tokens|describe_?tokens|two_?phase_?commit)$
                          type: string
                        operations:
                          description: All, Read, Write, Create, Delete, Alter, Describe,
                            ClusterAction, DescribeConfigs, AlterConfigs, IdempotentWrite,
                            CreateTokens, DescribeTokens, TwoPhaseCommit.
                          items:
                            pattern: (?i)^(all|read|write|create|delete|alter|describe|cluster_?action|describe_?configs|alter_?configs|idempotent_?write|create_?tokens|describe_?tokens|two_?phase_?commit)$
                            type: string
                          minItems: 1
                          type: array
                          x-kubernetes-list-type: atomic
                        resource:
                          anyOf:
                          - properties:
                              name:
                                minLength: 1
                              type:
                                pattern: (?i)^(topic|group|transactional_?id)$
                            required:
                            - name
                          - properties:
                              name:
                                pattern: ^(kafka-cluster|\*)?$
                              type:
                                pattern: (?i)^(cluster)$
                          properties:
                            name:
                              description: A name, the beginning of names, or '*'.
                              type: string
                            patternType:
                              description: literal (the default) or prefix.
                              pattern: (?i)^(literal|prefix|prefixed)$
                              type: string
                            type:
                              description: topic, group, cluster, transactionalId.
                              pattern: (?i)^(topic|group|cluster|transactional_?id)$
                              type: string
                          required:
                          - type
                          type: object
                        type:
                          description: allow (the default) or deny.
                          pattern: (?i)^(allow|deny)$
                          type: string
                      required:
                      - resource
                      type: object
                    type: array
                    x-kubernetes-list-type: atomic
                  type:
                    enum:
                    - simple
                    type: string
                type: object
              quotas:
                description: Bounds, each of one broker. The annotation kaas.io/quota-override
                  counts instead while it is there.
                not:
                  anyOf:
                  - required:
                    - producerByteRate
                    - producerMaxByteRatePerBroker
                  - required:
                    - consumerByteRate
                    - consumerMaxByteRatePerBroker
                properties:
                  consumerByteRate:
                    description: Strimzi's name for consumerMaxByteRatePerBroker.
                    exclusiveMinimum: true
                    minimum: 0
                    type: number
                  consumerMaxByteRatePerBroker:
                    description: Bytes a second.
                    exclusiveMinimum: true
                    minimum: 0
                    type: number
                  controllerMutationRate:
                    description: Strimzi's. Accepted, and not enforced.
                    type: number
                  producerByteRate:
                    description: Strimzi's name for producerMaxByteRatePerBroker.
                    exclusiveMinimum: true
                    minimum: 0
                    type: number
                  producerMaxByteRatePerBroker:
                    description: Bytes a second.
                    exclusiveMinimum: true
                    minimum: 0
                    type: number
                  requestPercentage:
                    description: Percent of one CPU that its requests may take.
                    exclusiveMinimum: true
                    minimum: 0
                    type: number
                type: object
              template:
                description: Strimzi's template of the generated Secret. Accepted,
                  without effect.
                properties:
                  secret:
                    properties:
                      metadata:
                        properties:
                          annotations:
                            additionalProperties:
                              type: string
                            type: object
                          labels:
                            additionalProperties:
                              type: string
                            type: object
                        type: object
                    type: object
                type: object
              userName:
                description: 'The user''s name when that is no RFC 1123 name. Absent:
                  metadata.name. ''*'' is everybody.'
                type: string
            type: object
          status:
            description: What is in force. Written by kaas.
            properties:
              conditions:
                description: 'Ready: whether the spec is in force, and why not.'
                items:
                  properties:
                    lastTransitionTime:
                      description: When its status changed last.
                      format: date-time
                      type: string
                    message:
                      description: In a sentence, for people.
                      type: string
                    observedGeneration:
                      description: The metadata.generation that the condition speaks
                        of.
                      format: int64
                      type: integer
                    reason:
                      description: In one word, for machines.
                      type: string
                    status:
                      description: True, False or Unknown.
                      enum:
                      - "True"
                      - "False"
                      - Unknown
                      type: string
                    type:
                      description: What the condition is about.
                      type: string
                  required:
                  - type
                  - status
                  type: object
                type: array
                x-kubernetes-list-map-keys:
                - type
                x-kubernetes-list-type: map
              observedGeneration:
                description: The metadata.generation that the status speaks of.
                format: int64
                type: integer
              passwordCheck:
                description: Tells whether that Secret was edited.
                properties:
                  iterations:
                    minimum: 4096
                    type: integer
                  salt:
                    format: byte
                    minLength: 1
                    type: string
                  serverKey:
                    format: byte
                    maxLength: 88
                    minLength: 88
                    type: string
                  storedKey:
                    format: byte
                    maxLength: 88
                    minLength: 88
                    type: string
                required:
                - iterations
                - salt
                - serverKey
                - storedKey
                type: object
              secret:
                description: The Secret that the password came from, or was generated
                  into.
                type: string
            type: object
        type: object
    served: true
    storage: true
    subresources:
      status: {}
