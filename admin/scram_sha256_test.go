package admin

import (
	"fmt"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/auth"
	"kaas/auth/scram"
	"kaas/meta"
)

func TestCredentialsOfBothMechanisms(t *testing.T) {
	t.Parallel()
	h := newHarness(t, harnessOptions{overrides: []string{
		"admin.compatibility=kafka", "listeners=SASL_PLAINTEXT://127.0.0.1:0", "sasl.enabled.mechanisms=SCRAM-SHA-256,SCRAM-SHA-512",
	}})
	keys, err := auth.NewScramKeys("secret")
	if err != nil {
		t.Fatal(err)
	}
	for _, name := range []string{"rotated", "leaver"} {
		user := &meta.KafkaUser{APIVersion: meta.APIVersion, Kind: meta.KindUser, Metadata: meta.ObjectMeta{Name: name}}
		user.Spec.Authentication = map[string]any{"type": auth.TypeScramSHA512, "scram": keys}
		stored, err := h.store.Create(t.Context(), user)
		if err != nil {
			t.Fatal(err)
		}
		if err := h.admin.Users.Await(t.Context(), stored.(*meta.KafkaUser)); err != nil {
			t.Fatal(err)
		}
	}
	for i, step := range []struct {
		user        string
		set, remove int8
		code        int16
		left        string
	}{
		{user: "new", remove: mechanismSHA512, code: kerr.ResourceNotFound.Code, left: "[]"},
		{user: "new", set: mechanismSHA256, left: "[1]"},
		{user: "new", remove: mechanismSHA512, code: kerr.ResourceNotFound.Code, left: "[1]"},
		{user: "new", set: mechanismSHA512, left: "[1 2]"},
		{user: "new", remove: mechanismSHA512, left: "[1]"},
		{user: "new", set: mechanismSHA512, remove: mechanismSHA256, left: "[2]"},
		{user: "new", remove: 3, code: kerr.UnsupportedSaslMechanism.Code, left: "[2]"},
		{user: "new", remove: mechanismSHA512, left: "[]"},
		// Keys derived from one password end together.
		{user: "rotated", set: mechanismSHA512, left: "[2]"},
		{user: "leaver", remove: mechanismSHA256, code: kerr.InvalidRequest.Code, left: "[1 2]"},
		{user: "leaver", remove: mechanismSHA512, left: "[]"},
	} {
		request := kmsg.NewPtrAlterUserSCRAMCredentialsRequest()
		if step.remove != 0 {
			request.Deletions = append(request.Deletions, kmsg.AlterUserSCRAMCredentialsRequestDeletion{Name: step.user, Mechanism: step.remove})
		}
		if u := upsertion(step.user, scram.MinIterations); step.set != 0 {
			if u.Mechanism = step.set; step.set == mechanismSHA256 {
				u.SaltedPassword = u.SaltedPassword[:scram.KeyBytesSHA256]
			}
			request.Upsertions = append(request.Upsertions, u)
		}
		code := h.call(request, 0).(*kmsg.AlterUserSCRAMCredentialsResponse).Results[0].ErrorCode
		describe := kmsg.NewPtrDescribeUserSCRAMCredentialsRequest()
		describe.Users = append(describe.Users, kmsg.DescribeUserSCRAMCredentialsRequestUser{Name: step.user})
		var left []int8
		for _, info := range h.call(describe, 0).(*kmsg.DescribeUserSCRAMCredentialsResponse).Results[0].CredentialInfos {
			left = append(left, info.Mechanism)
		}
		if code != step.code || fmt.Sprint(left) != step.left {
			t.Fatalf("step %d %+v: code %d, mechanisms %v", i, step, code, left)
		}
	}
	if h.admin.Users.Account("new") != nil {
		t.Error("a user that a request created outlives its last credential")
	}
}

// Init scripts set both mechanisms at once, whichever the listeners have.
func TestKafkaModeStoresAMechanismWithoutAListener(t *testing.T) {
	t.Parallel()
	h := newHarness(t, harnessOptions{overrides: []string{"admin.compatibility=kafka"}})
	sha512 := upsertion("alice", scram.MinIterations)
	sha256 := sha512
	sha256.Mechanism = mechanismSHA256
	sha256.SaltedPassword = sha256.SaltedPassword[:scram.KeyBytesSHA256]
	if codes := h.alterScram(nil, sha256, sha512); codes["alice"] != 0 {
		t.Fatal(codes)
	}
	if described := h.admin.credentialInfos(h.admin.Users.Account("alice")); len(described) != 2 {
		t.Errorf("described %v", described)
	}
}
