package config

import (
	"errors"
	"reflect"
	"strings"
	"testing"
)

const assignorPackage = "org.apache.kafka.coordinator.group.assignor."

func TestSpellingsThatKafkaTakes(t *testing.T) {
	t.Parallel()
	for _, c := range []struct{ key, written, plain string }{
		{"listener.security.protocol.map", "PLAINTEXT:PLAINTEXT,B:SSL,", "PLAINTEXT:PLAINTEXT,B:SSL"},
		{"listener.security.protocol.map", "plaintext : plaintext, ,", "PLAINTEXT:PLAINTEXT"},
		{"listeners", "PLAINTEXT://:9093,PLAINTEXT://:9093", "PLAINTEXT://:9093"},
		{"listeners", "PLAINTEXT://::1:9093", "PLAINTEXT://[::1]:9093"},
		{"log.dirs", "/a,/b,/a", "/a,/b"},
		{"group.consumer.assignors", assignorPackage + "RangeAssignor, uniform", "range,uniform"},
		{"group.consumer.assignors", assignorPackage + "UniformAssignor", "uniform"},
		{"log.cleaner.min.cleanable.ratio", "0.25d", "0.25"},
		{"log.cleaner.io.buffer.load.factor", ".5F", "0.5"},
		{"log.cleaner.io.max.bytes.per.second", "1e999", "Infinity"},
		{"log.retention.hours", "-2", "-1"},
		{"log.retention.ms", "-1000", "-1"},
		{"broker.id", "07", "7"},
	} {
		inForce := func(value string) *Broker {
			b := mustLoad(t, "node.id=7\n"+c.key+"="+value)
			b.set = nil
			return b
		}
		if !reflect.DeepEqual(inForce(c.written), inForce(c.plain)) {
			t.Errorf("%s=%s differs from %s", c.key, c.written, c.plain)
		}
	}
	mustLoad(t, "log.flush.interval.ms=1000\nlog.flush.scheduler.interval.ms=-1") // it is not used
	mustLoad(t, "group.share.assignors=simple,simple\nmax.connections.per.ip.overrides=,")
	got, _ := parseIPOverrides("127.0.0.1:5, ::1 : 6,")
	if !reflect.DeepEqual(got, map[string]int32{"127.0.0.1": 5, "::1": 6}) {
		t.Errorf("the overrides are %v", got)
	}
}

func TestSpellingsThatStayErrors(t *testing.T) {
	t.Parallel()
	for _, setting := range []string{
		"listener.security.protocol.map=A:SSL,,PLAINTEXT:PLAINTEXT",
		"group.consumer.assignors=com.example.RangeAssignor",
		"group.consumer.assignors=" + assignorPackage + "SimpleAssignor",
		"log.dirs=/a,",
		"log.retention.ms=7d",
		"log.cleaner.min.cleanable.ratio=0.5dd",
	} {
		key, _, _ := strings.Cut(setting, "=")
		if _, _, err := LoadBroker(nil, nil, []string{setting}); err == nil || !strings.Contains(err.Error(), key) {
			t.Errorf("%s: %v", setting, err)
		}
	}
}

func TestErrorOfATopicDefaultNamesTheBrokerKey(t *testing.T) {
	t.Parallel()
	for _, topicKey := range topicKeys {
		for _, synonym := range topicKey.Synonyms {
			for _, value := range []string{"-3", "-1", "0", "1", "2147483647", "9223372036854775807"} {
				_, _, err := LoadBroker(nil, nil, []string{synonym.Name + "=" + value})
				if bad, ok := errors.AsType[*ValueError](err); ok && bad.Key != synonym.Name {
					t.Errorf("%s=%s: %v", synonym.Name, value, err)
				}
			}
			const never = "9223372036854775807"
			if key := BrokerKey(synonym.Name); key.Type == Long && topicKey.Validate(never) == nil {
				if err := key.Validate(never); err != nil {
					t.Error(err)
				}
			}
		}
	}
}
