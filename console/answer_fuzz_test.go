package console

import (
	"context"
	"encoding/json"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/codec"
	"kaas/codec/batch"
	"kaas/internal/testkit/testutil"
	"kaas/logstore"
	"kaas/meta"
	"kaas/meta/config"
	"kaas/obs"
)

// emptyResponder is a broker that encodes each request and gives it an empty response.
type emptyResponder struct{ Broker }

func (emptyResponder) RequestAs(_ context.Context, _ codec.Session, _ string, r kmsg.Request) (kmsg.Response, error) {
	r.AppendTo(nil)
	return r.ResponseKind(), nil
}

// The arguments of a peer's question lead to an error or to an answer that can be sent.
func FuzzPeerQuestion(f *testing.F) {
	for _, arguments := range []string{
		`"Scan":{"Spans":[{"Partition":0,"Low":0,"High":9}],"Backward":true,"Raw":true}`,
		`"Scan":{"Spans":[{"Low":-1,"High":-1},{"Partition":1}],"TimeMs":5}`,
		`"Scan":{"Spans":[{"High":3}],"Search":{"Regexp":"a.*[b-c]","IgnoreCase":true}}`,
		`"Scan":{"Spans":[{"High":3}],"Search":{"Text":"a","Key":"k","Header":"h=v"}}`,
		`"Scan":{"Spans":[{"High":3}],"Search":{"Filter":"value.a[0] + 1 > 2.5"}}`,
		`"Offsets":{"Partitions":[0],"Offset":1,"TimeMs":5}`,
		`"Production":{"Partition":0,"Key":"aw==","Headers":[{"Key":"aA=="}]}`,
		`"Clients":{"Viewer":{"all":true},"By":"host","Only":{"user":"u"},"Text":"a","Sort":"-in"}`,
		`"Producers":{"topic":"t","producerIds":[1]}`,
		`"Reset":{"Topic":"t","Share":true,"Offsets":[1,-1]}`,
	} {
		f.Add([]byte(`{"Name":"t",` + arguments + `}`))
	}
	o := Options{
		Config: config.DefaultBroker(), Logger: obs.Discard(), Broker: emptyResponder{},
		Store: storeWithJSON(f), ProduceLatency: &Latency{}, Clients: fixedClients{},
	}
	o.Config = new(*o.Config)
	o.Config.HTTPConsoleMessagesEnable = true
	o.Config.HTTPConsoleChangesEnable = true
	c := New(o)
	f.Cleanup(c.Close)
	f.Fuzz(func(t *testing.T, request []byte) {
		var q question
		if json.Unmarshal(request, &q) != nil {
			return
		}
		if a, err := c.answerWithArguments(t.Context(), q); err == nil {
			response, err := json.Marshal(a)
			testutil.Must(t, err)
			testutil.Must(t, json.Unmarshal(response, new(answer)))
		}
	})
}

func storeWithJSON(f *testing.F) *logstore.Store {
	var b batch.Builder
	for _, value := range []string{`{"a":[2,"b"]}`, "abc", "\xff"} {
		b.Append(time.Now().UnixMilli(), []byte("k"), []byte(value))
	}
	records, err := b.Build(nil)
	testutil.Must(f, err)
	store, err := logstore.Open(f.Context(), logstore.Options{Dirs: []string{f.TempDir()}})
	testutil.Must(f, err)
	f.Cleanup(func() { testutil.Must(f, store.Close(context.Background())) })
	log, err := store.Ensure("t", meta.UUID{1}, 0, logstore.DefaultConfig())
	testutil.Must(f, err)
	_, err = log.AppendRecords(records, logstore.AppendOptions{})
	testutil.Must(f, err)
	testutil.Await(f, "the commit", func() bool { return log.HighWatermark() > 0 })
	return store
}
