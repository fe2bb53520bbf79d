//go:build linux

package kaastest_test

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"path/filepath"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/sasl"
	"github.com/twmb/franz-go/pkg/sasl/plain"
	"github.com/twmb/franz-go/pkg/sasl/scram"

	"kaas/internal/testkit/testutil"
	"kaas/kaastest"
)

func testContext(t *testing.T) context.Context {
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	t.Cleanup(cancel)
	return ctx
}

func connect(t *testing.T, b *kaastest.Broker, options ...kgo.Opt) *kgo.Client {
	t.Helper()
	client, err := kgo.NewClient(append(options, kgo.SeedBrokers(b.Address()))...)
	testutil.Must(t, err)
	t.Cleanup(client.Close)
	return client
}

// commitRecord writes a record to the topic orders, in a transaction.
func commitRecord(t *testing.T, b *kaastest.Broker, value string) {
	t.Helper()
	ctx := testContext(t)
	client := connect(t, b, kgo.TransactionalID("shop"))
	defer client.Close()
	testutil.Must(t, client.BeginTransaction())
	testutil.Must(t, client.ProduceSync(ctx, &kgo.Record{Topic: "orders", Value: []byte(value)}).FirstErr())
	testutil.Must(t, client.EndTransaction(ctx, kgo.TryCommit))
}

// expectNext requires that a group reads only this record from orders, and commits its offset.
func expectNext(t *testing.T, b *kaastest.Broker, value string) {
	t.Helper()
	ctx := testContext(t)
	client := connect(t, b, kgo.ConsumerGroup("billing"), kgo.ConsumeTopics("orders"),
		kgo.FetchIsolationLevel(kgo.ReadCommitted()), kgo.FetchMaxWait(100*time.Millisecond))
	defer client.Close()
	fetches := client.PollFetches(ctx)
	testutil.Must(t, fetches.Err())
	if records := fetches.Records(); len(records) != 1 || string(records[0].Value) != value {
		t.Fatalf("the group reads %d records, the first with %q; want only %q", len(records), records[0].Value, value)
	}
	testutil.Must(t, client.CommitUncommittedOffsets(ctx))
}

func TestRestartKeepsWhatClientsHaveDone(t *testing.T) {
	t.Parallel()
	ctx := testContext(t)
	b := kaastest.Start(t, kaastest.WithTopic("orders", 1), kaastest.WithTopic("deleted", 1))
	commitRecord(t, b, "read")
	expectNext(t, b, "read")
	commitRecord(t, b, "unread")
	admin := kadm.NewClient(connect(t, b))
	_, err := admin.DeleteTopic(ctx, "deleted")
	testutil.Must(t, err)
	_, err = admin.CreateTopic(ctx, 2, 1, nil, "created")
	testutil.Must(t, err)

	testutil.Must(t, b.Restart())
	expectNext(t, b, "unread")
	topics, err := kadm.NewClient(connect(t, b)).ListTopics(ctx)
	testutil.Must(t, err)
	if got := fmt.Sprint(topics.Names()); got != "[created orders]" {
		t.Errorf("the topics are %s", got)
	}

	testutil.Must(t, b.Close())
	if err := b.Restart(); err == nil || !strings.Contains(err.Error(), "the broker is closed") {
		t.Errorf("the restart of a closed broker gives %v", err)
	}
}

func TestOptionsReachTheBroker(t *testing.T) {
	t.Parallel()
	ctx := testContext(t)
	b := kaastest.Start(t, kaastest.WithTopic("table", 5, "cleanup.policy=compact,delete"),
		kaastest.WithConfig("log.retention.ms", "1"), kaastest.WithConfig("log.retention.ms", "60000"))
	admin := kadm.NewClient(connect(t, b))
	topics, err := admin.ListTopics(ctx, "table")
	testutil.Must(t, err)
	if got := len(topics["table"].Partitions); got != 5 {
		t.Errorf("the topic has %d partitions", got)
	}
	described, err := admin.DescribeTopicConfigs(ctx, "table")
	testutil.Must(t, err)
	got := map[string]string{}
	for _, config := range described[0].Configs {
		got[config.Key] = config.MaybeValue()
	}
	if got["cleanup.policy"] != "compact,delete" || got["retention.ms"] != "60000" {
		t.Errorf("the topic's configuration is %v", got)
	}
}

