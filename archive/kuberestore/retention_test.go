package kuberestore

import (
	"context"
	"encoding/json"
	"fmt"
	"strings"
	"testing"
	"testing/synctest"
	"time"

	"kaas/archive/backup"
	"kaas/cluster/trash"
	"kaas/internal/testkit/testutil"
	"kaas/kube/client"
	"kaas/meta"
	"kaas/meta/config"
)

// listing is a store whose resources a function gives.
type listing struct {
	recorder
	objects func() []meta.Object
}

func (l *listing) List(context.Context, meta.Kind) ([]meta.Object, string, error) {
	return l.objects(), "", nil
}

func newTarget(t *testing.T, overrides ...string) *Target {
	cfg, _, err := config.LoadBroker(nil, nil, overrides)
	testutil.Must(t, err)
	return &Target{Client: &client.Client{Namespace: "own"}, Config: cfg, GoBack: true, Out: new(strings.Builder)}
}

func decoded(t *testing.T, manifests ...string) []meta.Object {
	objects, err := newTarget(t).decode(backup.Manifests{ByPath: map[string][]byte{"all.yaml": []byte(strings.Join(manifests, "\n---\n"))}})
	testutil.Must(t, err)
	return objects
}

func TestGoingBackWaitsUntilTheRetentionIsInForce(t *testing.T) {
	orders := func(spec, status string) string {
		return strings.Replace(topic("orders", first, "", spec), "partitionCount", `config: {retention.ms: "`+status+`"}, partitionCount`, 1)
	}
	defaults := func(ms string) string {
		return brokerConfig("all", "config: {log.retention.ms: "+ms+"}", `config: {log.retention.ms: "`+ms+`"}`)
	}
	saved := decoded(t, orders("9", "9"), defaults("9"))
	for name, before := range map[string][]meta.Object{
		"a topic":          decoded(t, orders("1", "1"), defaults("9")),
		"a second attempt": decoded(t, orders("9", "1"), defaults("9")),
		"the defaults":     decoded(t, orders("9", "9"), defaults("1")),
		"deleted defaults": decoded(t, orders("9", "9")),
	} {
		for _, delay := range []time.Duration{time.Second, time.Hour} {
			synctest.Test(t, func(t *testing.T) {
				began, target := time.Now(), newTarget(t)
				store := &listing{objects: func() []meta.Object {
					if time.Since(began) < delay {
						return before
					}
					return saved
				}}
				present, err := list(t.Context(), store, creationOrder()...)
				testutil.Must(t, err)
				testutil.Must(t, target.apply(t.Context(), store, saved, present))
				err = target.awaitInForce(t.Context(), store)
				refused := err != nil && strings.Contains(err.Error(), "operator must be running")
				if delay == time.Hour && !refused || delay == time.Second && (err != nil || time.Since(began) < delay) {
					t.Errorf("%s, with an operator that takes %v: %v after %v", name, delay, err, time.Since(began))
				}
			})
		}
	}
}

func TestStaticRetentionIsNamed(t *testing.T) {
	target := newTarget(t, "log.retention.hours=1")
	testutil.Must(t, target.apply(t.Context(), new(recorder), nil, nil))
	if said := fmt.Sprint(target.Out); !strings.Contains(said, `sets ["log.retention.hours"]`) {
		t.Errorf("it says %s", said)
	}
}

func TestTopicThatHasLeftTheTrashSinceCountsAsSaved(t *testing.T) {
	entry, err := json.Marshal(trash.NewEntry(decoded(t, topic("orders", first, "", "9"))[0].(*meta.KafkaTopic), time.Now(), 0, nil))
	testutil.Must(t, err)
	for id, want := range map[meta.UUID]int{first: 1, second: 0} {
		now := decoded(t, topic("orders", id, "", "1"))[0]
		if got := withUntrashed(nil, [][]byte{entry}, map[identity]meta.Object{identityOf(now): now}); len(got) != want {
			t.Errorf("with the id %s: %v", id, got)
		}
	}
}
