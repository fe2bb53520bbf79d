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
        description: A Kafka user with its credentials, ACLs and quotas.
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
              authentication:
                description: How the user authenticates. If omitted, the user cannot
                  log in.
                properties:
                  password:
                    anyOf:
                    - required:
                      - name
                    - required:
                      - valueFrom
                    description: The Secret that holds the password, given by name
                      and key or by valueFrom. If omitted, a password is generated.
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
                        description: The key within the Secret. Defaults to password.
                        type: string
                      name:
                        description: The name of the Secret.
                        minLength: 1
                        type: string
                      valueFrom:
                        properties:
                          secretKeyRef:
                            properties:
                              key:
                                description: The key within the Secret. Defaults to
                                  password.
                                type: string
                              name:
                                description: The name of the Secret.
                                minLength: 1
                                type: string
                              optional:
                                description: 'Accepted and ignored: the Secret is
                                  always required.'
                                type: boolean
                            required:
                            - name
                            type: object
                        required:
                        - secretKeyRef
                        type: object
                    type: object
                  renewalDays:
                    description: A Strimzi field. Accepted and ignored.
                    format: int32
                    type: integer
                  scram:
                    anyOf:
                    - required:
                      - iterations
                      - salt
                      - serverKey
                      - storedKey
                    - required:
                      - sha256
                    description: SCRAM keys derived from the password (RFC 5802).
                      Written by admin requests.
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
                      sha256:
                        description: The keys for SCRAM-SHA-256.
                        properties:
                          iterations:
                            minimum: 4096
                            type: integer
                          salt:
                            format: byte
                            minLength: 1
                            type: string
                          samePassword:
                            description: These keys were derived together with those
                              for SCRAM-SHA-512, and are removed with them.
                            type: boolean
                          serverKey:
                            format: byte
                            maxLength: 44
                            minLength: 44
                            type: string
                          storedKey:
                            format: byte
                            maxLength: 44
                            minLength: 44
                            type: string
                        required:
                        - iterations
                        - salt
                        - serverKey
                        - storedKey
                        type: object
                      storedKey:
                        format: byte
                        maxLength: 88
                        minLength: 88
                        type: string
                    type: object
                  type:
                    description: The authentication type. If omitted, the user has
                      only ACLs and quotas and cannot log in.
                    enum:
                    - scram-sha-512
                    - tls
                    - tls-external
                    type: string
                  validityDays:
                    description: A Strimzi field. Accepted and ignored.
                    format: int32
                    type: integer
                type: object
              authorization:
                description: The ACLs of the user.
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
                          description: An address, a subnet, or '*' (the default).
                          minLength: 1
                          type: string
                        operation:
                          description: A single operation, as an alternative to operations.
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
                              description: A resource name, a name prefix or '*'.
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
                description: Quotas per broker. The annotation kaas.io/quota-override,
                  if present, replaces them.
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
                    description: Bytes per second.
                    exclusiveMinimum: true
                    minimum: 0
                    type: number
                  controllerMutationRate:
                    description: Partitions per second that the user may create or
                      delete. 0 sets no quota.
                    type: number
                  producerByteRate:
                    description: Strimzi's name for producerMaxByteRatePerBroker.
                    exclusiveMinimum: true
                    minimum: 0
                    type: number
                  producerMaxByteRatePerBroker:
                    description: Bytes per second.
                    exclusiveMinimum: true
                    minimum: 0
                    type: number
                  requestPercentage:
                    description: Percentage of one CPU that the user's requests may
                      use.
                    exclusiveMinimum: true
                    minimum: 0
                    type: number
                type: object
              template:
                description: Strimzi's template for the generated Secret. Accepted
                  and ignored.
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
                description: The user name, if it is not a valid RFC 1123 name. Defaults
                  to metadata.name, or to CN=<metadata.name> for the types tls and
                  tls-external. '*' matches all users.
                type: string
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
              observedGeneration:
                description: The metadata.generation that this status describes.
                format: int64
                type: integer
              passwordCheck:
                description: The SCRAM keys of the user's newest password. Only a
                  standalone broker writes them.
                properties:
                  iterations:
                    minimum: 4096
                    type: integer
                  requests:
                    description: When an admin request set these keys, and which passwords
                      of Secrets it has revoked.
                    type: string
                  salt:
                    format: byte
                    minLength: 1
                    type: string
                  serverKey:
                    format: byte
                    maxLength: 88
                    minLength: 88
                    type: string
                  sha256:
                    description: The keys for SCRAM-SHA-256.
                    properties:
                      iterations:
                        minimum: 4096
                        type: integer
                      salt:
                        format: byte
                        minLength: 1
                        type: string
                      samePassword:
                        description: These keys were derived together with those for
                          SCRAM-SHA-512, and are removed with them.
                        type: boolean
                      serverKey:
                        format: byte
                        maxLength: 44
                        minLength: 44
                        type: string
                      storedKey:
                        format: byte
                        maxLength: 44
                        minLength: 44
                        type: string
                    required:
                    - iterations
                    - salt
                    - serverKey
                    - storedKey
                    type: object
                  storedKey:
                    format: byte
                    maxLength: 88
                    minLength: 88
                    type: string
                  strict:
                    description: Keys in the spec count only if a later admin request
                      set them.
                    type: boolean
                  uid:
                    description: The user for which the keys were derived.
                    type: string
                required:
                - iterations
                - salt
                - serverKey
                - storedKey
                type: object
              secret:
                description: The Secret that holds the password.
                type: string
            type: object
        type: object
    served: true
    storage: true
    subresources:
      status: {}
