package mirror

import (
	"log/slog"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"

	"kaas/internal/budget"
)

func TestFetchersOfOneBrokerShareItsMemory(t *testing.T) {
	const partBytes = 4 << 20
	s := &source{memory: responseMemory{from: budget.NewAllowance(budget.NewShare("", 2*partBytes), 100)}}
	first, second, ofOther := fetcherID{node: 1}, fetcherID{node: 1, number: 1}, fetcherID{node: 2}
	w := &watcher{
		Copier: &Copier{o: Options{Logger: slog.New(slog.DiscardHandler)}}, source: s, leaders: 2,
		routes: map[fetcherID][]route{first: {{}, {}}}, divided: map[int32]bool{}, busy: map[fetcherID]bool{},
	}
	expect := func(id fetcherID, wantBytes int32) {
		t.Helper()
		if got := w.fairBytes(id) + minFetchBytes; got != wantBytes {
			t.Errorf("%v may take %d bytes, want %d", id, got, wantBytes)
		}
	}
	s.roundTrip.OnBrokerE2E(kgo.BrokerMetadata{}, 0, kgo.BrokerE2E{TimeToRead: time.Millisecond})
	s.roundTrip.OnBrokerE2E(kgo.BrokerMetadata{}, 0, kgo.BrokerE2E{TimeToRead: fetchWait})
	w.noteResponse(first, busyResponseBytes)
	w.routesMu.Lock()
	if len(w.divided) > 0 {
		t.Error("a near broker has got several fetchers")
	}
	w.routesMu.Unlock()
	expect(first, partBytes)
	w.noteResponse(second, busyResponseBytes)
	expect(first, partBytes/2)
	expect(second, partBytes/2)
	expect(ofOther, partBytes)
	w.noteResponse(second, 0)
	expect(first, partBytes)
}
