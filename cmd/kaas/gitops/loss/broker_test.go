//go:build linux

package loss

import (
	"context"
	"fmt"
	"io"
	"slices"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"kaas/cmd/kaas/cli"
	"kaas/internal/testkit/testutil"
	"kaas/kaastest"
	"kaas/meta"
)

func must(t *testing.T, err error) {
	t.Helper()
	if err != nil {
		t.Fatal(err)
	}
}

// startBroker has the super user admin, and the user team, who may describe the topics a and b.
func startBroker(t *testing.T, options ...kaastest.Option) *kaastest.Broker {
	broker := kaastest.Start(t, append(options,
		kaastest.WithUser("admin", "secret"), kaastest.WithUser("team", "secret"),
		kaastest.WithConfig("authorizer.class.name", "org.apache.kafka.metadata.authorizer.StandardAuthorizer"),
		kaastest.WithConfig("super.users", "User:admin"))...)
	as(t, broker, "admin", func(ctx context.Context, s *cli.Session) {
		created, err := kadm.NewClient(s.Client()).CreateACLs(ctx, kadm.NewACLs().Allow("User:team").Topics("a", "b").
			Operations(kadm.OpDescribe, kadm.OpDescribeConfigs).ResourcePatternType(kadm.ACLPatternLiteral))
		must(t, err)
		must(t, created[0].Err)
	})
	return broker
}

func as(t *testing.T, broker *kaastest.Broker, user string, do func(context.Context, *cli.Session)) {
	t.Helper()
	options := cli.Options{
		Bootstrap: broker.Address(), Timeout: time.Minute, Out: io.Discard, Err: io.Discard,
		Overrides: []string{
			"security.protocol=SASL_PLAINTEXT", "sasl.mechanism=PLAIN",
			`sasl.jaas.config=org.apache.kafka.common.security.plain.PlainLoginModule required ` +
				`username="` + user + `" password="secret";`,
		},
	}
	must(t, cli.Run(t.Context(), options, func(ctx context.Context, s *cli.Session) error {
		do(ctx, s)
		return nil
	}))
}

func TestDefaults(t *testing.T) {
	t.Parallel()
	const year = "retention.ms=31536000000"
	broker := startBroker(t, kaastest.WithConfig("log.retention.hours", "2"),
		kaastest.WithTopic("a", 1, year), kaastest.WithTopic("hidden", 1))
	expect := func(user string, before, after []meta.Object, want ...string) {
		t.Helper()
		as(t, broker, user, func(ctx context.Context, s *cli.Session) {
			defaults, err := Defaults(ctx, s)
			must(t, err)
			if got := lines(Find(before, after, defaults)); !slices.Equal(got, want) {
				t.Errorf("%s, with %v:\n got %q\nwant %q", user, defaults, got, want)
			}
		})
	}
	before, after := []meta.Object{manifest("a", year)}, []meta.Object{manifest("a")}
	const toStatic = "a a: retention.ms falls from 365 days to 2 hours"
	expect("admin", before, after, toStatic)
	expect("team", before, after, "a a: retention.ms may fall, from 365 days to an unknown default")

	lower := brokerConfig(nil, "log.retention.ms=60000")
	expect("admin", before, append(before, lower),
		"all-brokers : for topics that are not listed here, retention.ms falls from 2 hours to 1 minute")
	all := append(before, manifest("hidden"))
	expect("admin", all, append(all, lower), "all-brokers hidden: retention.ms falls from 2 hours to 1 minute")

	as(t, broker, "admin", func(ctx context.Context, s *cli.Session) {
		_, err := kadm.NewClient(s.Client()).CreateTopic(ctx, 1, 1, nil, "b")
		must(t, err)
	})
	expect("team", before, after, toStatic)

	// The admin sees the KafkaBrokerConfig in the states, and the team only its effect.
	as(t, broker, "admin", func(ctx context.Context, s *cli.Session) {
		altered, err := kadm.NewClient(s.Client()).AlterBrokerConfigs(ctx,
			[]kadm.AlterConfig{{Name: "log.retention.ms", Value: new("60000")}})
		must(t, err)
		must(t, altered[0].Err)
	})
	expect("admin", before, after, toStatic)
	expect("team", before, after, "a a: retention.ms falls from 365 days to 1 minute")
}

