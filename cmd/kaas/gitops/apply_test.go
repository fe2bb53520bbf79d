//go:build linux

package gitops

import (
	"context"
	"errors"
	"fmt"
	"io"
	"maps"
	"math"
	"math/rand/v2"
	"slices"
	"strconv"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"kaas/admin/resourceapi"
	"kaas/cmd/kaas/cli"
	"kaas/cmd/kaas/gitops/loss"
	"kaas/internal/testkit/testutil"
	"kaas/kaastest"
	"kaas/meta"
)

var everything = Options{Set: "test", Prune: true, AllowDataLoss: true}

// rig passes each change to a broker alone, so that a test sees every state in between.
type rig struct {
	Connection
	t      *testing.T
	admin  *kadm.Client
	writes int
	// beforeWrite may fail the write, and may be nil.
	beforeWrite func() error
}

func withRig(t *testing.T, test func(*rig), options ...kaastest.Option) {
	t.Parallel()
	onBroker(t, kaastest.Start(t, options...), test)
}

func onBroker(t *testing.T, broker *kaastest.Broker, test func(*rig), properties ...string) {
	given := cli.Options{
		Bootstrap: broker.Address(), Overrides: properties, Timeout: time.Minute, Out: io.Discard, Err: io.Discard,
	}
	testutil.Must(t, cli.Run(t.Context(), given, func(_ context.Context, s *cli.Session) error {
		test(&rig{Connection: Connection{s, given}, t: t, admin: kadm.NewClient(s.Client())})
		return nil
	}))
}

func (r *rig) WriteResources(ctx context.Context, write resourceapi.Write) (all []resourceapi.Result, _ error) {
	if write.DryRun {
		return r.Connection.WriteResources(ctx, write)
	}
	for one := range slices.Chunk(write.Changes, 1) {
		if r.beforeWrite != nil {
			if err := r.beforeWrite(); err != nil {
				return nil, err
			}
		}
		r.writes++
		results, err := r.Connection.WriteResources(ctx, resourceapi.Write{Set: write.Set, TakeOver: write.TakeOver, Changes: one})
		if err != nil {
			return nil, err
		}
		all = append(all, results...)
	}
	return all, nil
}

func (r *rig) apply(options Options, manifests ...string) (*Plan, error) {
	r.writes = 0
	run := Run{Options: options, Broker: r, Dir: readDir(r.t, manifests...), Patience: time.Minute}
	return run.Apply(r.t.Context(), func(*Plan) error { return nil })
}

// mustApply also checks that a second run writes nothing.
func (r *rig) mustApply(options Options, manifests ...string) *Plan {
	r.t.Helper()
	p, err := r.apply(options, manifests...)
	if err != nil && p != nil {
		r.t.Log(textOf(r.t, p))
	}
	testutil.Must(r.t, err)
	again, err := r.apply(options, manifests...)
	testutil.Must(r.t, err)
	if len(again.Changes) > 0 || r.writes > 0 {
		r.t.Fatalf("a second run has written %d resources:\n%s", r.writes, textOf(r.t, again))
	}
	return p
}

func (r *rig) mustRefuse(options Options, want string, manifests ...string) {
	r.t.Helper()
	p, err := r.apply(options, manifests...)
	if err == nil || r.writes > 0 {
		r.t.Errorf("got %d writes and the error %v", r.writes, err)
	}
	expectText(r.t, p, want)
}

func (r *rig) produce(topic string) {
	r.t.Helper()
	r.Client().PurgeTopicsFromClient(topic)
	testutil.Must(r.t, r.Client().ProduceSync(r.t.Context(), &kgo.Record{Topic: topic}).FirstErr())
}

func (r *rig) expectRecords(topic string, want int64) {
	r.t.Helper()
	testutil.Eventually(r.t, func() error {
		r.Client().PurgeTopicsFromClient(topic)
		ends, err := r.admin.ListEndOffsets(r.t.Context(), topic)
		var count int64
		ends.Each(func(end kadm.ListedOffset) { count += end.Offset })
		if err = errors.Join(err, ends.Error()); err != nil || count != want {
			return fmt.Errorf("%s has %d records, want %d: %v", topic, count, want, err)
		}
		return nil
	})
}

