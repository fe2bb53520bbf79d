package meta

import (
	"errors"
)

// The stores, the brokers' cache, the operator, the CRDs, the console, restore and kaas validate
// take their resource kinds from kindTable, and reach the fields that all kinds share through
// PartsOf.
//
// Secret and KafkaCluster are not in the table. Kubernetes defines the first, and no store keeps
// the second.

// kindTable has no field names in its rows, so that the compiler finds a missing column. Topics come
// first, and a restore creates resources in the reverse order.
var kindTable = [...]KindInfo{
	{KindTopic, "kafkatopics", WatchedNamespaces, CRDRequired, shapeOf(topicParts)},
	{KindUser, "kafkausers", WatchedNamespaces, CRDRequired, shapeOf(userParts)},
	{KindBrokerConfig, "kafkabrokerconfigs", OwnNamespace, CRDRequired, shapeOf(brokerConfigParts)},
	{KindGroupConfig, "kafkagroupconfigs", OwnNamespace, CRDRequired, shapeOf(configParts)},
	{KindClientMetrics, "kafkaclientmetrics", OwnNamespace, CRDRequired, shapeOf(configParts)},
	{KindQuota, "kafkaquotas", OwnNamespace, CRDRequired, shapeOf(configParts)},
	{KindSchema, "kafkaschemas", WatchedNamespaces, CRDOptional, shapeOf(schemaParts)},
}

func topicParts(o *KafkaTopic) Parts {
	return Parts{&o.APIVersion, &o.Kind, &o.Spec, &o.Spec.TopicName, &o.Spec.Unresolved,
		&o.Status, &o.Status.ObservedGeneration, &o.Status.Conditions}
}

func userParts(o *KafkaUser) Parts {
	return Parts{&o.APIVersion, &o.Kind, &o.Spec, &o.Spec.UserName, &o.Spec.Unresolved,
		&o.Status, &o.Status.ObservedGeneration, &o.Status.Conditions}
}

func brokerConfigParts(o *KafkaBrokerConfig) Parts {
	return Parts{&o.APIVersion, &o.Kind, &o.Spec, nil, &o.Spec.Unresolved,
		&o.Status, &o.Status.ObservedGeneration, &o.Status.Conditions}
}

func configParts(o *KafkaConfig) Parts {
	return Parts{&o.APIVersion, &o.Kind, &o.Spec, &o.Spec.Name, &o.Spec.Unresolved,
		&o.Status, &o.Status.ObservedGeneration, &o.Status.Conditions}
}

func schemaParts(o *KafkaSchema) Parts {
	return Parts{&o.APIVersion, &o.Kind, &o.Spec, &o.Spec.Subject, &o.Spec.Unresolved,
		&o.Status, &o.Status.ObservedGeneration, &o.Status.Conditions}
}

// KindInfo is a row of the table.
type KindInfo struct {
	Name Kind
	// Plural is the name in API paths and RBAC rules.
	Plural string
	Scope  KindScope
	Need   CRDNeed

	shape shape
}

// KindScope says from which namespaces a cluster takes resources of a kind.
type KindScope uint8

const (
	// OwnNamespace is for kinds that configure the brokers, which those who may write to another
	// namespace must not do.
	OwnNamespace KindScope = iota + 1
	// WatchedNamespaces adds kubernetes.watch.namespaces.
	WatchedNamespaces
)

// CRDNeed says whether a cluster works without the CRD and the RBAC rules of a kind.
type CRDNeed uint8

const (
	// CRDRequired kinds hold up the operator, and a broker's first start.
	CRDRequired CRDNeed = iota + 1
	// CRDOptional is for every new kind, because helm upgrade installs no CRDs. The brokers' cache
	// keeps these kinds in a form that earlier releases skip, so a kind never becomes CRDRequired.
	CRDOptional
)

// ErrNotInstalled is wrapped by the errors for a CRDOptional kind whose CRD or RBAC rule is missing.
// The store logs that once. Others carry on without the kind, and keep what they know of it.
var ErrNotInstalled = errors.New("the kind is not installed")

// KindInfoOf returns the row of a kind. It is the zero value if there is none.
func KindInfoOf(name Kind) KindInfo {
	for i := range kindTable {
		if kindTable[i].Name == name {
			return kindTable[i]
		}
	}
	return KindInfo{}
}

// AllKinds returns the names of all kinds, in a new slice.
func AllKinds() []Kind { return KindsWhere(func(KindInfo) bool { return true }) }

// KindsWhere returns the names of the kinds that match, in a new slice.
func KindsWhere(match func(KindInfo) bool) []Kind {
	var names []Kind
	for i := range kindTable {
		if match(kindTable[i]) {
			names = append(names, kindTable[i].Name)
		}
	}
	return names
}

// NewObject returns an object that has only apiVersion and kind, or nil for an unknown kind. It also
// makes Secrets.
func NewObject(name Kind) Object {
	if name == KindSecret {
		return &Secret{APIVersion: SecretAPIVersion, Kind: name}
	}
	kind := KindInfoOf(name)
	if kind.shape == nil {
		return nil
	}
	object := kind.shape.empty()
	parts, _ := kind.shape.parts(object)
	*parts.APIVersion = APIVersion
	*parts.Kind = name
	return object
}
