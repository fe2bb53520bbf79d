package manifests

import (
	"context"
	"errors"
	"fmt"
	"slices"
	"strings"
	"sync"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"

	"kaas/internal/testkit/testutil"
	"kaas/meta"
	"kaas/obs"
	"kaas/registry"
)

// world is a resource store and a registry in memory, on the clock of a synctest bubble.
type world struct {
	meta.ResourceStore
	t        *testing.T
	subjects Subjects
	standby  atomic.Bool // the broker is not in charge
	events   chan meta.Event

	mu        sync.Mutex
	resources map[string]*meta.KafkaSchema
	revision  int
	writes    int
	writeErr  error
	versions  map[string][]string // by subject
	applied   []string
	applyErr  error
	// hang makes ApplyManifest wait for its context.
	hang bool
}

func inWorld(t *testing.T, test func(*world)) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		test(&world{
			t: t, events: make(chan meta.Event, 1000),
			resources: map[string]*meta.KafkaSchema{}, versions: map[string][]string{},
		})
	})
}

func (w *world) start(registry Registry) *Controller {
	c, err := Start(w.t.Context(), Options{
		Store: w, Logger: obs.Discard(), Subjects: &w.subjects, Registry: registry,
		InCharge: func() bool { return !w.standby.Load() },
	})
	testutil.Must(w.t, err)
	w.t.Cleanup(c.Stop)
	return c
}

func (w *world) locked(do func()) {
	w.mu.Lock()
	defer w.mu.Unlock()
	do()
}

func (w *world) List(context.Context, meta.Kind) (objects []meta.Object, _ string, _ error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	for len(w.events) > 0 {
		<-w.events
	}
	for _, resource := range w.resources {
		objects = append(objects, resource.Clone())
	}
	return objects, "1", nil
}

func (w *world) Watch(context.Context, meta.Kind, string) (<-chan meta.Event, error) {
	return w.events, nil
}

func (w *world) store(resource *meta.KafkaSchema) {
	w.revision++
	resource.Metadata.ResourceVersion = fmt.Sprint(w.revision)
	w.resources[resource.Metadata.Name] = resource
	w.events <- meta.Event{Type: meta.Modified, Object: resource.Clone()}
}

func (w *world) UpdateStatus(_ context.Context, object meta.Object) (meta.Object, error) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.writes++
	current := w.resources[object.Meta().Name]
	switch {
	case w.writeErr != nil:
		return nil, w.writeErr
	case current == nil || current.Metadata.ResourceVersion != object.Meta().ResourceVersion:
		return nil, meta.ErrConflict
	}
	w.store(object.Clone().(*meta.KafkaSchema))
	return object, nil
}

func (w *world) put(name string, spec meta.KafkaSchemaSpec) {
	w.mu.Lock()
	defer w.mu.Unlock()
	resource := w.resources[name]
	if resource == nil {
		resource = &meta.KafkaSchema{}
		resource.Metadata = meta.ObjectMeta{Name: name, UID: fmt.Sprint(w.revision), CreationTimestamp: time.Now()}
	}
	resource.Metadata.Generation++
	resource.Spec = spec
	w.store(resource)
}

func (w *world) remove(name string) {
	w.mu.Lock()
	defer w.mu.Unlock()
	w.events <- meta.Event{Type: meta.Deleted, Object: w.resources[name]}
	delete(w.resources, name)
}

// ApplyManifest takes the text and the latest versions of the references for a schema's identity.
// The id is the version plus 100.
func (w *world) ApplyManifest(ctx context.Context, m registry.Manifest) (registry.Registered, error) {
	w.mu.Lock()
	if w.hang {
		w.mu.Unlock()
		<-ctx.Done()
		return registry.Registered{}, ctx.Err()
	}
	defer w.mu.Unlock()
	w.applied = append(w.applied, m.Name)
	if w.applyErr != nil {
		return registry.Registered{}, w.applyErr
	}
	if strings.HasPrefix(m.Schema, "breaking") {
		return registry.Registered{}, &registry.Error{Code: 409, Message: m.Schema}
	}
	identity := m.Schema
	for _, reference := range m.References {
		if len(w.versions[reference.Subject]) == 0 {
			return registry.Registered{}, registry.ErrMissingReference
		}
		identity += fmt.Sprint("+", len(w.versions[reference.Subject]))
	}
	if !slices.Contains(w.versions[m.Subject], identity) {
		w.versions[m.Subject] = append(w.versions[m.Subject], identity)
	}
	version := int32(slices.Index(w.versions[m.Subject], identity) + 1)
	return registry.Registered{ID: 100 + version, Version: version, LatestVersion: int32(len(w.versions[m.Subject]))}, nil
}

func (w *world) Revision(subject string) any {
	w.mu.Lock()
	defer w.mu.Unlock()
	return len(w.versions[subject])
}