func TestEveryKindIsAppliedAndPruned(t *testing.T) {
	testutil.SkipIfShort(t)
	withRig(t, func(r *rig) {
		all := func(value int) []string {
			return []string{
				topic("a", fmt.Sprintf("partitions: %d", value)), secret("login", fmt.Sprint("hunter", value)),
				manifest("KafkaUser", "u", "authentication: {type: scram-sha-512, password: {name: login}}"),
				manifest("KafkaUser", "generated", fmt.Sprintf("authentication: {type: scram-sha-512}, quotas: {producerByteRate: %d000}", value)),
				manifest("KafkaBrokerConfig", "defaults", fmt.Sprintf("config: {log.retention.ms: %d000000000}", value)),
				manifest("KafkaGroupConfig", "g", fmt.Sprintf("config: {consumer.session.timeout.ms: 5000%d}", value)),
				manifest("KafkaClientMetrics", "m", fmt.Sprintf("config: {interval.ms: %d000}", value)),
				manifest("KafkaQuota", "q", fmt.Sprintf("name: clients/a, config: {producer_byte_rate: %d000}", value)),
				manifest("KafkaSchema", "a", `schema: '["null","Z"]', references: [{name: Z, subject: z}]`),
				manifest("KafkaSchema", "z", fmt.Sprintf(`schema: '{"type":"enum","name":"Z","symbols":["A"],"doc":"%d"}'`, value)),
			}
		}
		expectText(t, r.mustApply(Options{Set: "test"}, all(1)...), "create: 10,")
		expectText(t, r.mustApply(Options{Set: "test"}, all(2)...), "update: 8,", "data: (hidden)")
		r.mustRefuse(everything, "subject z", append(all(3)[:8], manifest("KafkaSchema", "z", `schema: '"int"'`))...)
		r.mustRefuse(everything, "password of the user u", slices.Delete(all(2), 1, 2)...)
		expectText(t, r.mustApply(Options{Set: "test"}, topic("a", "")), "KafkaUser u has no manifest")
		r.mustRefuse(Options{Set: "other", Prune: true}, "--take-over test", topic("a", ""))
		expectText(t, r.mustApply(everything, topic("a", "")), "prune: 9,")
	}, kaastest.WithSchemaRegistry())
}

func TestTopicKeepsItsRecords(t *testing.T) {
	withRig(t, func(r *rig) {
		careful, other := Options{Set: "test", Prune: true}, topic("other", "")
		r.mustApply(careful, topic("a", "partitions: 2"), other)
		r.produce("a")
		expectText(t, r.mustApply(careful, topic("renamed", "topicName: a"), other), "unchanged: 2,")
		r.mustRefuse(everything, "cannot be renamed", topic("a", "topicName: b"), other)
		r.mustRefuse(everything, "! update KafkaTopic a", topic("a", "partitions: 1"), other, topic("new", ""))
		r.mustRefuse(everything, "! create KafkaTopic forbidden", topic("forbidden", ""), topic("new", ""))
		r.mustRefuse(everything, "prune: 0,", topic("other", "{"), topic("new", ""))
		r.mustRefuse(careful, "about 1 record", other, topic("new", ""))
		r.mustApply(everything, other)
		r.mustRefuse(careful, "! topic a:", topic("a", "config: {retention.ms: 604}"), other)
		expectText(t, r.mustApply(careful, topic("a", ""), other), "restore KafkaTopic a")
		r.expectRecords("a", 1)
	}, kaastest.WithConfig("create.topic.policy", `topic != "forbidden"`))
}

