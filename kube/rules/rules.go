package rules

import (
	"cmp"
	"sync"

	"kaas/auth"
	"kaas/meta"
	"kaas/meta/config"
)

// Source says where a change comes from.
type Source uint8

const (
	// File is a manifest that is stored or removed already, by an editor or by kubectl.
	File Source = iota
	// Request is one of Kafka's admin requests, or auto-creation. It changes a part of a resource.
	Request
	// Apply is a whole manifest from kaas apply, or the prune of one.
	Apply
)

// Change is a resource before and after. Before is nil for a creation, and After for a deletion.
// Both are the same object if nothing changes. The status of Before says what is in force.
type Change struct {
	Before, After meta.Object
	Source        Source
	// Set is the name of the set of manifests that an Apply is for, and TakeOver that of one whose
	// resources it may take. Both may be empty.
	Set, TakeOver string
	// Trashed is the topic that a creation brings back from the trash, or nil.
	Trashed *meta.KafkaTopic
}

// Object returns the resource after the change, or before a deletion.
func (c Change) Object() meta.Object { return cmp.Or(c.After, c.Before) }

// Unchanged reports whether there is nothing to store.
func (c Change) Unchanged() bool { return c.Before == c.After }

// Steps returns the change itself, or a deletion and a creation if the resource gets another name
// in Kafka. For rights and policies, one name then loses everything and the other gets it.
func (c Change) Steps() []Change {
	if c.Before == nil || c.After == nil || c.Before.ResourceKind() == meta.KindTopic ||
		claimOf(c.Before) == claimOf(c.After) {
		return []Change{c}
	}
	deletion, creation := c, c
	deletion.After, creation.Before = nil, nil
	return []Change{deletion, creation}
}

// Facts are what a decision depends on besides the change. A rule whose fact is nil lets it pass.
type Facts struct {
	// Config is nil if the brokers' configuration is not known. They may then have tiering, a
	// schema registry and an authorizer.
	Config *config.Broker
	// Kubernetes says that the resources are those of a cluster.
	Kubernetes bool
	Topics     TopicIndex
	// MaxPartitions bounds the sum over all topics. 0 is the limit of a broker.
	MaxPartitions int64
	// Holder returns another resource that has the change's name in Kafka first, or nil.
	Holder func(Change) meta.Object
	// Reserved returns why a new topic or user cannot have its name at the moment.
	Reserved func(meta.Object) error
	// Find returns a Secret or a user by its metadata.name, or nil.
	Find func(kind meta.Kind, name string) meta.Object
	// Quotas returns the number of KafkaQuota resources.
	Quotas func() int
	// ParseUser stands in for auth.ParseUser, for a caller that has parsed an earlier version.
	ParseUser func(*meta.KafkaUser) (*auth.User, error)
	// CheckValues refuses configuration values for a reason that only a running broker knows.
	CheckValues func(object meta.Object, values map[string]string) error
}

var defaultConfig = sync.OnceValue(config.DefaultBroker)

// config returns the defaults if the configuration is not known.
func (f *Facts) config() *config.Broker {
	if f.Config == nil {
		return defaultConfig()
	}
	return f.Config
}

// Accepted is what a change does.
type Accepted struct {
	// Partitions is the count that a topic gets. AddedPartitions is negative for a deletion.
	Partitions, AddedPartitions int32
	// HadConfig is the configuration in force, and Config the next one, both under dotted keys.
	HadConfig, Config map[string]string
	Effects           []Effect
	// Flaws do not keep a user's spec from taking effect, but belong in its condition Ready.
	Flaws []*Refusal
}

// Decide returns what a change does, or the first rule that it breaks.
func Decide(facts Facts, change Change) (Accepted, *Refusal) {
	d := &decision{Facts: facts, Change: change}
	if change.Object() == nil {
		return Accepted{}, nil
	}
	for _, list := range [][]rule{setRules, d.rules()} {
		for _, rule := range list {
			if refusal := rule(d); refusal != nil {
				refusal.Kind, refusal.Name = d.Object().ResourceKind(), d.Object().KafkaName()
				return Accepted{}, refusal
			}
		}
	}
	d.Effects = EffectsOf(change)
	return d.Accepted, nil
}

// decision is a change on its way through the rules of its kind. Each may add to Accepted.
type decision struct {
	Facts
	Change
	Accepted

	// user is the parsed spec of a KafkaUser.
	user *auth.User
}

// A rule returns nil to let the change pass.
type rule func(*decision) *Refusal

func (d *decision) rules() []rule {
	switch d.Object().(type) {
	case *meta.KafkaTopic:
		return choose(d, topicRules, topicDeletionRules)
	case *meta.KafkaUser:
		return choose(d, userRules, nil)
	case *meta.Secret:
		return choose(d, secretRules, nil)
	case *meta.KafkaSchema:
		return choose(d, schemaRules, nil)
	}
	return choose(d, configRules, configDeletionRules)
}

func choose(d *decision, write, deletion []rule) []rule {
	if d.After == nil {
		return deletion
	}
	return write
}

// hasItsName refuses a second resource for one name in Kafka.
func hasItsName(d *decision) *Refusal {
	if d.Holder == nil {
		return nil
	}
	holder := d.Holder(d.Change)
	if holder == nil {
		return nil
	}
	taken := map[meta.Kind]Rule{
		meta.KindTopic: TopicNameTaken, meta.KindUser: UserNameTaken,
		meta.KindBrokerConfig: BrokersTaken, meta.KindSchema: SubjectTaken,
	}
	return &Refusal{Rule: cmp.Or(taken[holder.ResourceKind()], ConfigNameTaken), Other: holder.Meta().Name}
}

func isNotReserved(d *decision) *Refusal {
	if d.Reserved == nil {
		return nil
	}
	return because(NameReserved, d.Reserved(d.After))
}

// As returns a resource as its own type, and nil for nil.
func As[T meta.Object](object meta.Object) T {
	typed, _ := object.(T)
	return typed
}
