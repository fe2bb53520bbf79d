# Written by make generate from the Go types; do not edit.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: kafkaschemas.kaas.io
spec:
  group: kaas.io
  names:
    categories:
    - kaas
    kind: KafkaSchema
    listKind: KafkaSchemaList
    plural: kafkaschemas
    shortNames:
    - ksc
    singular: kafkaschema
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - jsonPath: .status.subject
      name: Subject
      type: string
    - jsonPath: .status.version
      name: Version
      type: integer
    - jsonPath: .status.id
      name: ID
      type: integer
    - description: Whether the schema is a version of the subject.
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
        description: A schema in the built-in schema registry. Deleting the resource
          deletes no version.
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
              compatibility:
                description: The subject's compatibility level. It ends when this
                  field is removed.
                enum:
                - NONE
                - BACKWARD
                - BACKWARD_TRANSITIVE
                - FORWARD
                - FORWARD_TRANSITIVE
                - FULL
                - FULL_TRANSITIVE
                type: string
              compatibilityPolicy:
                description: LENIENT also accepts changes that alter values. It ends
                  when this field is removed.
                enum:
                - STRICT
                - LENIENT
                type: string
              references:
                description: The schemas that this one imports. It is registered once
                  they are.
                items:
                  properties:
                    name:
                      description: A full name in Avro, a file name in Protobuf, or
                        the target of a $ref in JSON Schema.
                      minLength: 1
                      type: string
                    subject:
                      description: The subject of the imported schema.
                      minLength: 1
                      type: string
                    version:
                      description: Its version. If omitted, 0 or -1, the reference
                        follows the latest version.
                      format: int32
                      minimum: -1
                      type: integer
                  required:
                  - name
                  - subject
                  type: object
                type: array
                x-kubernetes-list-type: atomic
              schema:
                description: The text of the schema.
                minLength: 1
                type: string
              schemaFile:
                description: A file with the schema, relative to the manifest, in
                  place of spec.schema. kaas apply and kaas diff --render put its
                  text there. Brokers read no file.
                type: string
              subject:
                description: The subject, such as orders-value. Defaults to metadata.name.
                type: string
              type:
                description: The format of the schema. Defaults to AVRO.
                enum:
                - AVRO
                - PROTOBUF
                - JSON
                type: string
            required:
            - schema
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
              id:
                description: The id of the schema that was last registered.
                format: int32
                type: integer
              observedGeneration:
                description: The metadata.generation that this status describes.
                format: int64
                type: integer
              subject:
                description: The subject that id and version belong to.
                type: string
              version:
                description: Its version in the subject.
                format: int32
                type: integer
            type: object
        type: object
    served: true
    storage: true
    subresources:
      status: {}