func TestConflictRepeatsTheCheckForLosses(t *testing.T) {
	withRig(t, func(r *rig) {
		r.mustApply(Options{}, topic("a", "config: {retention.ms: 1000000}"))
		r.beforeWrite = func() error {
			r.beforeWrite = nil
			_, err := r.admin.AlterTopicConfigs(t.Context(), []kadm.AlterConfig{{Name: "retention.ms", Value: new("-1")}}, "a")
			return err
		}
		_, err := r.apply(Options{}, topic("a", "config: {retention.ms: 2000000}"))
		if err == nil || !strings.Contains(err.Error(), "--allow-data-loss") || r.retention()["a"][0] != math.MaxInt64 {
			t.Errorf("got %v and the retention %v", err, r.retention())
		}
	})
}

// uncheckedSchemas lets a schema be refused late, as when somebody registers another one meanwhile.
type uncheckedSchemas struct{ *rig }

func (uncheckedSchemas) WithRegistry(context.Context, func(context.Context, *cli.SchemaSession) error) error {
	return nil
}

func TestApplyFailsWithTheReasonAlsoWithoutAChange(t *testing.T) {
	testutil.SkipIfShort(t)
	withRig(t, func(r *rig) {
		r.mustApply(Options{}, manifest("KafkaSchema", "s", `schema: '"string"'`))
		for range 2 {
			dir := readDir(t, manifest("KafkaSchema", "s", `schema: '"int"'`))
			run := Run{Broker: uncheckedSchemas{r}, Dir: dir, Patience: time.Minute}
			_, err := run.Apply(t.Context(), func(*Plan) error { return nil })
			if err == nil || !strings.Contains(err.Error(), "incompatible") {
				t.Fatalf("got %v", err)
			}
		}
	}, kaastest.WithSchemaRegistry())
}

func TestManyUsersWithNewSecrets(t *testing.T) {
	withRig(t, func(r *rig) {
		manifests := []string{secret("login", "hunter"), manifest("KafkaUser", "a", "authentication: {type: scram-sha-512, password: {name: login}}")}
		for i := range changesPerWrite {
			manifests = append(manifests, manifest("KafkaUser", fmt.Sprint("u", i), ""))
		}
		run := Run{Broker: r, Dir: readDir(t, manifests...)}
		_, err := run.Diff(t.Context())
		testutil.Must(t, err)
	})
}

// bounds are retention.ms and retention.bytes. In a model, 0 is a key that is not set.
type bounds [2]int64

var staticBounds = bounds{604800000, math.MaxInt64}

func (b bounds) spec(prefix string) string {
	var keys []string
	for i, key := range []string{"retention.ms", "retention.bytes"} {
		if b[i] != 0 {
			keys = append(keys, fmt.Sprintf("%s%s: %d", prefix, key, b[i]))
		}
	}
	return "config: {" + strings.Join(keys, ", ") + "}"
}

func (b bounds) over(defaults bounds) bounds {
	for i := range b {
		if b[i] == 0 {
			b[i] = defaults[i]
		}
	}
	return b
}

// retention returns what the broker says is in force.
func (r *rig) retention() map[string]bounds {
	described, err := r.admin.DescribeTopicConfigs(r.t.Context(), "a", "b", "c")
	testutil.Must(r.t, err)
	topics := map[string]bounds{}
	for _, topic := range described {
		for _, c := range topic.Configs {
			if i := slices.Index([]string{"retention.ms", "retention.bytes"}, c.Key); i >= 0 {
				b := topics[topic.Name]
				b[i], err = strconv.ParseInt(c.MaybeValue(), 10, 64)
				testutil.Must(r.t, err)
				if b[i] < 0 {
					b[i] = math.MaxInt64
				}
				topics[topic.Name] = b
			}
		}
	}
	return topics
}

