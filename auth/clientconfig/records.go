package clientconfig

import (
	"cmp"
	"fmt"
	"hash/crc32"
	"maps"
	"slices"
	"strconv"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"kaas/meta/config"
)

// Consumer is what the file says to a command that reads records.
type Consumer struct {
	Group         string
	ReadCommitted bool
	NoCommit      bool
	// FromStart, Back and NeedsOffsets are the values earliest, by_duration and none of auto.offset.reset.
	FromStart    bool
	Back         *time.Duration
	NeedsOffsets bool
	// Options are for any consumer, and GroupOptions for a member of a group.
	Options, GroupOptions []kgo.Opt
	Warnings              []string
}

// Producer is what the file says to a command that writes records.
type Producer struct {
	Compression string // may be empty
	MaxBytes    int32  // 0: not set
	Partitioner kgo.Partitioner
	Options     []kgo.Opt
	Warnings    []string
}

// reader keeps the first bad value. As in Kafka, a key is checked only by the client that has it.
type reader struct {
	Config
	err error
}

func (c Config) reader() *reader {
	return &reader{Config: Config{path: c.path, properties: c.properties}}
}

func (r *reader) fail(key, allowed string) {
	r.err = cmp.Or(r.err, fmt.Errorf("%s: %s must be %s", r.path, key, allowed))
}

// oneOf returns the value in lower case, or "" if it is not set.
func (r *reader) oneOf(key string, allowed ...string) string {
	value := strings.ToLower(r.properties[key])
	if value != "" && !slices.Contains(allowed, value) {
		r.fail(key, "one of "+strings.Join(allowed, ", "))
	}
	return value
}

// warnPlugIns names the classes that would change records. Those for text and bytes do not.
func (r *reader) warnPlugIns(suffix string) {
	for _, key := range []string{"key." + suffix, "value." + suffix, "interceptor.classes"} {
		class := strings.TrimSuffix(strings.ToLower(r.properties[key]), suffix)
		if kind := strings.TrimPrefix(class, "org.apache.kafka.common.serialization."); !listed("string bytearray bytes bytebuffer", kind) && class != "" {
			r.warnf("%s is ignored: kaas cannot run Java classes, and passes the bytes of records unchanged", key)
		}
	}
}

// Consumer reads the keys of Kafka's consumer.
func (c Config) Consumer() (Consumer, error) {
	r, p := c.reader(), c.properties
	out := Consumer{Group: p["group.id"], NoCommit: r.oneOf("enable.auto.commit", "true", "false") == "false",
		ReadCommitted: r.oneOf("isolation.level", "read_committed", "read_uncommitted") == "read_committed"}
	switch reset := strings.ToLower(p["auto.offset.reset"]); reset {
	case "", "latest", "largest", "end":
	case "earliest", "smallest", "beginning":
		out.FromStart = true
	case "none", "error":
		out.NeedsOffsets = true
	default:
		text, byDuration := strings.CutPrefix(reset, "by_duration:")
		back, err := config.ParseISODuration(text)
		if out.Back = &back; !byDuration || err != nil {
			r.fail("auto.offset.reset", "earliest, latest, none, or a time such as by_duration:PT1H30M")
		}
	}
	if rack := p["client.rack"]; rack != "" {
		out.Options = append(out.Options, kgo.Rack(rack))
	}
	if id := p["group.instance.id"]; id != "" {
		out.GroupOptions = append(out.GroupOptions, kgo.InstanceID(id))
	}
	if balancers := r.balancers(); len(balancers) > 0 {
		out.GroupOptions = append(out.GroupOptions, kgo.Balancers(balancers...))
	}
	if r.oneOf("group.protocol", "classic", "consumer") == "consumer" || p["group.remote.assignor"] != "" {
		r.warnf("group.protocol and group.remote.assignor are ignored: kaas joins a group with the classic protocol")
	}
	r.warnPlugIns("deserializer")
	out.Warnings = r.Warnings
	return out, r.err
}

func (r *reader) balancers() (balancers []kgo.GroupBalancer) {
	known := map[string]kgo.GroupBalancer{"range": kgo.RangeBalancer(), "roundrobin": kgo.RoundRobinBalancer(),
		"sticky": kgo.StickyBalancer(), "cooperativesticky": kgo.CooperativeStickyBalancer()}
	short := strings.NewReplacer("org.apache.kafka.clients.consumer.", "", "assignor", "", "-", "", ",", " ")
	for name := range strings.FieldsSeq(short.Replace(strings.ToLower(r.properties["partition.assignment.strategy"]))) {
		if balancer, ok := known[name]; ok {
			balancers = append(balancers, balancer)
		} else {
			r.warnf("partition.assignment.strategy: an assignor that is not Kafka's own is ignored")
		}
	}
	return balancers
}

// Producer reads the keys of Kafka's producer.
func (c Config) Producer() (Producer, error) {
	r, p := c.reader(), c.properties
	out := Producer{Compression: r.oneOf("compression.type", "none", "gzip", "snappy", "lz4", "zstd"), Partitioner: r.partitioner()}
	idempotence := r.oneOf("enable.idempotence", "true", "false")
	acks, weak := map[string]kgo.Acks{"0": kgo.NoAck(), "1": kgo.LeaderAck()}[r.oneOf("acks", "all", "-1", "1", "0")]
	if weak && idempotence == "true" {
		r.fail("acks", "all with enable.idempotence=true")
	} else if weak {
		out.Options = append(out.Options, kgo.RequiredAcks(acks))
	}
	if p["acks"] == "0" {
		r.warnf("with acks=0 the broker confirms nothing, so records can be lost without an error")
	}
	if weak || idempotence == "false" {
		out.Options = append(out.Options, kgo.DisableIdempotentWrite())
	}
	if text := p["max.request.size"]; text != "" {
		size, err := strconv.ParseInt(text, 10, 32)
		if out.MaxBytes = int32(size); err != nil || size < 1 {
			r.fail("max.request.size", "a positive number of bytes")
		}
	}
	if p["transactional.id"] != "" {
		r.warnf("transactional.id is ignored: the records are not sent in a transaction")
	}
	r.warnPlugIns("serializer")
	out.Warnings = r.Warnings
	return out, r.err
}

// partitioner returns nil for Java's default, which is franz-go's too.
func (r *reader) partitioner() kgo.Partitioner {
	const javaPackage = "org.apache.kafka.clients.producer."
	ignoreKeys := r.oneOf("partitioner.ignore.keys", "true", "false") == "true"
	switch name := cmp.Or(r.properties["partitioner.class"], r.properties["partitioner"]); name {
	case "", javaPackage + "internals.DefaultPartitioner", "murmur2_random", "murmur2":
		if ignoreKeys {
			return kgo.StickyPartitioner()
		}
	case javaPackage + "RoundRobinPartitioner":
		return kgo.RoundRobinPartitioner()
	case javaPackage + "UniformStickyPartitioner", "random":
		return kgo.StickyPartitioner()
	case "consistent_random", "consistent":
		return kgo.StickyKeyPartitioner(func(key []byte, n int) int { return int(crc32.ChecksumIEEE(key)) % n })
	default:
		r.warnf("the partitioner is not supported and is ignored: keys are hashed as by Java's producer, and may go to other partitions")
	}
	return nil
}

// RecordKeys returns the keys of producers and consumers that the file sets.
func (c Config) RecordKeys() []string {
	return slices.DeleteFunc(slices.Sorted(maps.Keys(c.properties)), func(key string) bool { return c.properties[key] == "" || !listed(recordKeys, key) })
}
