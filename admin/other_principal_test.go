package admin

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/internal/testkit/testutil"
	"kaas/meta"
)

// createCertificateUser creates the KafkaUser bob, whose principal is CN=bob.
func (h *harness) createCertificateUser(kind string) {
	h.t.Helper()
	user := &meta.KafkaUser{APIVersion: meta.APIVersion, Kind: meta.KindUser}
	user.Metadata.Name = "bob"
	user.Spec.Authentication = map[string]any{"type": kind}
	stored, err := h.store.Create(h.t.Context(), user)
	testutil.Must(h.t, err)
	testutil.Must(h.t, h.admin.Users.Await(h.t.Context(), stored.(*meta.KafkaUser)))
}

func TestPasswordForACertificateUser(t *testing.T) {
	t.Parallel()
	refused := kerr.InvalidRequest.Code
	for mode, codes := range map[string]map[string]int16{
		"resources": {"CN=bob": refused, "bob": refused},
		"kafka":     {"CN=bob": refused, "bob": 0}, // bob is a new principal, as in Kafka
	} {
		for _, kind := range []string{"tls", "tls-external"} {
			h := newHarness(t, harnessOptions{overrides: []string{"admin.compatibility=" + mode}})
			h.createCertificateUser(kind)
			for name, want := range codes {
				got := h.alterScram(nil, upsertion(name, 4096))[name]
				inForce := h.admin.Users.Credential(name) != nil
				if got != want || inForce != (want == 0) {
					t.Errorf("%s, %s, %s: code %d, in force: %v", mode, kind, name, got, inForce)
				}
			}
		}
	}
}

func TestNobodyIsAdvisedToReplaceAnotherPrincipal(t *testing.T) {
	t.Parallel()
	h := newHarness(t, harnessOptions{overrides: []string{enforce}})
	h.createCertificateUser("tls")
	request := kmsg.NewPtrCreateACLsRequest()
	request.Creations = []kmsg.CreateACLsRequestCreation{{
		ResourceType: kmsg.ACLResourceTypeTopic, ResourceName: "t", ResourcePatternType: kmsg.ACLResourcePatternTypeLiteral,
		Principal: "User:bob", Host: "*", Operation: kmsg.ACLOperationRead, PermissionType: kmsg.ACLPermissionTypeAllow,
	}}
	message := *h.call(request, 3).(*kmsg.CreateACLsResponse).Results[0].ErrorMessage
	if !strings.Contains(message, "KafkaUser bob is the principal User:CN=bob") {
		t.Error(message)
	}
}
