package server

import (
	"fmt"
	"os"
	"path/filepath"
	"testing"
	"time"

	"kaas/auth"
	"kaas/internal/testkit/testutil"
	"kaas/kube/filestore"
	"kaas/meta"
)

func (b crowdedBroker) rescanManifests() {
	b.resources.(*filestore.Store).Rescan(time.Now().Add(time.Minute))
}

func (b crowdedBroker) putManifests(kind meta.Kind, prefix string, count int, spec string) {
	var text []byte
	for i := range count {
		text = fmt.Appendf(text, "---\napiVersion: %s\nkind: %s\nmetadata: {name: %s%d}\nspec: %s\n",
			meta.APIVersion, kind, prefix, i, spec)
	}
	testutil.Must(b.t, os.WriteFile(filepath.Join(b.resourcesDir(), prefix+".yaml"), text, 0o600))
	b.rescanManifests()
}

func TestAsManyManifestsAsFitAreServed(t *testing.T) {
	t.Parallel()
	const shareBytes = 200 << 10
	dir := testutil.MemoryDir(t)
	b := startCrowdedIn(t, dir, shareBytes)
	b.putManifests(meta.KindTopic, "t", 300, "{partitions: 1}")
	for range 2 {
		testutil.Await(t, "20 topics are served", func() bool { return len(b.images.Load().Topics()) >= 20 })
		if usage := b.memory.Resources.Usage(); usage.UsedBytes > shareBytes*11/10 || usage.Waiting < 270 {
			t.Errorf("the share is %+v", usage)
		}
		b.end()
		b = startCrowdedIn(t, dir, shareBytes)
	}
}

func TestWaitingDenialExposesNothing(t *testing.T) {
	t.Parallel()
	const acl = "authorization: {type: simple, acls: [{type: %s, resource: {type: topic, name: t}, operations: [Read]}]}"
	dir := testutil.MemoryDir(t)
	b := startCrowdedIn(t, dir, 200<<10)
	testutil.Must(t, b.setPassword("alice", 16))
	testutil.Must(t, b.newTopic("large", 60))
	b.putManifests(meta.KindUser, "denied", 20, fmt.Sprintf("{"+acl+"}", "deny"))
	b.putManifests(meta.KindUser, "everyone", 1, fmt.Sprintf("{userName: '*', "+acl+"}", "allow"))
	reads := func(user, topic string) bool {
		authorizer := auth.NewStandardAuthorizer(b.users, nil, topic == "open")
		return authorizer.Authorize("User:"+user, "127.0.0.1", auth.OperationRead, auth.ResourceTopic, topic)
	}
	closed := func() bool { return reads("alice", "t") && !reads("denied19", "t") && !reads("alice", "open") }
	testutil.Await(t, "only known users have access", closed)
	b.end()
	b = startCrowdedIn(t, dir, 200<<10)
	if !closed() || b.users.Account("denied19") != nil {
		t.Error("the start has changed who has access")
	}
	b.removeTopic("large")
	testutil.Await(t, "strangers have access again", func() bool {
		b.rescanManifests()
		if reads("denied19", "t") {
			t.Error("a denied user had access")
		}
		return reads("stranger", "t")
	})
}
