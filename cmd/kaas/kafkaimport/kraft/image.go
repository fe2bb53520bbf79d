// Package kraft reads the metadata log of a stopped Apache Kafka node, with its newest snapshot,
// into the state that Kafka would have after a restart. It changes no file.
package kraft

import (
	"kaas/cmd/kaas/accessplan"
	"kaas/meta"
)

// Image is the state that the committed records describe.
type Image struct {
	Topics         map[meta.UUID]*Topic
	Configs        map[ConfigResource]map[string]string
	Credentials    map[CredentialKey]Credential
	ACLs           map[meta.UUID]ACL
	Quotas         map[accessplan.QuotaEntity]map[string]float64
	Brokers        map[int32]bool
	Controllers    map[int32]bool
	Tokens         map[string]bool // ids of delegation tokens
	NextProducerID int64
	// Migrating is true while a migration from ZooKeeper is not finalized.
	Migrating bool
	// Ignored describes what was never committed, and what Kafka would discard too.
	Ignored []string
}

// Topic is a topic with the replicas of each partition.
type Topic struct {
	Name     string
	Replicas map[int32][]int32
}

// Types of a ConfigResource, as in DescribeConfigs.
const (
	TopicConfig         = 2
	BrokerConfig        = 4
	ClientMetricsConfig = 16
	GroupConfig         = 32
)

// ConfigResource names what has a dynamic configuration. The broker "" stands for all brokers.
type ConfigResource struct {
	Type int8
	Name string
}

// Mechanisms of a CredentialKey.
const (
	ScramSHA256 = 1
	ScramSHA512 = 2
)

// CredentialKey names one SCRAM credential.
type CredentialKey struct {
	User      string
	Mechanism int8
}

// Credential is what a server keeps of a SCRAM password.
type Credential struct {
	Salt, StoredKey, ServerKey []byte
	Iterations                 int32
}

// ACL is one binding, with the numbers of CreateAcls.
type ACL struct {
	ResourceType, PatternType, Operation, Permission int8
	ResourceName, Principal, Host                    string
}

func newImage() *Image {
	return &Image{
		Topics: map[meta.UUID]*Topic{}, Configs: map[ConfigResource]map[string]string{},
		Credentials: map[CredentialKey]Credential{}, ACLs: map[meta.UUID]ACL{}, Quotas: map[accessplan.QuotaEntity]map[string]float64{},
		Brokers: map[int32]bool{}, Controllers: map[int32]bool{}, Tokens: map[string]bool{},
	}
}
