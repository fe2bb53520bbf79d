package config

import (
	"strings"
	"testing"
)

const withTiering = "object.storage.url=s3://backups remote.log.storage.system.enable=true "

func settings(text string) map[string]string {
	values := map[string]string{}
	for setting := range strings.FieldsSeq(text) {
		key, value, _ := strings.Cut(setting, "=")
		values[key] = value
	}
	return values
}

func tieringBroker(t *testing.T, more string) *Broker {
	t.Helper()
	b, _, err := LoadBroker(nil, nil, strings.Fields(withTiering+more))
	if err != nil {
		t.Fatal(err)
	}
	return b
}

func TestTieringKeysOfTheBroker(t *testing.T) {
	t.Parallel()
	for overrides, want := range map[string]string{
		"remote.log.storage.system.enable=true":                                  "set object.storage.url",
		withTiering + tierPluginKey + "=io.example.Storage":                      "docs/mirroring.md",
		tieringKey + "=true " + tierPluginKey + "=io.example.Storage":            "docs/mirroring.md",
		withTiering + "log.local.retention.ms=-1":                                "Value must not be -1 as log.retention.ms value is set as 604800000.",
		withTiering + "log.retention.bytes=10 log.local.retention.bytes=11":      "must not be more than log.retention.bytes property value: 10",
		"log.local.retention.ms=-1 " + tierPluginKey + "=io.example.Storage":     "",
		withTiering + "log.retention.hours=-1 log.local.retention.ms=9999999999": "",
	} {
		if _, _, err := LoadBroker(nil, nil, strings.Fields(overrides)); (err == nil) != (want == "") || err != nil && !strings.Contains(err.Error(), want) {
			t.Errorf("%s: %v, want %q", overrides, err, want)
		}
	}
	b := tieringBroker(t, "log.local.retention.ms=1000")
	if err := b.CheckDynamic(ForCluster, settings("log.retention.ms=999")); err == nil {
		t.Error("a total retention below the local one is accepted")
	}
	if err := b.SetDynamic(settings("remote.fetch.max.wait.ms=7 remote.list.offsets.request.timeout.ms=8"), nil); err != nil ||
		b.CurrentRemoteFetchMaxWaitMs() != 7 || b.CurrentRemoteListOffsetsTimeoutMs() != 8 {
		t.Errorf("the timeouts do not change: %v", err)
	}
}

func TestCheckTopicTiering(t *testing.T) {
	t.Parallel()
	const on, turnOff = "remote.storage.enable=true ", "It is invalid to disable remote storage"
	b := tieringBroker(t, "")
	for _, c := range []struct {
		broker                    *Broker
		name, inForce, next, want string
	}{
		{b, "t", "", on + "local.retention.ms=1000 local.retention.bytes=1", ""},
		{b, "t", "", on + "cleanup.policy=", ""},
		{b, "t", "", "local.retention.ms=-1", ""},
		{DefaultBroker(), "t", "", on, "Tiered Storage functionality is disabled"},
		{b, "t", "", on + "cleanup.policy=compact,delete", "only supports topics with cleanup.policy=delete"},
		{tieringBroker(t, "log.cleanup.policy=compact"), "t", "", on, "only supports topics with cleanup.policy=delete"},
		{b, "__consumer_offsets", "", on, "internal topic"},
		{b, "t", "", on + "local.retention.ms=-1", "Invalid value -1 for configuration local.retention.ms: Value must not be -1 as retention.ms value is set as 604800000."},
		{b, "t", "", on + "retention.bytes=5 local.retention.bytes=6", "Invalid value 6 for configuration local.retention.bytes: Value must not be more than retention.bytes property value: 5"},
		{b, "t", "", on + "local.retention.ms=5 remote.copy.lag.ms=6", "Value must not exceed local.retention.ms (effective value: 5)"},
		{b, "t", on, on + "remote.log.copy.disable=true", ""},
		{b, "t", on, on + "remote.log.copy.disable=true local.retention.ms=5", "`local.retention.ms` and `retention.ms` must be set to the identical value"},
		{b, "t", on, "remote.storage.enable=false", turnOff},
		{b, "t", on, "", turnOff},
		{b, "t", on, "remote.log.delete.on.disable=true", turnOff},
		{b, "t", on, "remote.storage.enable=false remote.log.delete.on.disable=true", ""},
		{DefaultBroker(), "t", on, "remote.storage.enable=false remote.log.delete.on.disable=true", ""},
		{nil, "t", "", on + "local.retention.ms=9999999999", ""},
		{nil, "t", "", on + "local.retention.ms=2 retention.ms=1", "must not be more than"},
	} {
		if err := CheckTopic(c.broker, c.name, settings(c.inForce), settings(c.next)); (err == nil) != (c.want == "") || err != nil && !strings.Contains(err.Error(), c.want) {
			t.Errorf("%s from %q to %q: %v, want %q", c.name, c.inForce, c.next, err, c.want)
		}
	}
}

func TestTieringInEffect(t *testing.T) {
	t.Parallel()
	b := tieringBroker(t, "")
	for _, c := range []struct {
		broker          *Broker
		overrides       string
		tiered, deletes bool
		localMs         int64
	}{
		{b, "remote.storage.enable=true retention.ms=9", true, false, 9},
		{tieringBroker(t, "log.local.retention.ms=5"), "remote.storage.enable=TRUE remote.log.delete.on.disable=true", true, false, 5},
		{DefaultBroker(), "remote.storage.enable=true remote.log.delete.on.disable=true retention.ms=-1", false, false, -1},
		{b, "remote.storage.enable=true remote.log.delete.on.disable=true cleanup.policy=compact local.retention.ms=3", false, false, 3},
		{b, "remote.log.delete.on.disable=true retention.ms=9", false, false, 9},
		{b, "remote.storage.enable=false remote.log.delete.on.disable=true retention.ms=9", false, true, 9},
	} {
		topic, err := ParseTopic(c.broker, settings(c.overrides))
		if ms, bytes := topic.LocalRetention(); err != nil || topic.RemoteStorageEnable != c.tiered || topic.RemoteLogDeleteOnDisable != c.deletes || ms != c.localMs || bytes != -1 {
			t.Errorf("%s: %+v, %v", c.overrides, topic, err)
		}
	}
}
