package kraft

import (
	"errors"
	"fmt"
	"slices"

	"github.com/twmb/franz-go/pkg/kbin"

	"kaas/cmd/kaas/accessplan"
	"kaas/meta"
)

// Record types that begin and end a metadata transaction (KIP-868).
const (
	beginTransaction = 23
	endTransaction   = 24
	abortTransaction = 25
)

type recordType struct {
	name       string
	maxVersion uint32
	// apply reads the fields that it needs; those after them are covered by the batch's CRC.
	// It is nil for a record that says nothing that kaas keeps, which may have any version.
	apply func(*Image, *kbin.Reader) error
}

// typeOf knows the records of Kafka 3.0 to 4.4. The name is empty for any other type.
func typeOf(key uint32) recordType {
	types := [...]recordType{
		0:                {"RegisterBrokerRecord", 4, func(m *Image, r *kbin.Reader) error { m.Brokers[r.Int32()] = true; return nil }},
		1:                {"UnregisterBrokerRecord", 0, func(m *Image, r *kbin.Reader) error { delete(m.Brokers, r.Int32()); return nil }},
		2:                {"TopicRecord", 0, (*Image).addTopic},
		3:                {"PartitionRecord", 2, (*Image).addPartition},
		4:                {"ConfigRecord", 0, (*Image).setConfig},
		5:                {"PartitionChangeRecord", 2, (*Image).changePartition},
		7:                {name: "FenceBrokerRecord"},
		8:                {name: "UnfenceBrokerRecord"},
		9:                {"RemoveTopicRecord", 0, (*Image).removeTopic},
		10:               {"DelegationTokenRecord", 0, (*Image).addToken},
		11:               {"UserScramCredentialRecord", 0, (*Image).setCredential},
		12:               {name: "FeatureLevelRecord"},
		14:               {"ClientQuotaRecord", 0, (*Image).setQuota},
		15:               {"ProducerIdsRecord", 0, (*Image).reserveProducerIDs},
		17:               {name: "BrokerRegistrationChangeRecord"},
		18:               {"AccessControlEntryRecord", 0, (*Image).addACL},
		19:               {"RemoveAccessControlEntryRecord", 0, func(m *Image, r *kbin.Reader) error { delete(m.ACLs, r.Uuid()); return nil }},
		20:               {name: "NoOpRecord"},
		21:               {"ZkMigrationStateRecord", 0, (*Image).setMigrationState},
		22:               {"RemoveUserScramCredentialRecord", 0, (*Image).removeCredential},
		beginTransaction: {name: "BeginTransactionRecord"},
		endTransaction:   {name: "EndTransactionRecord"},
		abortTransaction: {name: "AbortTransactionRecord"},
		26:               {"RemoveDelegationTokenRecord", 0, func(m *Image, r *kbin.Reader) error { delete(m.Tokens, r.CompactString()); return nil }},
		27:               {"RegisterControllerRecord", 0, func(m *Image, r *kbin.Reader) error { m.Controllers[r.Int32()] = true; return nil }},
		28:               {name: "ClearElrRecord"},
		29:               {"UnregisterControllerRecord", 0, func(m *Image, r *kbin.Reader) error { delete(m.Controllers, r.Int32()); return nil }},
	}
	if key >= uint32(len(types)) {
		return recordType{}
	}
	return types[key]
}

// replayer applies records to an image, and holds those of a transaction back until it ends.
type replayer struct {
	image         *Image
	inTransaction bool
	pending       [][]byte
}

func (p *replayer) replay(value []byte) error {
	r := &kbin.Reader{Src: value}
	frame, key, version := r.Uvarint(), r.Uvarint(), r.Uvarint()
	t := typeOf(key)
	switch {
	case !r.Ok() || frame != 1:
		return errors.New("it is not a metadata record of Kafka 3.0 or later")
	case t.name == "":
		return fmt.Errorf("record type %d is unknown; this kaas reads the metadata of Kafka up to 4.4", key)
	case key == beginTransaction || key == endTransaction || key == abortTransaction:
		return p.transact(key, t.name)
	case t.apply == nil:
		return nil
	case version > t.maxVersion:
		return fmt.Errorf("version %d of %s is unknown; this kaas reads the metadata of Kafka up to 4.4", version, t.name)
	case p.inTransaction:
		p.pending = append(p.pending, slices.Clone(value))
		return nil
	}
	err := t.apply(p.image, r)
	if !r.Ok() {
		err = errors.New("it is truncated")
	}
	if err != nil {
		return fmt.Errorf("%s: %w", t.name, err)
	}
	return nil
}

func (p *replayer) transact(key uint32, name string) error {
	if p.inTransaction == (key == beginTransaction) {
		return fmt.Errorf("%s is out of order", name)
	}
	pending := p.pending
	p.inTransaction, p.pending = key == beginTransaction, nil
	if key != endTransaction {
		return nil
	}
	for _, value := range pending {
		if err := p.replay(value); err != nil {
			return err
		}
	}
	return nil
}

