//go:build overload

package overload

import (
	"context"
	"crypto/tls"
	"crypto/x509"
	"encoding/pem"
	"errors"
	"fmt"
	"net/http"
	"net/http/httptest"
	"os"
	"path/filepath"
	"strings"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/e2e/process"
	"kaas/internal/testkit/testutil"
)

// borrower is a broker with the topic "wide", for loads that each need more than a share's minimum.
type borrower struct {
	*run
	overTLS []kgo.Opt
}

func newBorrower(t *testing.T, limitMiB int64) *borrower {
	keystore, trust := loopbackCertificate(t)
	address, err := process.FreeAddress()
	process.Must(t, err)
	// With all places for handshakes taken, the broker closes a slow one. On a busy machine some of
	// these clients are slow, and franz-go by default takes that close for a wrong setting.
	overTLS := []kgo.Opt{kgo.SeedBrokers(address), kgo.DialTLSConfig(trust), kgo.AlwaysRetryEOF()}
	b := &borrower{run: &run{}, overTLS: overTLS}
	b.container = startContainer(t, limitMiB<<20, 16_000,
		"listeners=PLAINTEXT://{address},SSL://"+address,
		"ssl.keystore.type=PEM", "ssl.keystore.location="+keystore,
		"message.max.bytes=104857600")
	_, err = b.admin().CreateTopic(t.Context(), 104, 1, nil, "wide")
	process.Must(t, err)
	return b
}

func loopbackCertificate(t *testing.T) (keystore string, trust *tls.Config) {
	server := httptest.NewTLSServer(nil)
	defer server.Close()
	key, err := x509.MarshalPKCS8PrivateKey(server.TLS.Certificates[0].PrivateKey)
	process.Must(t, err)
	text := pem.EncodeToMemory(&pem.Block{Type: "PRIVATE KEY", Bytes: key})
	certificate := pem.EncodeToMemory(&pem.Block{Type: "CERTIFICATE", Bytes: server.Certificate().Raw})
	keystore = filepath.Join(t.TempDir(), "broker.pem")
	process.Must(t, os.WriteFile(keystore, append(text, certificate...), 0o600))
	trust = server.Client().Transport.(*http.Transport).TLSClientConfig
	trust.ServerName = "127.0.0.1" // the certificate lacks the other loopback addresses
	return keystore, trust
}

func (b *borrower) producer(options ...kgo.Opt) *kgo.Client {
	c, err := kgo.NewClient(append([]kgo.Opt{
		kgo.SeedBrokers(b.Address), kgo.DefaultProduceTopic("wide"), kgo.ManualFlushing(),
		kgo.RecordPartitioner(kgo.ManualPartitioner()), kgo.ProducerBatchCompression(kgo.NoCompression()),
		kgo.ProduceRequestTimeout(time.Minute),
	}, options...)...)
	process.Must(b.t, err)
	b.t.Cleanup(c.Close)
	return c
}

// backlog sends a record to each of the first partitions. They go in one request if the producer
// has sent something before, and so knows the topic.
func backlog(c *kgo.Client, partitions int32, valueBytes int) error {
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	value, results := make([]byte, valueBytes), make(chan error, partitions)
	for p := range partitions {
		c.Produce(ctx, &kgo.Record{Partition: p, Value: value}, func(_ *kgo.Record, err error) {
			results <- err
		})
	}
	err := c.Flush(ctx)
	for ; partitions > 0 && err == nil; partitions-- {
		err = <-results
	}
	return err
}

// fillState makes transactional ids until they are refused.
func (b *borrower) fillState() {
	admin := b.admin()
	b.findCoordinator(admin.FindTxnCoordinators)
	b.awaitCoordinators(admin)
	var all sync.WaitGroup
	for worker := range 32 {
		c := b.client()
		all.Go(func() {
			var err error
			for n := 0; err == nil; n++ {
				_, err = c.initProducer(new(fmt.Sprintf("%d-%016000d", worker, n)))
			}
			b.failed("ids", unlessRefusal(err, kerr.PolicyViolation))
		})
	}
	all.Wait()
	if used := b.share("transactions", "used_bytes"); used < b.metric("kaas_memory_limit_bytes")/6 {
		b.t.Errorf("ids are refused at %d bytes", used)
	}
	if !strings.Contains(b.LatestLog(), "memory for transactions is filling up") {
		b.t.Error("the broker gave no warning")
	}
}

