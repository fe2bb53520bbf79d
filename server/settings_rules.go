package server

import (
	"maps"
	"slices"
	"strconv"
	"strings"

	"kaas/meta/config"
	"kaas/meta/settingsfile"
)

// recordedSetting is a broker key whose default may delete more data, or allow more, than another value.
type recordedSetting struct {
	key string
	// value comes from the file, the environment and the flags. It must hold no secret.
	value  string
	weaker func(before, after string) bool
}

func recordedSettings(b *config.Broker) []recordedSetting {
	number := func(n int64) string { return strconv.FormatInt(n, 10) }
	topic := &b.TopicDefaults
	rows := []recordedSetting{
		{"log.retention.ms", number(topic.RetentionMs), lowerLimit},
		{"log.retention.bytes", number(topic.RetentionBytes), lowerLimit},
		{"log.local.retention.ms", number(topic.LocalRetentionMs), lowerLimit},
		{"log.local.retention.bytes", number(topic.LocalRetentionBytes), lowerLimit},
		{"log.cleanup.policy", cleanupPolicy(topic), gainsElement},
		{"log.cleaner.enable", strconv.FormatBool(b.LogCleanerEnable), changesFrom("false")},
		{"log.cleaner.threads", number(int64(b.LogCleanerThreads)), changesFrom("0")},
		{"log.cleaner.delete.retention.ms", number(topic.DeleteRetentionMs), lowerLimit},
		{"log.cleaner.min.compaction.lag.ms", number(topic.MinCompactionLagMs), lowerLimit},
		{"offsets.retention.minutes", number(int64(b.OffsetsRetentionMinutes)), lowerLimit},
		{"topic.trash.retention.ms", number(b.TopicTrashRetentionMs), lowerLimit},
		{"delete.topic.enable", strconv.FormatBool(b.DeleteTopicEnable), changesFrom("false")},
		{"delete.topic.policy", b.DeleteTopicPolicy, becomesEmpty},
		{"authorizer.class.name", b.AuthorizerClassName, becomesEmpty},
		// The configuration refuses a URL with credentials or a query.
		{settingsfile.BucketKey, b.ObjectStorageURL, becomesEmpty},
	}
	rows = append(rows, recordedLogins(b)...)
	// Without a bucket the recorded restore window stays, because the old bucket still has its cuts.
	if b.ObjectStorageURL != "" {
		window := number(b.ObjectStorageRestoreWindowMs)
		rows = append(rows, recordedSetting{settingsfile.RestoreWindowKey, window, lowerLimit})
	}
	return rows
}

func cleanupPolicy(topic *config.Topic) string {
	var policy []string
	if topic.CleanupCompact {
		policy = append(policy, "compact")
	}
	if topic.CleanupDelete {
		policy = append(policy, "delete")
	}
	return strings.Join(policy, ",")
}

// lowerLimit takes a negative number for no limit, or for one that another key decides.
func lowerLimit(before, after string) bool {
	old, _ := strconv.ParseInt(before, 10, 64) // recordedSettings has formatted both
	next, _ := strconv.ParseInt(after, 10, 64)
	return next >= 0 && (old < 0 || next < old)
}

func gainsElement(before, after string) bool {
	return slices.ContainsFunc(strings.Split(after, ","), func(element string) bool {
		return !strings.Contains(before, element)
	})
}

func changesFrom(safe string) func(before, after string) bool {
	return func(before, after string) bool { return before == safe && after != safe }
}

func becomesEmpty(before, after string) bool { return before != "" && after == "" }

// synonymsOf returns none for a key with a listener's prefix.
func synonymsOf(key string) []config.Synonym {
	if row := config.BrokerKey(key); row != nil {
		return row.Synonyms
	}
	return nil
}

// setSynonyms returns the synonyms of a key that are set, the one that wins first.
func setSynonyms(b *config.Broker, key string) (set []config.Value) {
	for _, synonym := range synonymsOf(key) {
		if !b.IsSet(synonym.Name) {
			continue
		}
		for _, entry := range b.Describe() {
			if entry.Key.Name == synonym.Name {
				set = append(set, config.Value{Name: synonym.Name, Value: entry.Value})
			}
		}
	}
	return set
}

// confirmsChange is false for a synonym that has its recorded value. If the setting differs then, the
// key that has overridden the synonym is absent.
func confirmsChange(last settingsfile.Record, b *config.Broker, key string) bool {
	if key == settingsfile.ListenersKey {
		return !b.ListenersAbsent
	}
	_, forAll := b.DynamicValues(config.ForCluster)[key]
	_, forThis := b.DynamicValues(config.ForBroker)[key]
	if b.IsSet(key) || forAll || forThis {
		return true
	}
	set := setSynonyms(b, key)
	return len(set) > 0 && set[0].Value != last[set[0].Name]
}

// weakenedSettings finds what b would weaken only because keys are absent. It returns the lines of a
// properties file that keep the recorded values.
func weakenedSettings(last settingsfile.Record, b *config.Broker) (keep []string) {
	for _, row := range recordedSettings(b) {
		before, recorded := last[row.key]
		if recorded && row.weaker(before, row.value) && !confirmsChange(last, b, row.key) {
			keep = append(keep, propertyLine(row.key, before))
		}
	}
	return keep
}

func propertyLine(key, value string) string {
	return key + "=" + strings.NewReplacer(`\`, `\\`, "\n", `\n`, "\r", `\r`).Replace(value)
}

// nextSettings returns the record of a broker that runs with b. It keeps the keys that only a later
// release knows.
func nextSettings(last settingsfile.Record, b *config.Broker) settingsfile.Record {
	next := settingsfile.Record{}
	maps.Copy(next, last)
	for _, row := range recordedSettings(b) {
		next[row.key] = row.value
		for _, synonym := range synonymsOf(row.key) {
			delete(next, synonym.Name)
		}
		for _, synonym := range setSynonyms(b, row.key) {
			next[synonym.Name] = synonym.Value
		}
	}
	return next
}
