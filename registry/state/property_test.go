package state_test

import (
	"encoding/json"
	"fmt"
	"maps"
	"math/rand/v2"
	"slices"
	"sync"
	"testing"

	"kaas/internal/testkit/memregistry"
	"kaas/internal/testkit/testutil"
	"kaas/registry"
	"kaas/registry/state"
)

// meanings has every schema that an id was ever seen with.
type meanings struct {
	mu sync.Mutex
	// +checklocks:mu
	byID map[string]string
}

func (m *meanings) note(t *testing.T, s *state.Schema) {
	m.mu.Lock()
	defer m.mu.Unlock()
	id := fmt.Sprint(s.Context, "/", s.ID)
	if earlier, seen := m.byID[id]; seen && earlier != string(s.Fields()) {
		t.Errorf("id %s meant %s, and now means %s", id, earlier, s.Fields())
	}
	m.byID[id] = string(s.Fields())
}

// writer makes random changes to a few subjects, so that they often meet.
type writer struct {
	t      *testing.T
	random *rand.Rand
	broker *memregistry.Registry
	seen   *meanings
	// succeeded counts by the number of the operation.
	succeeded map[int]int
}

func (w *writer) subject() string {
	return []string{"", "", ":.c:"}[w.random.IntN(3)] + []string{"a", "ab", "b"}[w.random.IntN(3)]
}

func (w *writer) request() registry.Request {
	r := registry.Request{Subject: w.subject()}
	n := w.random.IntN(12)
	r.Content.Text = fmt.Sprintf(`{"type":"enum","name":"E%d","symbols":["A"],"doc":"%d"}`, n%2, n)
	switch w.random.IntN(8) {
	case 0:
		r.Content.Text = `{"type":"array","items":"E0"}`
		r.Content.References = []state.Reference{{Name: "E0", Subject: w.subject(), Version: state.Latest}}
	case 1:
		r.Content.Metadata = &state.Metadata{Properties: state.Properties{"n": fmt.Sprint(n % 2)}}
	}
	if w.broker.Log.Image().Mode(r.Subject) == state.Import {
		r.ID = new(w.random.Int32N(w.broker.Log.Image().HighestID(state.ContextOf(r.Subject)) + 5))
		r.Version = w.random.Int32N(6)
	}
	return r
}

const operations = 12

func (w *writer) change() {
	ctx, s, subject := w.t.Context(), w.broker.Service, w.subject()
	var err error
	operation := min(w.random.IntN(operations+7), operations-1)
	switch operation {
	case 0, 1:
		_, err = s.DeleteVersion(ctx, trusted, subject, 1+w.random.Int32N(4), operation == 1)
	case 2, 3:
		_, err = s.DeleteSubject(ctx, trusted, subject, operation == 3)
	case 4, 5:
		level := []string{`"NONE"`, `"FULL_TRANSITIVE"`}[operation-4]
		err = s.SetConfig(ctx, trusted, subject, state.Patch{registry.LevelField: json.RawMessage(level)})
	case 6:
		_, err = s.DeleteConfig(ctx, trusted, subject)
	case 7:
		err = s.SetMode(ctx, trusted, subject, "IMPORT", false)
	case 8:
		_, err = s.DeleteMode(ctx, trusted, subject)
	case 9:
		err = s.DeleteContext(ctx, trusted, ".c")
	case 10:
		_, err = s.DeleteVersion(ctx, trusted, subject, state.Latest, false)
	default:
		var registration registry.Registration
		if registration, err = s.Register(ctx, trusted, w.request()); err == nil {
			w.seen.note(w.t, registration.Schema)
		}
	}
	// A registration is told to try again if another writer has deleted its version at once.
	if code := codeOf(err); err != nil && (code == 0 || code >= state.CodeStorage && code != state.CodeTimeout) {
		w.t.Errorf("operation %d: %v", operation, err)
	}
	if err == nil {
		w.succeeded[operation]++
	}
}

// respell writes a schema's record again as Redpanda would, while nobody else writes.
func (w *writer) respell() {
	log := w.broker.Log
	v := log.Image().Subject(w.subject()).Latest()
	if v == nil {
		return
	}
	own := fmt.Sprintf(`{"keytype":"SCHEMA","subject":%q,"version":%d,"magic":1`, v.Subject, v.Number)
	for _, entry := range slices.Backward(log.Entries()) {
		if string(entry.Key) == own+"}" && entry.Value != nil {
			key := fmt.Appendf(nil, `%s,"node":%d}`, own, w.random.IntN(3))
			log.Append(state.Record{Key: key, Value: entry.Value})
			return
		}
	}
}

func (w *writer) compact() {
	if entries := w.broker.Log.Entries(); len(entries) > 0 {
		end := entries[w.random.IntN(len(entries))].Offset + 1
		w.broker.Log.CompactBefore(end, w.random.Int64N(end+1))
	}
}

func (w *writer) checkReplay() {
	live := w.broker.Log.Image()
	for _, subject := range live.Subjects("") {
		for version := range subject.Versions(true) {
			w.seen.note(w.t, version.Schema)
		}
	}
	if got, want := w.broker.Log.Replay().Dump(), live.Dump(); got != want {
		w.t.Fatalf("the replay gives:\n%s\nThe live image is:\n%s", got, want)
	}
}

func TestCompactionChangesNothingAndIDsKeepTheirMeaning(t *testing.T) {
	testutil.SkipIfShort(t)
	succeeded := map[int]int{}
	for _, seed := range testutil.Seeds(t, testutil.Size(15, 500)) {
		w := writer{
			t: t, random: rand.New(rand.NewPCG(seed, 0)), broker: memregistry.New(registry.Options{}),
			seen: &meanings{byID: map[string]string{}}, succeeded: succeeded,
		}
		for step := range 400 {
			w.change()
			switch w.random.IntN(60) {
			case 0, 1, 2:
				w.respell()
			case 3, 4:
				w.compact()
				w.checkReplay()
			case 5:
				w.broker.Log.Compact()
				w.checkReplay()
				w.broker.Log.Restart()
			case 6:
				if step > 300 {
					w.broker.Log.Append(state.SkipIDs(w.broker.Log.Image(), state.Rollback{Event: fmt.Sprint(step)})...)
				}
			}
		}
	}
	if len(succeeded) != operations {
		t.Errorf("only the operations %v succeeded", slices.Sorted(maps.Keys(succeeded)))
	}
}

func TestConcurrentWritersKeepTheMeaningOfIDs(t *testing.T) {
	log, seen, random := memregistry.NewLog(), &meanings{byID: map[string]string{}}, testutil.Rand(t)
	var writers []*writer
	for range 3 {
		broker := log.LaggingBroker(registry.Options{})
		for range 2 {
			writers = append(writers, &writer{t, rand.New(rand.NewPCG(random.Uint64(), 0)), broker, seen, map[int]int{}})
		}
	}
	for range testutil.Size(5, 100) {
		var all sync.WaitGroup
		for _, w := range writers {
			all.Go(func() {
				for range 100 {
					w.change()
				}
				w.compact()
			})
		}
		all.Wait()
		writers[0].checkReplay()
		log.Restart()
	}
}