func TestEstimateMatchesRetention(t *testing.T) {
	t.Parallel()
	// Each record fills a segment, so that retention deletes all that it may.
	const keep, segment, records = "retention.ms=-1", "internal.segment.bytes=1500", 10
	limits := map[string]string{"a": "retention.ms=12600000", "b": "retention.bytes=3150"}
	broker := startBroker(t,
		kaastest.WithConfig("log.retention.check.interval.ms", "20"), kaastest.WithConfig("log.initial.task.delay.ms", "1"),
		kaastest.WithTopic("a", 2, keep, segment), kaastest.WithTopic("b", 2, keep, segment),
		kaastest.WithTopic("hidden", 2, keep, segment))
	before := []meta.Object{manifest("a", keep), manifest("b", keep), manifest("hidden", keep), manifest("missing")}
	after := []meta.Object{manifest("a", limits["a"]), manifest("b", keep, limits["b"])}
	estimate := func(user string) (losses []Loss) {
		as(t, broker, user, func(ctx context.Context, s *cli.Session) {
			losses = Find(before, after, nil)
			must(t, Estimate(ctx, s, losses))
		})
		return losses
	}
	as(t, broker, "admin", func(ctx context.Context, s *cli.Session) {
		produceHourly(t, s, records, "a", "b", "hidden")
		admin := kadm.NewClient(s.Client())
		totals := func(topic string) (start, size int64) {
			starts, err := admin.ListStartOffsets(ctx, topic)
			must(t, err)
			starts.Each(func(o kadm.ListedOffset) { start += o.Offset })
			dirs, err := admin.DescribeAllLogDirs(ctx, kadm.TopicsSet{topic: {0: {}, 1: {}}})
			must(t, err)
			dirs.Each(func(d kadm.DescribedLogDir) { size += d.Size() })
			return start, size
		}
		_, whole := totals("hidden")

		seen := estimate("team")
		if seen[0].Records == nil || *seen[0].Records != 12 || seen[0].Bytes != nil ||
			seen[1].Records != nil || seen[2].Records != nil {
			t.Errorf("the team sees %+v", seen)
		}
		losses := estimate("admin")
		if l := losses[2]; *l.Records != 2*records || *l.Bytes != whole || losses[3].Records != nil {
			t.Errorf("deleted topics: %+v", losses[2:])
		}
		for _, l := range losses[:2] {
			var change []kadm.AlterConfig
			_, settings := values([]string{limits[l.Topic]})
			for key, value := range settings {
				change = append(change, kadm.AlterConfig{Name: key, Value: &value})
			}
			_, err := admin.AlterTopicConfigs(ctx, change, l.Topic)
			must(t, err)
			segmentBytes := whole / (2 * records)
			testutil.Eventually(t, func() error {
				deleted, size := totals(l.Topic)
				if staying := *l.Bytes - (whole - size); deleted != *l.Records || staying < 0 || staying >= 2*segmentBytes {
					return fmt.Errorf("%s: estimated %d records and %d bytes, deleted %d and %d",
						l.Topic, *l.Records, *l.Bytes, deleted, whole-size)
				}
				return nil
			})
		}
	})
}

// produceHourly writes to partitions 0 and 1 one record for each of the last hours, ending now.
func produceHourly(t *testing.T, s *cli.Session, hours int, topics ...string) {
	client, err := kgo.NewClient(append(s.Client().Opts(), kgo.RecordPartitioner(kgo.ManualPartitioner()),
		kgo.ProducerBatchCompression(kgo.NoCompression()))...)
	must(t, err)
	defer client.Close()
	for age := hours - 1; age >= 0; age-- {
		at := time.Now().Add(-time.Duration(age) * time.Hour)
		var records []*kgo.Record
		for _, topic := range topics {
			for id := range int32(2) {
				records = append(records, &kgo.Record{Topic: topic, Partition: id, Timestamp: at, Value: make([]byte, 1000)})
			}
		}
		must(t, client.ProduceSync(t.Context(), records...).FirstErr())
	}
}