// randomSet returns manifests, the retention that they give each topic, and their users.
func randomSet(random *rand.Rand, growth int64) (manifests []string, topics map[string]bounds, users []string) {
	pick := func() (b bounds) {
		for i := range b {
			b[i] = random.Int64N(2) * (growth + random.Int64N(4)) * 1e9
		}
		return b
	}
	defaults := staticBounds
	if own := pick(); own != (bounds{}) {
		manifests = append(manifests, manifest("KafkaBrokerConfig", "defaults", own.spec("log.")))
		defaults = own.over(defaults)
	}
	topics = map[string]bounds{}
	for _, name := range []string{"a", "b", "c"} {
		if own := pick(); name == "a" || random.IntN(5) > 0 {
			place := name + strconv.Itoa(random.IntN(2))
			manifests = append(manifests, topic(place, "topicName: "+name+", "+own.spec("")))
			topics[name] = own.over(defaults)
		}
		if random.IntN(2) == 0 {
			acl := fmt.Sprintf("{resource: {type: topic, name: t%d}, operations: [Read]}", random.IntN(2))
			manifests = append(manifests, manifest("KafkaUser", name, "authorization: {acls: ["+acl+"]}"))
			users = append(users, name)
		}
	}
	return manifests, topics, users
}

// The retention in force is checked after every write: without the flag it never shrinks, and with it
// never below that of the set.
func TestRandomSetsWithInterruptions(t *testing.T) {
	testutil.SkipIfShort(t)
	withRig(t, func(r *rig) {
		random, interrupted := testutil.Rand(t), errors.New("interrupted")
		records := map[string]int64{}
		for round := range int64(testutil.Size(40, 1000)) {
			manifests, wanted, users := randomSet(random, 1+round)
			options := Options{Set: "test", Prune: true, AllowDataLoss: random.IntN(3) > 0}
			start := r.retention()
			check := func() {
				now := r.retention()
				for name, floor := range start {
					final, stays := wanted[name]
					if stays && options.AllowDataLoss {
						floor = bounds{min(floor[0], final[0]), min(floor[1], final[1])}
					}
					got, exists := now[name]
					if exists && (got[0] < floor[0] || got[1] < floor[1]) || !exists && (stays || !options.AllowDataLoss) {
						t.Fatalf("topic %s went from %v to %v with %+v and\n%s", name, start[name], got, options, manifests)
					}
				}
			}
			allowed := random.IntN(10)
			r.beforeWrite = func() error {
				check()
				if r.writes == allowed {
					return interrupted
				}
				return nil
			}
			p, err := r.apply(options, manifests...)
			check()
			switch {
			case errors.Is(err, interrupted) && random.IntN(2) == 0:
				continue // the next set meets a state in between
			case err != nil && p != nil && len(p.Losses) > 0 && !options.AllowDataLoss && r.writes == 0:
				continue
			case err != nil && !errors.Is(err, interrupted):
				t.Fatalf("from %v: %v\n%s\n%s", start, err, manifests, textOf(t, p))
			}
			allowed = -1
			// A topic in the trash is judged by the present defaults, which the interrupted run may have raised.
			if p, err := r.apply(options, manifests...); err != nil && p != nil && len(p.Losses) > 0 && !options.AllowDataLoss {
				isServed := func(l loss.Loss) bool { return start[l.Topic] != bounds{} }
				if !slices.ContainsFunc(p.Losses, isServed) {
					continue
				}
			}
			r.mustApply(options, manifests...)
			if got := r.retention(); !maps.Equal(got, wanted) {
				t.Fatalf("the topics are %v, want %v", got, wanted)
			}
			running, err := r.Resources(t.Context(), meta.KindUser)
			testutil.Must(t, err)
			if !slices.EqualFunc(running, users, func(o meta.Object, name string) bool { return o.Meta().Name == name }) {
				t.Fatalf("got %d users, want %v", len(running), users)
			}
			for name := range wanted {
				if records[name] == 0 {
					r.produce(name)
					records[name]++
				}
				r.expectRecords(name, records[name])
			}
		}
	})
}

