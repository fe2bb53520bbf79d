package operator

import (
	"context"
	"strconv"
	"strings"
	"sync/atomic"
	"testing"
	"testing/synctest"
	"time"
	"unicode/utf8"

	metav1 "k8s.io/apimachinery/pkg/apis/meta/v1"
	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"
	"k8s.io/apimachinery/pkg/runtime/schema"
	"k8s.io/client-go/dynamic"

	"kaas/kube/client"
	"kaas/meta"
	"kaas/obs"
)

// eventCounter counts the Events that are created.
type eventCounter struct {
	dynamic.NamespaceableResourceInterface
	normal, warnings atomic.Int32
}

func (c *eventCounter) Resource(schema.GroupVersionResource) dynamic.NamespaceableResourceInterface {
	return c
}

func (c *eventCounter) Namespace(string) dynamic.ResourceInterface { return c }

func (c *eventCounter) Create(_ context.Context, event *unstructured.Unstructured, _ metav1.CreateOptions, _ ...string) (*unstructured.Unstructured, error) {
	if event.Object["type"] == eventWarning {
		c.warnings.Add(1)
	} else {
		c.normal.Add(1)
	}
	return event, nil
}

func TestEventsAreBoundedAndWarningsDoNotWait(t *testing.T) {
	t.Parallel()
	synctest.Test(t, func(t *testing.T) {
		const topics = 3 * pendingEvents
		api := &eventCounter{}
		w := startEventWriter(t.Context(), &client.Client{Dynamic: api}, "me", obs.NewRegistry(), obs.Discard())
		defer w.stop()
		for i := range topics {
			w.add(notice{uid: strconv.Itoa(i), eventType: eventNormal})
		}
		w.add(notice{uid: "5", eventType: eventWarning}) // replaces its Normal Event
		time.Sleep(eventQuietTime - time.Millisecond)
		if api.normal.Load() != 0 || api.warnings.Load() != 1 {
			t.Errorf("%d Normal and %d Warning Events during the burst", api.normal.Load(), api.warnings.Load())
		}
		if time.Sleep(time.Second); api.normal.Load() != eventsPerSecond {
			t.Errorf("%d Normal Events in a second", api.normal.Load())
		}
		time.Sleep(time.Hour)
		if written := uint64(api.normal.Load()); written > pendingEvents || written+w.dropped.Get() != topics {
			t.Errorf("%d written, %d dropped", written, w.dropped.Get())
		}
	})
}

func TestOnlyChangesAfterTheFirstListAreReported(t *testing.T) {
	t.Parallel()
	topic := func(uid, status, message string) meta.Object {
		topic := meta.NewKafkaTopic("a")
		topic.Metadata.UID = uid
		topic.Status.Conditions = []meta.Condition{{Type: meta.ConditionReady, Status: status, Reason: "Why", Message: message}}
		return topic
	}
	var got []notice
	s := &eventSource{seen: map[string]readiness{}, locate: func(meta.Object) (string, string) { return "n", "a" }, report: func(n notice) { got = append(got, n) }}
	s.sync(requiredKinds(), []meta.Object{topic("1", "True", ""), topic("2", "False", "bad")}, true)
	s.sync(requiredKinds(), []meta.Object{topic("1", "False", strings.Repeat("€", eventMessageBytes)), topic("2", "False", "bad")}, false)
	s.note(meta.Event{Type: meta.Modified, Object: topic("2", "False", "bad")})
	s.note(meta.Event{Type: meta.Deleted, Object: topic("2", "False", "bad")})
	if len(got) != 1 || got[0].uid != "1" || got[0].eventType != eventWarning || len(got[0].message) > eventMessageBytes || !utf8.ValidString(got[0].message) {
		t.Errorf("%+v", got)
	}
}
