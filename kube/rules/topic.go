package rules

import (
	"cmp"
	"strings"

	"kaas/internal/limits"
	"kaas/meta"
	"kaas/meta/config"
)

// MetadataTopicName is Kafka's KRaft log, which no request may name.
const MetadataTopicName = "__cluster_metadata"

var topicRules = []rule{
	hasItsName, isResolved, keepsItsName, newNameIsValid, newNameIsFree, topicConfigIsValid,
	storageIsValid, hasPartitions, mayGrow, keepsPartitions, fitsIntoBroker,
}

var topicDeletionRules = []rule{deletionIsEnabled, isNotInternal, recordsMayGo}

func (d *decision) topic() *meta.KafkaTopic { return As[*meta.KafkaTopic](d.Object()) }

// isNew reports whether the change gives a resource its topic. The resource may exist, refused.
func (c Change) isNew() bool {
	return c.Before == nil || As[*meta.KafkaTopic](c.Before).Status.TopicID.IsZero()
}

// CreatesTopic reports whether a topic comes into being, or back from the trash.
func (c Change) CreatesTopic() bool {
	return As[*meta.KafkaTopic](c.After) != nil && !c.Unchanged() && c.isNew()
}

// records returns the status of the records that the topic has or gets back.
func (d *decision) records() *meta.KafkaTopicStatus {
	switch {
	case d.Trashed != nil:
		return &d.Trashed.Status
	case d.isNew():
		return &meta.KafkaTopicStatus{}
	}
	return &As[*meta.KafkaTopic](d.Before).Status
}

func keepsItsName(d *decision) *Refusal {
	if d.isNew() || d.After.KafkaName() == meta.ClaimedName(d.Before) {
		return nil
	}
	return &Refusal{Rule: TopicRenamed, Other: meta.ClaimedName(d.Before)}
}

func newNameIsValid(d *decision) *Refusal {
	if !d.CreatesTopic() {
		return nil
	}
	if d.After.KafkaName() == MetadataTopicName && d.Source != File {
		return &Refusal{Rule: MetadataTopic}
	}
	return because(InvalidTopicName, meta.ValidateTopicName(d.After.KafkaName()))
}

func newNameIsFree(d *decision) *Refusal {
	if !d.CreatesTopic() {
		return nil
	}
	name := d.After.KafkaName()
	if d.Trashed != nil && !d.mayTake(SetOf(d.Trashed)) {
		return &Refusal{Rule: TopicInTrash, Other: SetOf(d.Trashed)}
	}
	if d.Trashed == nil {
		if d.Topics != nil && d.Topics.Has(name) {
			return &Refusal{Rule: TopicExists}
		}
		if refusal := isNotReserved(d); refusal != nil {
			return refusal
		}
	}
	if d.Topics == nil {
		return nil
	}
	if other := d.Topics.Colliding(name); other != "" {
		return &Refusal{Rule: NameCollides, Other: other}
	}
	return nil
}

func topicConfigIsValid(d *decision) *Refusal {
	overrides, err := d.topic().ConfigOverrides()
	if err != nil {
		return because(InvalidConfig, err)
	}
	broker := d.config()
	if strings.EqualFold(overrides["remote.storage.enable"], "true") || config.AsksForSchemaValidation(overrides) {
		broker = d.Facts.Config // the defaults have neither
	}
	d.HadConfig, d.Accepted.Config = d.records().Config, overrides
	err = config.CheckTopic(broker, d.After.KafkaName(), d.HadConfig, overrides)
	if err == nil && d.CheckValues != nil {
		err = d.CheckValues(d.After, overrides)
	}
	return because(InvalidConfig, err)
}

func storageIsValid(d *decision) *Refusal {
	return because(InvalidStorage, d.topic().Spec.Storage.Validate())
}

// hasPartitions leaves a topic the partitions that it has, if the spec names no count.
func hasPartitions(d *decision) *Refusal {
	d.Partitions = cmp.Or(d.records().PartitionCount, d.config().NumPartitions)
	if count := d.topic().Spec.Partitions; count != nil {
		d.Partitions = *count
	}
	switch {
	case d.CreatesTopic():
		d.AddedPartitions = d.Partitions
	case !d.Unchanged():
		d.AddedPartitions = d.Partitions - d.records().PartitionCount
	}
	if d.Partitions < 1 && (d.isNew() || d.Source != Request) { // Kafka says that it is no increase
		return &Refusal{Rule: NoPartitions, Want: int64(d.Partitions)}
	}
	return nil
}

func mayGrow(d *decision) *Refusal {
	have := d.records().PartitionCount
	if have == 0 || d.Partitions <= have {
		return nil
	}
	refusal := d.FixedPartitions(d.After.KafkaName())
	if refusal != nil {
		refusal.Have, refusal.Want = int64(have), int64(d.Partitions)
	}
	return refusal
}

// FixedPartitions returns why a topic of this name can never get more partitions, or nil.
func (f *Facts) FixedPartitions(name string) *Refusal {
	switch broker := f.config(); {
	case meta.IsInternalTopicName(name) && !broker.ControllerUnstableAllowInternalCoordinatorPartitionIncrease:
		return &Refusal{Rule: InternalTopicGrows, Name: name}
	case broker.IsSchemasTopic(name): // the registry refuses a topic with several
		return &Refusal{Rule: SchemasTopicGrows, Name: name, Cause: meta.ErrSchemasTopic}
	}
	return nil
}

func keepsPartitions(d *decision) *Refusal {
	if have := d.records().PartitionCount; d.Partitions < have {
		return &Refusal{Rule: PartitionsShrink, Have: int64(have), Want: int64(d.Partitions)}
	}
	return nil
}

func fitsIntoBroker(d *decision) *Refusal {
	if d.Topics == nil || d.AddedPartitions == 0 {
		return nil
	}
	sum := d.Topics.Partitions() + int64(d.AddedPartitions)
	if limit := cmp.Or(d.MaxPartitions, limits.MaxPartitionsPerBroker); sum > limit {
		return &Refusal{Rule: TooManyPartitions, Have: sum, Want: int64(d.Partitions), Limit: limit}
	}
	return nil
}

func deletionIsEnabled(d *decision) *Refusal {
	if _, hasRecords := d.topic().InForce(); d.config().DeleteTopicEnable || d.Source == File && !hasRecords {
		return nil
	}
	return &Refusal{Rule: DeletionDisabled}
}

// isNotInternal lets a request delete an internal topic of one broker, which then starts it again.
func isNotInternal(d *decision) *Refusal {
	if meta.IsInternalTopicName(d.topic().ClaimedName()) && (d.Source == Apply || d.Source == Request && d.Kubernetes) {
		return &Refusal{Rule: InternalTopicDeleted}
	}
	return nil
}

func recordsMayGo(d *decision) *Refusal {
	inForce, hasRecords := d.topic().InForce()
	switch {
	case !hasRecords:
		return nil
	case d.config().IsSchemasTopic(inForce.Name):
		return because(SchemasTopicDeleted, meta.ErrSchemasTopic)
	case d.topic().Unmanaged() && d.Source != Request:
		return &Refusal{Rule: Unmanaged}
	}
	d.AddedPartitions, d.HadConfig = -inForce.PartitionCount, inForce.Config
	return nil
}
