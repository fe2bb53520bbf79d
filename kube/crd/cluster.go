package crd

import (
	"time"

	"kaas/meta"
)

// KindCluster names the resource in which the operator reports on a cluster's brokers.
const KindCluster meta.Kind = "KafkaCluster"

// KafkaCluster exists only in Kubernetes, so it is no meta.Object and no resource store keeps it.
type KafkaCluster struct {
	Spec   struct{}      `json:"spec"`
	Status ClusterStatus `json:"status,omitzero"`
}

// ClusterStatus is a summary of the brokers' Leases and of the controller's report.
type ClusterStatus struct {
	ClusterID          string           `json:"clusterId,omitempty"`
	LiveBrokers        int32            `json:"liveBrokers"`
	Brokers            []BrokerStatus   `json:"brokers,omitempty"`
	Listeners          []ListenerStatus `json:"listeners,omitempty"`
	Controller         *int32           `json:"controller,omitempty"`
	Partitions         int32            `json:"partitions,omitempty"`
	OfflinePartitions  int32            `json:"offlinePartitions"`
	Volumes            []VolumeStatus   `json:"volumes,omitempty"`
	Backup             *BackupStatus    `json:"backup,omitempty"`
	LastConfirmedTime  time.Time        `json:"lastConfirmedTime,omitzero"`
	ObservedGeneration int64            `json:"observedGeneration,omitempty"`
	Conditions         []meta.Condition `json:"conditions,omitempty"`
}

// ConditionBackedUp says whether the bucket has a recent cut of all partitions. A cluster without a bucket lacks it.
const ConditionBackedUp = "BackedUp"

// BackupStatus describes the continuous backup.
type BackupStatus struct {
	URL         string    `json:"url"`
	LastCutTime time.Time `json:"lastCutTime,omitzero"`
}

// BrokerStatus describes one broker.
type BrokerStatus struct {
	ID         int32             `json:"id"`
	Live       bool              `json:"live"`
	Host       string            `json:"host,omitempty"`
	Version    string            `json:"version,omitempty"`
	Addresses  map[string]string `json:"addresses,omitempty"`
	Partitions int32             `json:"partitions"`
}

// VolumeStatus describes one volume of the pool.
type VolumeStatus struct {
	Name       string `json:"name"`
	Partitions int32  `json:"partitions"`
	Brokers    int32  `json:"brokers"`
}

// ListenerStatus tells clients where to connect for one listener.
type ListenerStatus struct {
	Name             string `json:"name"`
	Protocol         string `json:"protocol,omitempty"`
	BootstrapServers string `json:"bootstrapServers"`
}

var clusterKind = resourceKind{
	kind: KindCluster, short: "kcl",
	doc:      "The brokers of one kaas cluster and their addresses. The operator creates it and writes its status.",
	readyDoc: "Whether a broker is live and all partitions are served.",
	rules: fieldRules{
		"status.clusterId":                  {doc: "The Kafka cluster id."},
		"status.liveBrokers":                {doc: "The number of brokers that have started and renew their Lease."},
		"status.brokers":                    {doc: "The brokers by ascending id. While others run, one that has stopped is dropped after 15 s, and one that has failed after 5 minutes."},
		"status.brokers.id":                 {doc: "The broker's node.id."},
		"status.brokers.live":               {doc: "Whether the broker has started and renews its Lease."},
		"status.brokers.host":               {doc: "The pod or host on which the broker runs."},
		"status.brokers.version":            {doc: "The broker's version."},
		"status.brokers.addresses":          {doc: "The advertised host:port, by listener name."},
		"status.brokers.partitions":         {doc: "The number of partitions that the broker leads."},
		"status.controller":                 {doc: "The node.id of the controller, while it is live."},
		"status.partitions":                 {doc: "The number of partitions of all topics."},
		"status.offlinePartitions":          {doc: "The number of partitions without a live leader."},
		"status.volumes":                    {doc: "The volumes of the pool, by name."},
		"status.volumes.name":               {doc: "The name by which a topic's spec.storage.volumes refers to the volume."},
		"status.volumes.partitions":         {doc: "The number of partitions on the volume."},
		"status.volumes.brokers":            {doc: "The number of running brokers that have mounted the volume."},
		"status.backup":                     {doc: "The continuous backup, if object.storage.url is set."},
		"status.backup.url":                 {doc: "The bucket and the prefix."},
		"status.backup.lastCutTime":         {doc: "The time of the newest cut that could be restored, as of lastConfirmedTime."},
		"status.listeners":                  {doc: "The listeners of the live brokers, or of all brokers while none is live."},
		"status.listeners.name":             {doc: "The listener name."},
		"status.listeners.protocol":         {doc: "The security protocol."},
		"status.listeners.bootstrapServers": {doc: "A value for a client's bootstrap.servers."},
		"status.lastConfirmedTime":          {doc: "When the operator last found this status to be true. It does so every 30 s, so an older time means that the status may be out of date."},
		"status.observedGeneration":         {doc: "The metadata.generation that this status describes."},
		"status.conditions":                 {doc: "Conditions of the cluster. Ready reports whether a broker is live and all partitions are served, and BackedUp whether the bucket has a recent cut of all partitions."},
	},
	columns: []column{
		{Name: "Brokers", Type: "integer", JSONPath: ".status.liveBrokers", Description: "The number of live brokers."},
		{Name: "Controller", Type: "integer", JSONPath: ".status.controller"},
		{Name: "Offline", Type: "integer", JSONPath: ".status.offlinePartitions", Description: "The number of partitions without a live leader.", Priority: 1},
		{Name: "Bootstrap", Type: "string", JSONPath: ".status.listeners[0].bootstrapServers", Description: "The addresses of the first listener."},
		{Name: "Confirmed", Type: "date", JSONPath: ".status.lastConfirmedTime", Description: "How long ago the operator confirmed this status."},
		{Name: "Backup", Type: "date", JSONPath: ".status.backup.lastCutTime", Description: "The age of the newest cut in the bucket.", Priority: 1},
		{Name: "Cluster ID", Type: "string", JSONPath: ".status.clusterId", Priority: 1},
	},
}
