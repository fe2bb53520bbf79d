# Written by make generate from the Go types; do not edit.
apiVersion: apiextensions.k8s.io/v1
kind: CustomResourceDefinition
metadata:
  name: kafkaclusters.kaas.io
spec:
  group: kaas.io
  names:
    categories:
    - kaas
    kind: KafkaCluster
    listKind: KafkaClusterList
    plural: kafkaclusters
    shortNames:
    - kcl
    singular: kafkacluster
  scope: Namespaced
  versions:
  - additionalPrinterColumns:
    - description: The number of live brokers.
      jsonPath: .status.liveBrokers
      name: Brokers
      type: integer
    - jsonPath: .status.controller
      name: Controller
      type: integer
    - description: The number of partitions without a live leader.
      jsonPath: .status.offlinePartitions
      name: Offline
      priority: 1
      type: integer
    - description: The addresses of the first listener.
      jsonPath: .status.listeners[0].bootstrapServers
      name: Bootstrap
      type: string
    - description: How long ago the operator confirmed this status.
      jsonPath: .status.lastConfirmedTime
      name: Confirmed
      type: date
    - description: The age of the newest cut in the bucket.
      jsonPath: .status.backup.lastCutTime
      name: Backup
      priority: 1
      type: date
    - jsonPath: .status.clusterId
      name: Cluster ID
      priority: 1
      type: string
    - description: Whether a broker is live and all partitions are served.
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
        description: The brokers of one kaas cluster and their addresses. The operator
          creates it and writes its status.
        properties:
          apiVersion:
            type: string
          kind:
            type: string
          metadata:
            type: object
          spec:
            description: The desired state.
            type: object
          status:
            description: The observed state, written by kaas.
            properties:
              backup:
                description: The continuous backup, if object.storage.url is set.
                properties:
                  lastCutTime:
                    description: The time of the newest cut that could be restored,
                      as of lastConfirmedTime.
                    format: date-time
                    type: string
                  url:
                    description: The bucket and the prefix.
                    type: string
                type: object
              brokers:
                description: The brokers by ascending id. While others run, one that
                  has stopped is dropped after 15 s, and one that has failed after
                  5 minutes.
                items:
                  properties:
                    addresses:
                      additionalProperties:
                        type: string
                      description: The advertised host:port, by listener name.
                      type: object
                    host:
                      description: The pod or host on which the broker runs.
                      type: string
                    id:
                      description: The broker's node.id.
                      format: int32
                      type: integer
                    live:
                      description: Whether the broker has started and renews its Lease.
                      type: boolean
                    partitions:
                      description: The number of partitions that the broker leads.
                      format: int32
                      type: integer
                    version:
                      description: The broker's version.
                      type: string
                  type: object
                type: array
                x-kubernetes-list-type: atomic
              clusterId:
                description: The Kafka cluster id.
                type: string
              conditions:
                description: Conditions of the cluster. Ready reports whether a broker
                  is live and all partitions are served, and BackedUp whether the
                  bucket has a recent cut of all partitions.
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
              controller:
                description: The node.id of the controller, while it is live.
                format: int32
                type: integer
              lastConfirmedTime:
                description: When the operator last found this status to be true.
                  It does so every 30 s, so an older time means that the status may
                  be out of date.
                format: date-time
                type: string
              listeners:
                description: The listeners of the live brokers, or of all brokers
                  while none is live.
                items:
                  properties:
                    bootstrapServers:
                      description: A value for a client's bootstrap.servers.
                      type: string
                    name:
                      description: The listener name.
                      type: string
                    protocol:
                      description: The security protocol.
                      type: string
                  type: object
                type: array
                x-kubernetes-list-type: atomic
              liveBrokers:
                description: The number of brokers that have started and renew their
                  Lease.
                format: int32
                type: integer
              observedGeneration:
                description: The metadata.generation that this status describes.
                format: int64
                type: integer
              offlinePartitions:
                description: The number of partitions without a live leader.
                format: int32
                type: integer
              partitions:
                description: The number of partitions of all topics.
                format: int32
                type: integer
              volumes:
                description: The volumes of the pool, by name.
                items:
                  properties:
                    brokers:
                      description: The number of running brokers that have mounted
                        the volume.
                      format: int32
                      type: integer
                    name:
                      description: The name by which a topic's spec.storage.volumes
                        refers to the volume.
                      type: string
                    partitions:
                      description: The number of partitions on the volume.
                      format: int32
                      type: integer
                  type: object
                type: array
                x-kubernetes-list-type: atomic
            type: object
        type: object
    served: true
    storage: true
    subresources:
      status: {}