func TestLargeRequestsBesideFullState(t *testing.T) {
	type load struct {
		limitMiB  int64
		requestMB int32
	}
	for _, l := range testutil.Size([]load{{128, 33}}, []load{{256, 68}, {512, 104}}) {
		t.Run(fmt.Sprint(l.limitMiB, "MiB"), func(t *testing.T) {
			b := newBorrower(t, l.limitMiB)
			b.fillState()
			var all sync.WaitGroup
			for _, c := range []*kgo.Client{b.producer(), b.producer(b.overTLS...)} {
				process.Must(t, backlog(c, 1, 1))
				all.Go(func() {
					for range testutil.Size(2, 5) {
						b.failed("backlog", backlog(c, l.requestMB, 999_000))
					}
				})
			}
			all.Wait()
			b.mustRun()
			t.Logf("%d MiB are charged", b.cgroup.ChargedBytes()>>20)
		})
	}
}

func TestProducerReportsARequestThatCannotFit(t *testing.T) {
	b := newBorrower(t, 128)
	for _, c := range []*kgo.Client{b.producer(), b.producer(b.overTLS...)} {
		process.Must(t, backlog(c, 1, 1))
		if err := backlog(c, 100, 999_000); !errors.Is(err, kerr.RecordListTooLarge) {
			t.Fatalf("got %v, want RECORD_LIST_TOO_LARGE", err)
		}
		process.Must(t, backlog(c, 1, 1))
	}
	if offset, err := b.client().produce("wide", 1, batchOf(-1, -1, kmsg.Record{})); offset != 4 {
		t.Errorf("the log ends at %d, want 4: %v", offset, err)
	}
	compact := map[string]*string{"cleanup.policy": new("compact")}
	_, err := b.admin().CreateTopic(t.Context(), 1, 1, compact, "compacted")
	process.Must(t, err)
	batch := batchOf(-1, -1, kmsg.Record{Key: []byte("k"), Value: make([]byte, 17<<20)})
	if _, err := b.client().produce("compacted", 1, batch); !errors.Is(err, kerr.RecordListTooLarge) {
		t.Errorf("a batch that the cleaner could not hold: %v", err)
	}
	process.Eventually(t, "an empty share", func() bool { return b.share("requests", "used_bytes") == 0 })
}

func TestRecoveryOfHugeBatches(t *testing.T) {
	testutil.Nightly(t, "it writes 512 MiB")
	const topics = 8
	b := newBorrower(t, 256)
	batch := batchOf(-1, -1, kmsg.Record{Value: make([]byte, 64<<20)})
	for i := range topics {
		_, err := b.admin().CreateTopic(t.Context(), 1, 1, nil, fmt.Sprint("huge-", i))
		process.Must(t, err)
		_, err = b.client().produce(fmt.Sprint("huge-", i), 1, batch)
		process.Must(t, err)
	}
	b.Kill()
	b.Start()
	for i := range topics {
		got, err := b.client().firstBatch(fmt.Sprint("huge-", i), 0)
		if len(got.Records) < 64<<20 {
			t.Errorf("topic %d returns %d bytes: %v", i, len(got.Records), err)
		}
	}
}

func TestManyProducersOverTLS(t *testing.T) {
	b := newBorrower(t, testutil.Size[int64](128, 256))
	var all sync.WaitGroup
	for range testutil.Size(350, 700) {
		c := b.producer(b.overTLS...)
		all.Go(func() { b.failed("producer", backlog(c, 1, 20_000)) })
	}
	all.Wait()
	process.Must(t, backlog(b.producer(b.overTLS...), 1, 1))
	t.Logf("connections have %d of %d KiB, and %d MiB are charged",
		b.share("connections", "used_bytes")>>10, b.share("connections", "limit_bytes")>>10,
		b.cgroup.ChargedBytes()>>20)
}
