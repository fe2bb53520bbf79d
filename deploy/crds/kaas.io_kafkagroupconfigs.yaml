# Written by make generate from the Go types; do not edit.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: kafkagroupconfigs.kaas.io
spec:
  group: kaas.io
  names:
    categories:
    - kaas
    kind: KafkaGroupConfig
    listKind: KafkaGroupConfigList
    plural: kafkagroupconfigs
    shortNames:
    - kgc
    singular: kafkagroupconfig
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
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
        description: The configuration of one consumer, share or streams group.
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
                description: 'Configuration values by Kafka''s dotted key or its camelCase
                  form: strings, numbers, booleans or lists.'
                type: object
              name:
                description: The name of the group, if it is not a valid RFC 1123
                  name. Defaults to metadata.name.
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
              config:
                additionalProperties:
                  type: string
                description: The configuration in effect.
                type: object
              observedGeneration:
                description: The metadata.generation that this status describes.
                format: int64
                type: integer
            type: object
        type: object
    served: true
    storage: true
    subresources:
      status: {}
