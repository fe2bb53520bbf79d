package mirror_test

import (
	"fmt"
	"maps"
	"os"
	"slices"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/codec/batch"
	"kaas/internal/testkit/testutil"
	"kaas/meta/config"
	"kaas/mirror"
	"kaas/mirror/report"
)

func TestSettingsAndPartitionsAreCopied(t *testing.T) {
	testutil.SkipIfShort(t)
	p := newPair(t, "log.retention.ms=-1", "message.max.bytes=5000000", "log.message.timestamp.type=LogAppendTime")
	p.source.create("t", 1, "segment.ms=60000", "flush.messages=1000", "compression.type=zstd")
	p.source.create("unwanted", 1)
	p.source.commit("g", "t", 0) // so that the source has an internal topic
	p.startCopy("mirror.topics=t|__.*", "log.retention.ms=1000", "log.cleanup.policy=compact")
	p.copy.awaitState("t", 0, report.Following, "")
	want := map[string]string{
		"mirror.state": "following", "segment.ms": "60000", "compression.type": "zstd",
		"cleanup.policy": "delete", "retention.ms": "-1", "retention.bytes": "-1", "delete.retention.ms": "86400000",
		"min.compaction.lag.ms": "0", "max.compaction.lag.ms": "9223372036854775807",
		"max.message.bytes": "5000000", "message.timestamp.type": "LogAppendTime",
		"message.timestamp.before.max.ms": "9223372036854775807", "message.timestamp.after.max.ms": "3600000",
	}
	expect := func() {
		t.Helper()
		testutil.Eventually(t, func() error {
			if got := p.copy.overrides("t"); !maps.Equal(got, want) {
				return fmt.Errorf("got %v, want %v", got, want)
			}
			return nil
		})
	}
	expect()

	p.copy.set("t", "mirror.state")
	p.copy.set("t", "flush.ms=5")
	p.source.set("t", "segment.ms")
	p.source.set("t", "retention.bytes=7")
	_, err := p.source.admin.UpdatePartitions(t.Context(), 2, "t")
	must(t, err)
	delete(want, "segment.ms")
	want["retention.bytes"], want["flush.ms"] = "7", "5"
	expect()
	p.copy.awaitState("t", 1, report.Following, "")
	if r := p.copy.awaitSync(); len(r.Partitions) != 2 || len(r.Sync.Problems) > 0 {
		t.Errorf("report: %+v, %+v", r, r.Sync)
	}

	p.copy.promote("t")
	p.copy.awaitSync()
	p.source.set("t", "retention.bytes=8")
	p.copy.awaitSync()
	want["mirror.state"], want["mirror.promotion.planned"] = "promoted", "true"
	expect()

	reads := []kmsg.Key{
		kmsg.ApiVersions, kmsg.Metadata, kmsg.DescribeConfigs, kmsg.Fetch, kmsg.ListOffsets,
		kmsg.ListGroups, kmsg.DescribeGroups, kmsg.FindCoordinator, kmsg.OffsetFetch,
	}
	for key := range p.link.counts() {
		if !slices.Contains(reads, key) {
			t.Errorf("the source got %s", key.Name())
		}
	}
}

func TestSettingsThatKaasLacks(t *testing.T) {
	p := newPair(t)
	p.source.create("harmless", 1)
	p.source.create("harmful", 1)
	p.link.changeResponses(func(response kmsg.Response) {
		if described, ok := response.(*kmsg.DescribeConfigsResponse); ok {
			for i := range described.Resources {
				r := &described.Resources[i]
				key := map[string]string{"harmless": "vendor.colour", "harmful": "vendor.retention.hold"}[r.ResourceName]
				r.Configs = append(r.Configs, kmsg.DescribeConfigsResponseResourceConfig{
					Name: key, Value: new("x"), Source: kmsg.ConfigSourceDynamicTopicConfig,
				})
			}
		}
	})
	p.startCopy()
	p.copy.awaitProblem(`topic harmful: kaas has no topic configuration "vendor.retention.hold"`)
	p.awaitEqual("harmless", 0)
	if r := p.copy.report(); len(r.Partitions) != 1 || !strings.Contains(fmt.Sprint(r.Sync.Warnings), `"vendor.colour" is left out`) {
		t.Errorf("report: %+v, %+v", r, r.Sync)
	}
}