func (m *Image) addTopic(r *kbin.Reader) error {
	name, id := r.CompactString(), meta.UUID(r.Uuid())
	if m.Topics[id] != nil || id.IsZero() {
		return fmt.Errorf("topic id %s is reserved or in use", id)
	}
	m.Topics[id] = &Topic{Name: name, Replicas: map[int32][]int32{}}
	return nil
}

func (m *Image) topic(id meta.UUID) (*Topic, error) {
	if topic := m.Topics[id]; topic != nil {
		return topic, nil
	}
	return nil, fmt.Errorf("no topic has the id %s", id)
}

func (m *Image) removeTopic(r *kbin.Reader) error {
	id := r.Uuid()
	topic, err := m.topic(id)
	if err != nil {
		return err
	}
	delete(m.Topics, id)
	delete(m.Configs, ConfigResource{TopicConfig, topic.Name})
	return nil
}

func (m *Image) addPartition(r *kbin.Reader) error {
	partition := r.Int32()
	topic, err := m.topic(r.Uuid())
	if err != nil {
		return err
	}
	topic.Replicas[partition] = int32s(r)
	return nil
}

func (m *Image) changePartition(r *kbin.Reader) error {
	const replicasTag = 2
	partition := r.Int32()
	topic, err := m.topic(r.Uuid())
	if err != nil {
		return err
	}
	if _, ok := topic.Replicas[partition]; !ok {
		return fmt.Errorf("topic %q has no partition %d", topic.Name, partition)
	}
	if field := taggedField(r, replicasTag); field != nil {
		list := &kbin.Reader{Src: field}
		if replicas := int32s(list); replicas != nil {
			topic.Replicas[partition] = replicas
		}
		return list.Complete()
	}
	return nil
}

func (m *Image) setConfig(r *kbin.Reader) error {
	resource := ConfigResource{r.Int8(), r.CompactString()}
	setOrRemove(m.Configs, resource, r.CompactString(), r.CompactNullableString())
	return nil
}

func (m *Image) setCredential(r *kbin.Reader) error {
	key := CredentialKey{r.CompactString(), r.Int8()}
	field := func() []byte { return slices.Clone(r.CompactBytes()) }
	m.Credentials[key] = Credential{Salt: field(), StoredKey: field(), ServerKey: field(), Iterations: r.Int32()}
	return nil
}

func (m *Image) removeCredential(r *kbin.Reader) error {
	delete(m.Credentials, CredentialKey{r.CompactString(), r.Int8()})
	return nil
}

func (m *Image) addACL(r *kbin.Reader) error {
	id := r.Uuid()
	m.ACLs[id] = ACL{
		ResourceType: r.Int8(), ResourceName: r.CompactString(), PatternType: r.Int8(),
		Principal: r.CompactString(), Host: r.CompactString(), Operation: r.Int8(), Permission: r.Int8(),
	}
	return nil
}

func (m *Image) setQuota(r *kbin.Reader) error {
	var entity accessplan.QuotaEntity
	for range r.CompactArrayLen() {
		kind, name := r.CompactString(), r.CompactNullableString()
		taggedField(r, 0)
		part := accessplan.QuotaName{Present: true, Default: name == nil}
		if name != nil {
			part.Name = *name
		}
		switch kind {
		case "user":
			entity.User = part
		case "client-id":
			entity.ClientID = part
		case "ip":
			entity.IP = part
		default:
			return fmt.Errorf("entity type %.100q is unknown", kind)
		}
	}
	key, rate := r.CompactString(), r.Float64()
	value := &rate
	if remove := r.Bool(); remove {
		value = nil
	}
	setOrRemove(m.Quotas, entity, key, value)
	return nil
}

func (m *Image) reserveProducerIDs(r *kbin.Reader) error {
	r.Span(4 + 8) // broker id and epoch
	m.NextProducerID = max(m.NextProducerID, r.Int64())
	return nil
}

func (m *Image) addToken(r *kbin.Reader) error {
	r.CompactString() // owner
	r.CompactString() // requester
	for range r.CompactArrayLen() {
		r.CompactString() // renewer
	}
	r.Span(3 * 8) // timestamps
	m.Tokens[r.CompactString()] = true
	return nil
}

func (m *Image) setMigrationState(r *kbin.Reader) error {
	const none, postMigration = 0, 3
	state := r.Int8()
	m.Migrating = state != none && state != postMigration
	return nil
}

// setOrRemove removes the key if value is nil, and the owner with its last key.
func setOrRemove[K comparable, V any](all map[K]map[string]V, owner K, key string, value *V) {
	if value == nil {
		if delete(all[owner], key); len(all[owner]) == 0 {
			delete(all, owner)
		}
		return
	}
	if all[owner] == nil {
		all[owner] = map[string]V{}
	}
	all[owner][key] = *value
}

func int32s(r *kbin.Reader) (list []int32) {
	for range r.CompactArrayLen() {
		list = append(list, r.Int32())
	}
	return list
}

// taggedField reads a section of tagged fields and returns the one with this tag, or nil.
func taggedField(r *kbin.Reader, wanted uint32) (field []byte) {
	for n := r.Uvarint(); n > 0 && r.Ok(); n-- {
		if tag, value := r.Uvarint(), r.Span(int(r.Uvarint())); tag == wanted {
			field = value
		}
	}
	return field
}
