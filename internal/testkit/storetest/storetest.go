package storetest

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"regexp"
	"slices"
	"strconv"
	"testing"
	"time"

	"kaas/internal/testkit/testutil"
	"kaas/meta"
)

// Run checks a store against the contract. newStore is called once for each subtest, and the
// subtests run in parallel. It must return an empty store that no reconciler and no other subtest
// writes to, such as one in a namespace of its own, and register its cleanup with t.
func Run(t *testing.T, newStore func(t *testing.T) meta.ResourceStore) {
	for name, test := range map[string]func(suite){
		"Create":                 suite.testCreate,
		"EveryKind":              suite.testEveryKind,
		"MissingObject":          suite.testMissingObject,
		"InvalidInput":           suite.testInvalidInput,
		"List":                   suite.testList,
		"Update":                 suite.testUpdate,
		"UpdateStatus":           suite.testUpdateStatus,
		"Patch":                  suite.testPatch,
		"StaleVersion":           suite.testStaleVersion,
		"ConcurrentWriters":      suite.testConcurrentWriters,
		"Delete":                 suite.testDelete,
		"Batches":                suite.testBatches,
		"ObjectsAreCopies":       suite.testObjectsAreCopies,
		"CancelledCalls":         suite.testCancelledCalls,
		"WatchInitialObjects":    suite.testWatchInitialObjects,
		"WatchOrderAndResume":    suite.testWatchOrderAndResume,
		"WatchSkipsNonChanges":   suite.testWatchSkipsNonChanges,
		"WatchFromListUnderLoad": suite.testWatchFromListUnderLoad,
		"WatchUnknownRevision":   suite.testWatchUnknownRevision,
		"WatchCancellation":      suite.testWatchCancellation,
	} {
		t.Run(name, func(t *testing.T) {
			t.Parallel()
			test(suite{t, newStore(t)})
		})
	}
}

// suite is one subtest with its store.
type suite struct {
	*testing.T
	store meta.ResourceStore
}

func newTopic(name string, partitions int32) *meta.KafkaTopic {
	topic := meta.NewKafkaTopic(name)
	topic.Spec.Partitions = &partitions
	return topic
}

// withStatus returns a copy of topic with a status such as the reconciler writes.
func withStatus(topic *meta.KafkaTopic) *meta.KafkaTopic {
	topic = topic.Copy()
	topic.Status = meta.KafkaTopicStatus{
		TopicID: meta.NewUUID(), TopicName: topic.KafkaName(), PartitionCount: *topic.Spec.Partitions,
		Config: map[string]string{"retention.ms": "1000"}, ObservedGeneration: topic.Metadata.Generation,
		Conditions: []meta.Condition{{Type: meta.ConditionReady, Status: "True", Reason: "Reconciled",
			LastTransitionTime: topic.Metadata.CreationTimestamp.Truncate(time.Second)}},
	}
	return topic
}

// topic takes the results of a call that must succeed.
func (s suite) topic(object meta.Object, err error) *meta.KafkaTopic {
	s.Helper()
	testutil.Must(s, err)
	return object.(*meta.KafkaTopic)
}

func (s suite) create(name string) *meta.KafkaTopic {
	s.Helper()
	return s.topic(s.store.Create(s.Context(), newTopic(name, 1)))
}

func (s suite) patch(name, patch string) (meta.Object, error) {
	return s.store.Patch(s.Context(), meta.KindTopic, name, []byte(patch))
}

func errorOf(_ meta.Object, err error) error { return err }

// wantError also checks that err is of no other kind, because callers test the kinds in any order.
func (s suite) wantError(call string, err, want error) {
	s.Helper()
	if !errors.Is(err, want) {
		s.Errorf("%s: got error %v, want %q", call, err, want)
	} else if !regexp.MustCompile(regexp.QuoteMeta(want.Error()) + `\b`).MatchString(err.Error()) {
		s.Errorf("%s: the message %q does not say %q", call, err, want)
	}
	for _, other := range []error{meta.ErrNotFound, meta.ErrAlreadyExists, meta.ErrConflict, meta.ErrForbidden, meta.ErrInvalid, meta.ErrGone} {
		if other != want && errors.Is(err, other) {
			s.Errorf("%s: error %v is also %q", call, err, other)
		}
	}
}

func (s suite) wantEqual(what string, got, want any) {
	s.Helper()
	if err := compare(got, want); err != nil {
		s.Errorf("%s: %v", what, err)
	}
}

// compare goes by the JSON form, in which nil and empty maps are the same.
func compare(got, want any) error {
	gotText, gotErr := json.Marshal(got)
	wantText, wantErr := json.Marshal(want)
	if err := errors.Join(gotErr, wantErr); err != nil || bytes.Equal(gotText, wantText) {
		return err
	}
	return fmt.Errorf("\n got %s\nwant %s", gotText, wantText)
}

// awaitStored waits until Get returns the object that a write returned.
func (s suite) awaitStored(want meta.Object) {
	s.Helper()
	testutil.Eventually(s, func() error {
		got, err := s.store.Get(s.Context(), want.ResourceKind(), want.Meta().Name)
		if err != nil {
			return err
		}
		return compare(got, want)
	})
}

// awaitList waits until List returns exactly these names in this order.
func (s suite) awaitList(kind meta.Kind, want ...string) (objects []meta.Object, revision string) {
	s.Helper()
	testutil.Eventually(s, func() (err error) {
		if objects, revision, err = s.store.List(s.Context(), kind); err != nil {
			return err
		}
		if got := names(objects); !slices.Equal(got, want) {
			return fmt.Errorf("the list of %s has %v, want %v", kind, got, want)
		}
		return nil
	})
	if revision == "" {
		s.Fatal("List returned an empty revision, from which a watch would send all objects again")
	}
	return objects, revision
}

func names(objects []meta.Object) []string {
	var all []string
	for _, object := range objects {
		all = append(all, object.Meta().Name)
	}
	return all
}

// wantNextVersion checks the metadata after a write that changed something.
func (s suite) wantNextVersion(before, after *meta.KafkaTopic, generation int64) {
	s.Helper()
	a, b := before.Metadata, after.Metadata
	if b.UID != a.UID || !b.CreationTimestamp.Equal(a.CreationTimestamp) || b.ResourceVersion == a.ResourceVersion || b.Generation != generation {
		s.Errorf("want the same uid and creation time, a new resourceVersion and generation %d:\nbefore %+v\n after %+v", generation, a, b)
	}
	older, olderErr := strconv.ParseUint(a.ResourceVersion, 10, 64)
	newer, newerErr := strconv.ParseUint(b.ResourceVersion, 10, 64)
	if olderErr == nil && newerErr == nil && newer < older {
		s.Errorf("resourceVersion went back from %d to %d", older, newer)
	}
}