func TestLocalTopicsAreLeftAlone(t *testing.T) {
	p := newPair(t, "auto.create.topics.enable=true")
	p.startCopy("mirror.topics=taken|absent")
	p.copy.awaitProblem("no topic that matches mirror.topics")
	p.copy.create("taken", 1)
	p.copy.produce("taken", 0, "ours")
	p.source.create("taken", 2, "retention.ms=1")
	p.source.commit("g", "taken", 0)
	p.copy.awaitProblem("topic taken is not mirrored")
	p.copy.awaitSync()
	if len(p.copy.overrides("taken")) > 0 || len(p.copy.describe("taken").Partitions) != 1 || p.copy.committed("g", "taken").At != -1 {
		t.Errorf("the local topic was changed: %v", p.copy.overrides("taken"))
	}
	p.copy.set("taken", "mirror.state=following")
	p.copy.awaitState("taken", 0, report.Stopped, "records that were not copied")

	p.source.create("secret", 1)
	p.source.produce("secret", 0, "not for this cluster")
	p.copy.create("secret", 1, "mirror.state=following")
	p.copy.create("absent", 1, "mirror.state=following")
	p.copy.awaitState("secret", 0, report.Stopped, "does not match mirror.topics")
	p.copy.awaitState("absent", 0, report.Stopped, "no such topic")
	if topics, err := p.source.admin.ListTopics(t.Context()); err != nil || topics.Has("absent") {
		t.Errorf("the source has the topics %v: %v", topics.Names(), err)
	}
}

func TestBrokerThatMirrorsItself(t *testing.T) {
	p := newPair(t)
	p.startCopy()
	p.link.leadTo(p.copy.address)
	p.copy.awaitProblem("the source has this cluster's id")
	p.copy.create("only", 1)
	p.copy.awaitProblem("mirroring runs in a loop: the source is this cluster")
	if r := p.copy.report(); !slices.Equal(r.Sync.Incomplete, []string{"only"}) {
		t.Errorf("report: %+v", r.Sync)
	}
}

func TestSourceTopicThatIsGoneOrAnother(t *testing.T) {
	testutil.SkipIfShort(t)
	p := newPair(t)
	p.source.create("t", 1)
	p.source.produce("t", 0, "a")
	p.startCopy()
	p.awaitEqual("t", 0)
	before, err := p.copy.contents("t", 0)
	must(t, err)

	other := startBroker(t)
	other.create("t", 1)
	other.produce("t", 0, "x", "y")
	p.link.leadTo(other.address)
	p.copy.awaitState("t", 0, report.Stopped, "but the source is now")
	p.mend()
	p.copy.awaitState("t", 0, report.Following, "")

	_, err = p.source.admin.DeleteTopic(t.Context(), "t")
	must(t, err)
	p.copy.awaitState("t", 0, report.Stopped, "no such topic")
	p.source.create("t", 3, "retention.ms=5000000")
	p.source.client = p.source.newClient()
	p.source.produce("t", 0, "x", "y")
	p.copy.awaitState("t", 0, report.Stopped, "was created again")
	p.copy.awaitSync()
	after, err := p.copy.contents("t", 0)
	if err != nil || after != before || len(p.copy.describe("t").Partitions) != 1 || p.copy.overrides("t")["retention.ms"] == "5000000" {
		t.Errorf("the stopped copy has changed: %v", err)
	}

	_, err = p.copy.admin.DeleteTopic(t.Context(), "t")
	must(t, err)
	p.awaitEqual("t", 0)
}

func TestLowProducerIDsRefuseMirroring(t *testing.T) {
	testutil.SkipIfShort(t)
	p := newPair(t)
	p.source.create("t", 1)
	old := startBroker(t)
	old.create("own", 1)
	b := batch.Builder{HasProducer: true, ProducerID: 3}
	b.Append(1000, nil, nil)
	records, err := b.Build(nil)
	must(t, err)
	produce := kmsg.NewPtrProduceRequest()
	produce.Topics = []kmsg.ProduceRequestTopic{{
		TopicID: old.describe("own").TopicID, Partitions: []kmsg.ProduceRequestTopicPartition{{Records: records}},
	}}
	must(t, kerr.ErrorForCode(old.request(produce).(*kmsg.ProduceResponse).Topics[0].Partitions[0].ErrorCode))
	must(t, old.Close())

	p.copy = startBrokerIn(t, old.dir, p.mirrorSettings()...)
	if r := p.copy.awaitSync(); !strings.Contains(r.Refusal, "own-0 knows the low producer id 3") || len(r.Partitions) > 0 {
		t.Errorf("report: %+v", r)
	}
	p.copy.create("t", 1, "mirror.state=following")
	p.copy.awaitState("t", 0, report.Waiting, "does not begin to mirror")
	_, err = p.copy.admin.DeleteTopic(t.Context(), "own")
	must(t, err)
	p.copy.awaitState("t", 0, report.Following, "")
}