func TestOverrideOutlastsAnUnlimitedDefault(t *testing.T) {
	withRig(t, func(r *rig) {
		r.mustApply(everything, topic("a", bounds{0, 5e9}.spec("")))
		next := []string{topic("a", ""), manifest("KafkaBrokerConfig", "defaults", bounds{0, 11e9}.spec("log."))}
		r.beforeWrite = func() error {
			if limit := r.retention()["a"][1]; limit > 11e9 {
				t.Errorf("between two writes the topic keeps %d bytes, so the rest would be a loss", limit)
			}
			return nil
		}
		r.mustApply(Options{Set: "test"}, next...)
	})
}

func TestOneLimitGrowsWhileAnotherShrinks(t *testing.T) {
	withRig(t, func(r *rig) {
		r.mustApply(everything, topic("a", bounds{8e9, 0}.spec("")))
		r.mustApply(everything, topic("a", bounds{0, 13e9}.spec("")),
			manifest("KafkaBrokerConfig", "defaults", bounds{13e9, 11e9}.spec("log.")))
	})
}

func TestTopicAndDefaultsSwapTheirLimits(t *testing.T) {
	withRig(t, func(r *rig) {
		set := func(own, defaults bounds) []string {
			return []string{topic("a", own.spec("")), manifest("KafkaBrokerConfig", "defaults", defaults.spec("log."))}
		}
		r.mustApply(everything, set(bounds{0, 9e9}, bounds{9e9, 1e9})...)
		r.beforeWrite = func() error {
			if got := r.retention()["a"]; got != (bounds{9e9, 9e9}) {
				t.Errorf("the retention is %v after %d writes", got, r.writes)
			}
			return nil
		}
		r.mustApply(Options{Set: "test"}, set(bounds{9e9, 0}, bounds{1e9, 9e9})...)
	})
}

func TestLabelOfAManifestProtectsItsTopic(t *testing.T) {
	protected := strings.Replace(topic("a", ""), "name: a", `name: a, labels: {kaas.io/protected: "true"}`, 1)
	withRig(t, func(r *rig) {
		other := topic("other", "")
		r.mustApply(everything, protected, other)
		r.mustRefuse(everything, "! prune KafkaTopic a", other)
		r.mustApply(everything, topic("a", ""), other)
		expectText(t, r.mustApply(everything, other), "prune: 1,")
	}, kaastest.WithConfig("delete.topic.policy", `!("kaas.io/protected" in labels)`))
}

func TestRegisteredSchemaIsNoDifference(t *testing.T) {
	withRig(t, func(r *rig) {
		schema := func(more string) string { return manifest("KafkaSchema", "s", `schema: '"string"'`+more) }
		r.mustApply(everything, schema(", compatibility: FULL"))
		r.mustApply(everything, topic("a", "")) // the subject outlives its resource
		for _, same := range []string{"", ", compatibility: FULL"} {
			expectText(t, r.mustApply(Options{}, schema(same)), "create: 0,", "unchanged: 1,")
		}
		expectText(t, r.mustApply(Options{}, schema(", compatibility: NONE")), "create: 1,")
	}, kaastest.WithSchemaRegistry())
}

func TestPruningAGeneratedPasswordIsALoss(t *testing.T) {
	withRig(t, func(r *rig) {
		careful, generated := Options{Set: "test", Prune: true}, manifest("KafkaUser", "g", "authentication: {type: scram-sha-512}")
		r.mustApply(careful, topic("a", ""), generated, manifest("KafkaUser", "plain", ""))
		r.mustApply(careful, topic("a", ""), generated)
		r.mustRefuse(careful, "a password is deleted", topic("a", ""))
		expectText(t, r.mustApply(everything, topic("a", "")), "prune: 1,")
	})
}

func TestCallerDoesNotPruneItsOwnUser(t *testing.T) {
	withRig(t, func(r *rig) {
		r.mustApply(everything, topic("a", ""), manifest("KafkaUser", "me", "userName: ANONYMOUS"))
		r.mustRefuse(everything, "caller's own user", topic("a", ""))
	})
}