// want waits for a second, compares a status with a text such as "True Reconciled 1", and returns
// its message.
func (w *world) want(name, want string) string {
	w.t.Helper()
	time.Sleep(time.Second)
	w.mu.Lock()
	defer w.mu.Unlock()
	resource := w.resources[name]
	ready := meta.ReadyCondition(resource)
	if ready == nil {
		ready = &meta.Condition{Status: "no", Reason: "status", ObservedGeneration: resource.Metadata.Generation}
	}
	status := resource.Status
	got := fmt.Sprint(ready.Status, " ", ready.Reason, " ", status.Version)
	if got != want || ready.ObservedGeneration != resource.Metadata.Generation || status.ID%100 != status.Version {
		w.t.Errorf("%s has %q, want %q: %+v", name, got, want, status)
	}
	return ready.Message
}

// work returns how often the registry and the store are called in that time.
func (w *world) work(d time.Duration) (applied, writes int) {
	w.locked(func() { w.applied, w.writes = nil, 0 })
	time.Sleep(d)
	w.mu.Lock()
	defer w.mu.Unlock()
	return len(w.applied), w.writes
}

func text(schema string, references ...string) meta.KafkaSchemaSpec {
	spec := meta.KafkaSchemaSpec{Schema: schema}
	for _, subject := range references {
		spec.References = append(spec.References, meta.SchemaReference{Name: subject, Subject: subject})
	}
	return spec
}

func TestLifeOfAManifest(t *testing.T) {
	inWorld(t, func(w *world) {
		w.start(w)
		w.put("a", text("one"))
		w.want("a", "True Reconciled 1")
		w.put("a", text("two"))
		w.want("a", "True Reconciled 2")
		w.put("a", text("breaking "+strings.Repeat("é", messageBytes)))
		if message := w.want("a", "False IncompatibleSchema 2"); len(message) > messageBytes+3 {
			t.Errorf("the message has %d bytes", len(message))
		}
		if applied, writes := w.work(time.Hour); applied+writes > 0 {
			t.Errorf("a refused manifest was applied %d times and written %d times", applied, writes)
		}
		w.put("a", text("one"))
		if message := w.want("a", "True NotLatest 1"); !strings.Contains(message, "get version 2") {
			t.Errorf("the message is %q", message)
		}
		w.locked(func() { w.versions["a"] = w.versions["a"][:1] })
		w.want("a", "True Reconciled 1")

		w.put("a", meta.KafkaSchemaSpec{Subject: "other", Schema: "breaking"})
		w.want("a", "False IncompatibleSchema 0")
		if w.subjects.OwnerOf("a").Name != "" || w.subjects.OwnerOf("other").Name != "a" {
			t.Error("the manifest has not moved to its new subject")
		}
	})
}

func TestReferences(t *testing.T) {
	inWorld(t, func(w *world) {
		w.start(w)
		w.put("a", text("one", "z", "outside"))
		w.put("z", text("one"))
		w.want("a", "False ReferenceNotFound 0")
		w.locked(func() { w.versions["outside"] = []string{"one"} })
		w.want("a", "True Reconciled 1")
		w.put("z", text("two"))
		w.want("a", "True Reconciled 2")

		// A joint change adds one version, although the referring manifest has the first name.
		w.standby.Store(true)
		w.put("a", text("two", "z", "outside"))
		w.put("z", text("three"))
		synctest.Wait()
		w.standby.Store(false)
		w.want("a", "True Reconciled 3")
	})
}

func TestCircleOfReferencesAddsNoVersionsWithoutEnd(t *testing.T) {
	inWorld(t, func(w *world) {
		w.locked(func() { w.versions["x"], w.versions["y"] = []string{"old"}, []string{"old"} })
		w.put("x", text("one", "y"))
		w.put("y", text("one", "x"))
		w.start(w)
		if message := w.want("x", "False InvalidSpec 0"); !strings.Contains(message, "leads back") {
			t.Errorf("the message is %q", message)
		}
		w.want("y", "True Reconciled 2")
		if applied, writes := w.work(time.Hour); applied+writes > 0 {
			t.Errorf("the manifests were applied %d times and written %d times", applied, writes)
		}
	})
}

func TestTheOlderManifestHasTheSubject(t *testing.T) {
	inWorld(t, func(w *world) {
		w.start(w)
		w.put("old", meta.KafkaSchemaSpec{Subject: "a", Schema: "one"})
		w.want("old", "True Reconciled 1")
		w.put("a", text("two"))
		if message := w.want("a", "False SubjectConflict 0"); !strings.Contains(message, "KafkaSchema old") {
			t.Errorf("the message is %q", message)
		}
		w.remove("old")
		w.want("a", "True Reconciled 2")
		w.remove("a")
		time.Sleep(time.Second)
		if w.subjects.OwnerOf("a").Name != "" || w.Revision("a") != 2 {
			t.Errorf("after the removal: manifest %q, %v versions", w.subjects.OwnerOf("a").Name, w.Revision("a"))
		}
	})
}