func TestWrongAddressIsOneMessageAndNeedsNoRestart(t *testing.T) {
	testutil.SkipIfShort(t)
	p := newPair(t)
	p.source.create("t", 3)
	p.startCopy()
	p.awaitEqual("t", 0)
	closed := newLink(t, "")
	p.writeClientFile("bootstrap.servers=" + closed.address())
	p.link.leadTo("")
	p.copy.awaitReport("one message", func(r *report.Report) bool {
		return strings.Contains(r.Problem, "cannot use the source "+closed.address()) &&
			strings.Contains(r.Problem, "check that the broker runs") &&
			!slices.ContainsFunc(r.Partitions, func(p report.Partition) bool { return p.Reason != "" || p.State != report.Waiting })
	})
	p.writeClientFile("security.protocol=TLS")
	p.copy.awaitReport("the mistake", func(r *report.Report) bool { return strings.Contains(r.Problem, "security.protocol must be") })
	p.writeClientFile("bootstrap.servers=" + p.source.address)
	p.source.produce("t", 0, "a")
	p.awaitEqual("t", 0)

	must(t, os.Remove(p.clientFile))
	p.copy.awaitReport("the missing file", func(r *report.Report) bool { return strings.Contains(r.Problem, "would not start") })
	p.source.produce("t", 0, "b")
	p.awaitEqual("t", 0)
}

func TestMissingACLs(t *testing.T) {
	p := newPair(t, "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer",
		"allow.everyone.if.no.acl.found=true", "admin.compatibility=kafka")
	deny := func(b *kadm.ACLBuilder, operation kadm.ACLOperation) {
		for _, acl := range []*kadm.ACLBuilder{new(*b).Allow("User:*").Operations(kadm.OpAll), b.Deny("User:*").Operations(operation)} {
			results, err := p.source.admin.CreateACLs(t.Context(), acl.ResourcePatternType(kadm.ACLPatternLiteral))
			must(t, err)
			if results[0].Err != nil {
				t.Fatalf("%+v", results)
			}
		}
	}
	for _, topic := range []string{"open", "unreadable", "undescribed"} {
		p.source.create(topic, 1)
		p.source.produce(topic, 0, "a")
	}
	deny(kadm.NewACLs().Topics("unreadable"), kadm.OpRead)
	deny(kadm.NewACLs().Topics("undescribed"), kadm.OpDescribeConfigs)
	deny(kadm.NewACLs().Groups("*"), kadm.OpDescribe)
	p.startCopy()
	p.copy.awaitState("unreadable", 0, report.Stopped, "the operation Read on the topic")
	p.copy.awaitProblem("topic undescribed: the source denies access")
	p.copy.awaitProblem("no group is visible")
	p.awaitEqual("open", 0)
}

func TestBadClientFileStopsTheStart(t *testing.T) {
	t.Parallel()
	for content, want := range map[string]string{
		"":                                 "has no bootstrap.servers",
		"bootstrap.servers=host:port":      "has an invalid port",
		"bootstrap.servers=SSL://host:1\n": "does not turn on TLS",
	} {
		cfg := config.DefaultBroker().Clone()
		cfg.MirrorSourceConfig = t.TempDir() + "/source.properties"
		must(t, os.WriteFile(cfg.MirrorSourceConfig, []byte(content), 0o600))
		_, err := mirror.New(mirror.Options{Config: cfg, Cluster: new(mirror.Cluster)})
		if err == nil || !strings.Contains(err.Error(), want) || !strings.HasPrefix(err.Error(), "mirror.source.config: ") {
			t.Errorf("%q: got %v, want %q", content, err, want)
		}
	}
}

func TestAdviceToDeleteAPromotedTopicNamesTheLoss(t *testing.T) {
	p := pairWithRecords(t)
	p.copy.promote("t")
	_, err := p.source.admin.CreatePartitions(t.Context(), 1, "t")
	must(t, err)
	p.copy.awaitProblem("delete it here, which loses the records written since the promotion")
}
