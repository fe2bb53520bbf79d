//go:build e2e

package e2e

import (
	"strconv"
	"sync"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"kaas/internal/testkit/harness"
)

// franzJob is a clientJob in progress.
type franzJob struct {
	clientJob
	began time.Time

	mu    sync.Mutex
	first time.Time     // guarded by mu
	taken int           // guarded by mu
	busy  time.Duration // guarded by mu
}

func runFranzJob(t testing.TB, b *harness.Broker, job clientJob) clientResult {
	j := &franzJob{clientJob: job, began: time.Now()}
	group := newGroupName()
	options := []kgo.Opt{kgo.SeedBrokers(b.Address)}
	if j.action != "write" {
		options = append(options, kgo.ConsumeTopics(j.topic), kgo.ConsumerGroup(group))
	}
	switch j.action {
	case "commit":
		options = append(options, kgo.DisableAutoCommit())
	case "copy":
		session, err := kgo.NewGroupTransactSession(append(options, kgo.TransactionalID(group),
			kgo.FetchIsolationLevel(kgo.ReadCommitted()))...)
		must(t, err)
		defer session.Close()
		j.copy(t, session)
		return j.result()
	}
	client, err := kgo.NewClient(options...)
	must(t, err)
	defer client.Close()
	if j.action == "write" {
		j.write(t, client)
	} else {
		j.consume(t, client)
	}
	return j.result()
}

// take counts n records, unless the job is over.
func (j *franzJob) take(n int) bool {
	j.mu.Lock()
	defer j.mu.Unlock()
	if j.taken == 0 {
		j.first = time.Now()
	}
	if j.taken >= j.records || time.Since(j.first) > j.limit {
		return false
	}
	j.taken += n
	return true
}

func (j *franzJob) result() clientResult {
	j.mu.Lock()
	defer j.mu.Unlock()
	return clientResult{float64(j.taken), j.first.Sub(j.began).Seconds(),
		time.Since(j.first).Seconds(), j.busy.Seconds()}
}

func (j *franzJob) consume(t testing.TB, client *kgo.Client) {
	ctx := testContext(t)
	for j.take(0) {
		fetches := client.PollFetches(ctx)
		must(t, fetches.Err())
		switch j.action {
		case "read":
			j.take(fetches.NumRecords())
		case "commit":
			for records := fetches.RecordIter(); !records.Done() && j.take(1); {
				must(t, client.CommitRecords(ctx, records.Next()))
			}
		case "slow":
			var workers sync.WaitGroup
			fetches.EachPartition(func(p kgo.FetchTopicPartition) {
				workers.Go(func() { j.handleSlowly(len(p.Records)) })
			})
			workers.Wait()
		}
	}
}

func (j *franzJob) handleSlowly(records int) {
	began := time.Now()
	for ; records > 0 && j.take(1); records-- {
		time.Sleep(2 * time.Millisecond)
	}
	j.mu.Lock()
	defer j.mu.Unlock()
	j.busy += time.Since(began)
}

func (j *franzJob) copy(t testing.TB, session *kgo.GroupTransactSession) {
	ctx := testContext(t)
	for j.take(0) {
		fetches := session.PollRecords(ctx, 100)
		must(t, fetches.Err())
		j.take(fetches.NumRecords())
		must(t, session.Begin())
		written := kgo.AbortingFirstErrPromise(session.Client())
		for record := range fetches.RecordsAll() {
			session.Produce(ctx, &kgo.Record{Topic: j.topic + "-copy", Value: record.Value}, written.Promise())
		}
		must(t, session.Client().Flush(ctx)) // ends the linger
		must(t, written.Err())
		committed, err := session.End(ctx, kgo.TryCommit)
		must(t, err)
		if !committed {
			t.Fatal("a transaction was aborted")
		}
	}
}

func (j *franzJob) write(t testing.TB, client *kgo.Client) {
	ctx, value := testContext(t), make([]byte, 200)
	written := kgo.AbortingFirstErrPromise(client)
	for i := 0; j.take(1); i++ {
		record := &kgo.Record{Topic: j.topic, Key: []byte(strconv.Itoa(i)), Value: value}
		client.Produce(ctx, record, written.Promise())
	}
	must(t, client.Flush(ctx))
	must(t, written.Err())
}