func TestSubjectsInContexts(t *testing.T) {
	inWorld(t, func(w *world) {
		w.standby.Store(true)
		w.put("a", meta.KafkaSchemaSpec{Subject: ":.team:a", References: text("", "b").References})
		w.put("b", meta.KafkaSchemaSpec{Subject: ":.:b"})
		w.put("c", meta.KafkaSchemaSpec{Subject: ":.team:b"})
		w.start(w)
		for subject, want := range map[string]string{"a": "", ":.team:a": "a", "b": "b", ":.team:b": "c"} {
			if got := w.subjects.OwnerOf(subject).Name; got != want {
				t.Errorf("subject %s has the manifest %q, want %q", subject, got, want)
			}
		}
		if first := w.subjects.plan.Load().ordered[0].Metadata.Name; first != "c" {
			t.Errorf("%s is applied first, and not the manifest that a refers to", first)
		}
	})
}

func TestOnlyTheBrokerInChargeApplies(t *testing.T) {
	inWorld(t, func(w *world) {
		w.standby.Store(true)
		w.put("a", text("one"))
		w.start(w)
		if w.subjects.OwnerOf("a").Name != "a" {
			t.Error("Start returned before the subjects were known")
		}
		w.want("a", "no status 0")
		w.standby.Store(false)
		w.want("a", "True Reconciled 1")
	})
}

func TestStatusIsNotTrustedAfterAStart(t *testing.T) {
	inWorld(t, func(w *world) {
		c := w.start(w)
		w.put("a", text("one"))
		w.want("a", "True Reconciled 1")
		c.Stop()
		w.locked(func() { w.versions["a"] = []string{"another", "history"} })
		w.start(w)
		w.want("a", "True Reconciled 3")
	})
}

func TestRegistryWithoutALeader(t *testing.T) {
	inWorld(t, func(w *world) {
		c := w.start(w)
		w.put("a", text("one"))
		w.want("a", "True Reconciled 1")
		c.Stop()
		w.locked(func() { w.applyErr = registry.ErrNoLeader })
		for i := range 20 {
			w.put(fmt.Sprint("new", i), text("one"))
		}
		w.start(w)
		w.want("a", "True Reconciled 1")
		w.want("new7", "False RegistryUnavailable 0")
		if applied, writes := w.work(10 * maxRetry); applied > 15 || writes > 0 {
			t.Errorf("%d attempts and %d writes during the outage", applied, writes)
		}
		w.locked(func() { w.applyErr = nil })
		time.Sleep(maxRetry)
		w.want("new7", "True Reconciled 1")
	})
}

func TestReadOnlyRegistryAndItsPromotion(t *testing.T) {
	inWorld(t, func(w *world) {
		w.applyErr = fmt.Errorf("%w: it is a standby", registry.ErrReadOnly)
		w.start(w)
		w.put("a", text("one"))
		if message := w.want("a", "False RegistryReadOnly 0"); !strings.Contains(message, "standby") {
			t.Errorf("the message is %q", message)
		}
		w.locked(func() { w.applyErr = nil })
		time.Sleep(maxRetry)
		w.want("a", "True Reconciled 1")
	})
}

func TestRegistryThatIsOff(t *testing.T) {
	inWorld(t, func(w *world) {
		w.start(nil)
		w.put("a", text("one"))
		w.put("b", text(" "))
		if message := w.want("a", "False RegistryOff 0"); !strings.Contains(message, "--schema-registry") {
			t.Errorf("the message is %q", message)
		}
		w.want("b", "False InvalidSpec 0")
	})
}

func TestSlowRegistryDoesNotDelayTheSubjects(t *testing.T) {
	inWorld(t, func(w *world) {
		w.hang = true
		w.start(w)
		w.put("a", text("one"))
		w.want("a", "no status 0")
		w.put("b", text("one"))
		synctest.Wait()
		if w.subjects.OwnerOf("b").Name != "b" {
			t.Error("the subject of the second manifest is not known")
		}
	})
}

func TestFailedWritesAreRepeatedSlowly(t *testing.T) {
	inWorld(t, func(w *world) {
		w.writeErr = errors.New("forbidden")
		w.start(w)
		w.put("a", text("one"))
		w.want("a", "no status 0")
		if applied, writes := w.work(10 * maxRetry); applied > 0 || writes == 0 || writes > 15 {
			t.Errorf("%d attempts and %d writes while the store refuses", applied, writes)
		}
		w.locked(func() { w.writeErr = nil })
		time.Sleep(maxRetry)
		w.want("a", "True Reconciled 1")
	})
}

func (w *world) UpdateStatusAll(ctx context.Context, objects []meta.Object) []meta.WriteResult {
	return meta.WriteEach(ctx, objects, w.UpdateStatus)
}
