package config

import (
	"cmp"
	"errors"
	"fmt"
	"slices"
	"strconv"
	"strings"

	"kaas/meta"
)

// The rules of tiered storage across keys. Messages that Kafka has too are Kafka's, because they go to clients.

const (
	tieringKey     = "remote.log.storage.system.enable"
	topicTieredKey = "remote.storage.enable"
	tierPluginKey  = "remote.log.storage.manager.class.name"
	// followsTotal is the local retention that stands for the topic's total retention.
	followsTotal = -2
)

var tieringKeys = []Key{
	{Name: tieringKey, Type: Boolean, Default: "false",
		Doc: "Whether topics may set remote.storage.enable. It needs object.storage.url. See docs/object-storage.md."},
	{Name: "log.local.retention.bytes", Type: Long, Default: "-2", check: atLeast(-2), Dynamic: true, Doc: docFor("local.retention.bytes")},
	{Name: "log.local.retention.ms", Type: Long, Default: "-2", check: atLeast(-2), Dynamic: true, Doc: docFor("local.retention.ms")},
	{Name: "remote.fetch.max.wait.ms", Type: Int, Default: "500", check: words(1), Dynamic: true,
		Doc: "Time that a fetch waits for records from the bucket if its own wait is shorter, in milliseconds. The download goes on, and a later fetch gets the records."},
	{Name: "remote.list.offsets.request.timeout.ms", Type: Long, Default: "30000", check: atLeast(1), Dynamic: true,
		Doc: "Longest time that a lookup by time waits for the bucket if the request has no timeout of its own, in milliseconds."},
}

// CurrentRemoteFetchMaxWaitMs is remote.fetch.max.wait.ms at this moment.
func (b *Broker) CurrentRemoteFetchMaxWaitMs() int32 {
	return current(b, "remote.fetch.max.wait.ms", b.RemoteFetchMaxWaitMs)
}

// CurrentRemoteListOffsetsTimeoutMs is remote.list.offsets.request.timeout.ms at this moment.
func (b *Broker) CurrentRemoteListOffsetsTimeoutMs() int64 {
	return current(b, "remote.list.offsets.request.timeout.ms", b.RemoteListOffsetsRequestTimeoutMs)
}

// checkTiering refuses a tiered Kafka's configuration, and tiering without a bucket.
func (b *Broker) checkTiering(in *input) error {
	switch {
	case !b.RemoteLogStorageSystemEnable:
		return nil
	case in.values[tierPluginKey] != "":
		return fmt.Errorf("configuration %s names a plug-in for %s=true, but Java plug-ins cannot run in kaas, and it cannot read the segments that one has stored. "+
			"Mirror tiered topics from the running Kafka (docs/mirroring.md), remove the key, and set %s to an empty prefix", in.describe(tierPluginKey), tieringKey, bucketKey)
	case b.ObjectStorageURL == "":
		return fmt.Errorf("configuration %s=true needs a bucket; set %s=s3://bucket/prefix or azblob://container/prefix, or remove it", in.describe(tieringKey), bucketKey)
	}
	return b.checkLocalDefaults(&b.TopicDefaults)
}

// checkLocalDefaults compares log.local.retention.* with log.retention.*.
func (b *Broker) checkLocalDefaults(defaults *Topic) error {
	if !b.RemoteLogStorageSystemEnable {
		return nil
	}
	for _, r := range defaults.retentions() {
		if err := r.check("log."); err != nil {
			return err
		}
	}
	return nil
}

// retention is a topic's total and local retention in one unit.
type retention struct {
	unit         string // the last word of the keys
	total, local int64
}

func (t *Topic) retentions() []retention {
	return []retention{{"bytes", t.RetentionBytes, t.LocalRetentionBytes}, {"ms", t.RetentionMs, t.LocalRetentionMs}}
}

// check refuses a local retention above the total. prefix is that of the keys in the message.
func (r retention) check(prefix string) error {
	total, local := prefix+"retention."+r.unit, prefix+"local.retention."+r.unit
	switch {
	case r.total < 0 || r.local == followsTotal:
	case r.local == -1:
		return kafkaValueError(local, r.local, "Value must not be -1 as %s value is set as %d.", total, r.total)
	case r.local > r.total:
		return kafkaValueError(local, r.local, "Value must not be more than %s property value: %d", total, r.total)
	}
	return nil
}

