package admin

import (
	"context"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/internal/testkit/testutil"
	"kaas/meta"
)

var kafkaModeWithACLs = []string{enforce, "admin.compatibility=kafka"}

func (h *harness) grantRead(user, topic string) int16 {
	h.t.Helper()
	request := kmsg.NewPtrCreateACLsRequest()
	request.Creations = append(request.Creations, acl("User:x TOPIC "+topic+" LITERAL * READ ALLOW"))
	request.Creations[0].Principal = "User:" + user
	return h.call(request, 3).(*kmsg.CreateACLsResponse).Results[0].ErrorCode
}

// revokeAll deletes every ACL and returns how many there were.
func (h *harness) revokeAll() int {
	h.t.Helper()
	request := kmsg.NewPtrDeleteACLsRequest()
	request.Filters = []kmsg.DeleteACLsRequestFilter{{
		ResourceType: kmsg.ACLResourceTypeAny, ResourcePatternType: kmsg.ACLResourcePatternTypeAny, Operation: kmsg.ACLOperationAny, PermissionType: kmsg.ACLPermissionTypeAny,
	}}
	matches := h.call(request, 3).(*kmsg.DeleteACLsResponse).Results[0].MatchingACLs
	for _, match := range matches {
		if match.ErrorCode != 0 {
			h.t.Errorf("deleting an ACL of %s: %s", match.Principal, text(match.ErrorMessage))
		}
	}
	return len(matches)
}

func (h *harness) wantUserResources(want int) {
	h.t.Helper()
	users, _, err := h.store.List(h.t.Context(), meta.KindUser)
	if err != nil || len(users) != want {
		h.t.Fatalf("%d KafkaUsers, want %d: %v", len(users), want, err)
	}
}

func TestACLsCreateAndRemoveTheirUser(t *testing.T) {
	t.Parallel()
	h := newHarness(t, harnessOptions{overrides: kafkaModeWithACLs})
	names := []string{"alice", "*", "CN=orders, O=Example\\, Inc.", "true", "a\nkind: Secret", "../x"}
	for _, name := range names {
		if code := h.grantRead(name, "t"); code != 0 || h.admin.Users.Account(name) == nil {
			t.Errorf("%q: code %d, account %v", name, code, h.admin.Users.Account(name))
		}
	}
	if code := h.grantRead("\xff", "t"); code != kerr.InvalidRequest.Code {
		t.Errorf("a name that is not UTF-8: code %d", code)
	}
	h.wantUserResources(len(names))
	if removed, left := h.revokeAll(), h.describeACLs(3, anyACL()); removed != len(names) || len(left) > 0 {
		t.Errorf("%d ACLs were removed, and these are left: %v", removed, left)
	}
	h.wantUserResources(0)
}

func TestUsersThatAreNotRemoved(t *testing.T) {
	t.Parallel()
	h := newHarness(t, harnessOptions{overrides: kafkaModeWithACLs})
	h.mustCreateUser("declared", "")
	h.grantRead("declared", "t")
	edits := map[string]string{
		"adopted":  `{"metadata":{"annotations":{"kaas.io/created-by":null}}}`,
		"applied":  `{"metadata":{"annotations":{"kubectl.kubernetes.io/last-applied-configuration":"{}"}}}`,
		"labelled": `{"metadata":{"labels":{"team":"a"}}}`,
		"limited":  `{"metadata":{"annotations":{"kaas.io/quota-override":"producer_byte_rate=1"}}}`,
		"login":    `{"spec":{"authentication":{"type":"scram-sha-512"}}}`,
	}
	for name, patch := range edits {
		h.grantRead(name, "t")
		_, err := h.store.Patch(t.Context(), meta.KindUser, name, []byte(patch))
		testutil.Must(t, err)
	}
	h.revokeAll()
	h.wantUserResources(1 + len(edits))
}

// racingStore lets another writer in just before the first deletion.
type racingStore struct {
	meta.ResourceStore
	race func()
}

func (s racingStore) DeleteUnchanged(ctx context.Context, object meta.Object) error {
	s.race()
	return s.ResourceStore.DeleteUnchanged(ctx, object)
}

func TestRemovalKeepsAConcurrentEdit(t *testing.T) {
	t.Parallel()
	h := newHarness(t, harnessOptions{overrides: kafkaModeWithACLs, wrap: func(store meta.ResourceStore) meta.ResourceStore {
		return racingStore{store, sync.OnceFunc(func() {
			if _, err := store.Patch(t.Context(), meta.KindUser, "alice", []byte(`{"spec":{"authentication":{"type":"scram-sha-512"}}}`)); err != nil {
				t.Error(err)
			}
		})}
	}})
	h.grantRead("alice", "t")
	h.revokeAll()
	if account := h.admin.Users.Account("alice"); account == nil || account.Type != "scram-sha-512" || len(account.ACLs) > 0 {
		t.Errorf("alice is %+v", account)
	}
}

func TestConcurrentCreationsOfOneUser(t *testing.T) {
	t.Parallel()
	h := newHarness(t, harnessOptions{overrides: kafkaModeWithACLs})
	holder := &meta.KafkaUser{APIVersion: meta.APIVersion, Kind: meta.KindUser, Metadata: meta.ObjectMeta{Name: "alice"}, Spec: meta.KafkaUserSpec{UserName: "bob"}}
	_, err := h.store.Create(t.Context(), holder) // it has the resource name that alice would get
	testutil.Must(t, err)
	var clients sync.WaitGroup
	for _, topic := range []string{"a", "b", "c", "d"} {
		clients.Go(func() {
			if code := h.grantRead("alice", topic); code != 0 {
				t.Errorf("topic %s: code %d", topic, code)
			}
		})
	}
	clients.Wait()
	h.wantUserResources(2)
	if account := h.admin.Users.Account("alice"); account == nil || len(account.ACLs) != 4 {
		t.Errorf("alice is %+v", account)
	}
}

func TestFiltersForResourceTypesOfKafkaOnly(t *testing.T) {
	t.Parallel()
	h := newHarness(t, harnessOptions{overrides: kafkaModeWithACLs})
	h.grantRead("alice", "t")
	for _, resource := range []kmsg.ACLResourceType{kmsg.ACLResourceTypeDelegationToken, kmsg.ACLResourceTypeUser} {
		filter := anyACL()
		filter.ResourceType = resource
		if listed := h.describeACLs(3, filter); len(listed) > 0 {
			t.Errorf("%s: %v", resource, listed)
		}
	}
}

func TestNewUserWithoutACLsIsWrittenOnce(t *testing.T) {
	t.Parallel()
	h := newHarness(t, harnessOptions{overrides: kafkaModeWithACLs, quotas: true})
	if got := h.alterQuotas(1, false, quotaChange("alice", map[string]float64{"producer_byte_rate": 1})); !equalCodes(got, 0) {
		t.Fatal(got)
	}
	created, err := h.store.Get(t.Context(), meta.KindUser, "alice")
	testutil.Must(t, err)
	status := created.(*meta.KafkaUser).Status
	if status.ObservedGeneration != 1 || len(status.Conditions) != 1 || status.Conditions[0].Status != "True" {
		t.Errorf("the status is left to the reconciler: %+v", status)
	}
}