func TestUsersLogInAndNobodyElse(t *testing.T) {
	t.Parallel()
	const password = `a, b; "c"`
	b := kaastest.Start(t, kaastest.WithUser("Ann Lee", password),
		kaastest.WithConfig("connection.failed.authentication.delay.ms", "0"))
	testutil.Must(t, b.Restart())
	ping := func(mechanisms ...sasl.Mechanism) error {
		return connect(t, b, kgo.SASL(mechanisms...)).Ping(testContext(t))
	}
	testutil.Must(t, ping(plain.Auth{User: "Ann Lee", Pass: password}.AsMechanism()))
	testutil.Must(t, ping(scram.Auth{User: "Ann Lee", Pass: password}.AsSha256Mechanism()))
	testutil.Must(t, ping(scram.Auth{User: "Ann Lee", Pass: password}.AsSha512Mechanism()))
	if err := ping(plain.Auth{User: "Ann Lee", Pass: "a"}.AsMechanism()); !errors.Is(err, kerr.SaslAuthenticationFailed) {
		t.Errorf("a wrong password gives %v", err)
	}
	if err := ping(); !errors.Is(err, io.EOF) && !errors.Is(err, syscall.ECONNRESET) {
		t.Errorf("a client without a login gets %v, want a closed connection", err)
	}
}

// It is not parallel, because it looks at the files and descriptors of the process.
func TestBadOptionsFailTheStartAndLeaveNothing(t *testing.T) {
	withData := t.TempDir()
	testutil.Must(t, os.WriteFile(filepath.Join(withData, "meta.properties"), nil, 0o600))
	taken, err := net.Listen("tcp", "127.0.0.1:0")
	testutil.Must(t, err)
	defer taken.Close()
	config, topic, user := kaastest.WithConfig, kaastest.WithTopic, kaastest.WithUser
	t.Setenv("AWS_EC2_METADATA_DISABLED", "true")
	before := observeProcess(t)
	for want, options := range map[string][]kaastest.Option{
		"did you mean num.partitions": {config("num.partition", "3")},
		"[WithConfig]":                {config("num.partitions", "many")},
		"separately":                  {config("num.partitions=3", "")},
		"holds data":                  {config("log.dirs", withData)},
		"makes no backup":             {config("object.storage.url", "s3://bucket")},
		"the test's process":          {config("profiling.pprof.enable", "true")},
		"address already in use":      {config("listeners", "PLAINTEXT://"+taken.Addr().String())},
		`WithTopic("a b")`:            {topic("a b", 1)},
		"0 is not a number":           {topic("a", 0)},
		"retention.mss":               {topic("a", 1, "retention.mss=1")},
		"not a key=value":             {topic("a", 1, "retention.ms")},
		"the topic is given twice":    {topic("a", 1), topic("a", 2)},
		"creates this topic itself":   {topic("__consumer_offsets", 1)},
		"a name and a password":       {user("ann", "")},
		"the user is given twice":     {user("ann", "a"), user("ann", "b")},
		"WithUser has no effect":      {user("ann", "a"), config("listeners", "PLAINTEXT://127.0.0.1:0")},
	} {
		b, err := kaastest.New(options...)
		if err == nil {
			testutil.Must(t, b.Close())
		}
		if err == nil || !strings.Contains(err.Error(), want) {
			t.Errorf("got %v, want an error with %q", err, want)
		}
	}
	before.mustBeUnchanged(t)
}