// effectiveLocal is the local retention; a negative one is no limit.
func (r retention) effectiveLocal() int64 {
	if r.local == followsTotal {
		return r.total
	}
	return r.local
}

// LocalRetention returns what stays on the volume if the topic is tiered; -1 is no limit.
func (t *Topic) LocalRetention() (ms, bytes int64) {
	r := t.retentions()
	return max(r[1].effectiveLocal(), -1), max(r[0].effectiveLocal(), -1)
}

func kafkaValueError(key string, value int64, format string, args ...any) error {
	return fmt.Errorf("Invalid value %d for configuration %s: %s", value, key, fmt.Sprintf(format, args...)) //nolint:staticcheck // goes to clients as it is
}

// says reports whether overrides set a boolean key to this value.
func says(overrides map[string]string, key, value string) bool {
	return strings.EqualFold(strings.TrimSpace(overrides[key]), value)
}

// settleTiering reduces what a topic asks for to what is done. A topic stays valid when the
// broker's keys change under it, and a key that goes missing never deletes remote records.
func (t *Topic) settleTiering(b *Broker, overrides map[string]string) {
	t.RemoteStorageEnable = t.RemoteStorageEnable && b.RemoteLogStorageSystemEnable && !t.CleanupCompact
	t.RemoteLogDeleteOnDisable = t.RemoteLogDeleteOnDisable && says(overrides, topicTieredKey, "false")
}

// CheckTopic says whether a topic may get the overrides next. inForce are those that it has, nil
// for a new topic. A nil b is a broker whose configuration is not known: it may have tiering and
// any default retention. The error is the text for INVALID_CONFIG.
func CheckTopic(b *Broker, name string, inForce, next map[string]string) error {
	t, err := ParseTopic(b, next)
	if err == nil {
		err = cmp.Or(checkSchemaTopic(b, name, &t), checkSchemaValidation(b, name, &t))
	}
	switch {
	case err != nil:
		return err
	case !says(next, topicTieredKey, "true"):
		if says(inForce, topicTieredKey, "true") && !t.RemoteLogDeleteOnDisable {
			return errors.New("It is invalid to disable remote storage without deleting remote data. " + //nolint:staticcheck // goes to clients as it is
				"If you want to keep the remote data and turn to read only, please set `remote.storage.enable=true,remote.log.copy.disable=true`. " +
				"If you want to disable remote storage and delete all remote data, please set `remote.storage.enable=false,remote.log.delete.on.disable=true`.")
		}
		return nil
	case b != nil && !b.RemoteLogStorageSystemEnable:
		return errors.New("Tiered Storage functionality is disabled in the broker. Topic cannot be configured with remote log storage.") //nolint:staticcheck // goes to clients as it is
	case t.CleanupCompact:
		return errors.New("Remote log storage only supports topics with cleanup.policy=delete or cleanup.policy being an empty list.") //nolint:staticcheck // goes to clients as it is
	case meta.IsInternalTopicName(name):
		return fmt.Errorf("the internal topic %s cannot have %s=true: its coordinator must start without the bucket", name, topicTieredKey)
	}
	retentions := slices.DeleteFunc(t.retentions(), func(r retention) bool { return b == nil && next["retention."+r.unit] == "" })
	return checkRetentions(retentions, t.RemoteLogCopyDisable, next)
}

// checkRetentions makes the checks of a tiered topic in Kafka's order.
func checkRetentions(retentions []retention, copyDisabled bool, overrides map[string]string) error {
	for _, r := range retentions {
		if err := r.check(""); err != nil {
			return err
		}
	}
	for _, r := range retentions {
		key := "remote.copy.lag." + r.unit
		if lag, err := strconv.ParseInt(strings.TrimSpace(overrides[key]), 10, 64); err == nil && r.effectiveLocal() >= 0 && lag > r.effectiveLocal() {
			return kafkaValueError(key, lag, "Value must not exceed local.retention.%s (effective value: %d)", r.unit, r.effectiveLocal())
		}
	}
	for _, r := range retentions {
		if copyDisabled && r.effectiveLocal() != r.total {
			return fmt.Errorf("When `remote.log.copy.disable` is set to true, the `local.retention.%s` and `retention.%[1]s` must be set to the identical value "+ //nolint:staticcheck // goes to clients as it is
				"because there will be no more logs copied to the remote storage.", r.unit)
		}
	}
	return nil
}
