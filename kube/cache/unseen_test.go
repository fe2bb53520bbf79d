package cache

import (
	"errors"
	"testing"

	"kaas/internal/testkit/testutil"
	"kaas/meta"
)

func ofTeam[T meta.Object](object T) T {
	object.Meta().Name, object.Meta().Namespace = "shop/"+object.Meta().Name, "shop"
	return object
}

func TestUnseenTopicKeepsItsNameAndRecords(t *testing.T) {
	for name, reason := range map[string]error{"forbidden": meta.ErrForbidden, "crowded": errors.New("crowded")} {
		t.Run(name, func(t *testing.T) {
			orders, deleted := ofTeam(topic("orders", "a", 1, 1)), ofTeam(topic("deleted", "b", 2, 1))
			f := newFixture(t, orders, deleted)
			f.start()
			f.sync(meta.KindTopic, []meta.Object{topic("orders", "rival", 3, 1), topic("other", "c", 4, 1)}, map[string]error{"shop": reason})
			f.retry()
			f.mustServe("other:4x1 deleted:2x1 orders:1x1")
			if f.MayClean(orders) || !f.MayClean(f.Topic("other")) {
				t.Error("retention must pause for the unseen topic alone")
			}

			f.event(meta.Added, deleted)
			f.event(meta.Deleted, deleted)
			f.mustBeGone(2, causeRemoved)

			f.sync(meta.KindTopic, []meta.Object{orders}, nil)
			f.mustServe("orders:1x1")
			if !f.MayClean(orders) {
				t.Error("retention does not resume")
			}
		})
	}
}

func TestRecordsOfAnUnknownOwnerWaitForAForbiddenNamespace(t *testing.T) {
	f := newFixture(t)
	f.data = []Partition{{Topic: "orders", TopicID: id(1)}}
	f.start()
	rival := topic("orders", "rival", 2, 1)
	f.sync(meta.KindTopic, nil, map[string]error{"shop": meta.ErrForbidden})
	f.writeMu.Lock()
	defer f.writeMu.Unlock()
	if held, wanted := f.whyItWaits(&decisions{}, "orders", rival); held == "" || wanted != nil {
		t.Errorf("the resource is held back with %q, and asked for %+v", held, wanted)
	}
}

func TestUsersOfAForbiddenNamespaceStay(t *testing.T) {
	f := newFixture(t, ofTeam(&meta.KafkaUser{Metadata: meta.ObjectMeta{Name: "app", UID: "a"}}))
	f.start()
	for gone, unseen := range []map[string]error{{"shop": meta.ErrForbidden}, nil} {
		f.sync(meta.KindUser, nil, unseen)
		users, _, err := f.List(t.Context(), meta.KindUser)
		testutil.Must(t, err)
		if len(users) != 1-gone {
			t.Errorf("without %v the users are %v", unseen, users)
		}
	}
}
