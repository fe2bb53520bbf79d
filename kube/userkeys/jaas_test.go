package userkeys

import (
	"context"
	"errors"
	"maps"
	"strings"
	"testing"

	apierrors "k8s.io/apimachinery/pkg/api/errors"

	"kaas/internal/testkit/testutil"
	"kaas/kube"
)

func (f *fakeAPI) setSecretKey(ctx context.Context, s *secret, key string, value []byte) (string, error) {
	stored, err := f.putSecret(ctx, withKey(s, key, string(value)))
	if err != nil {
		return "", err
	}
	return stored.ResourceVersion, nil
}

func withKey(s *secret, key, value string) *secret {
	changed := *s
	changed.Data = maps.Clone(s.Data)
	changed.Data[key] = []byte(value)
	return &changed
}

func TestJAASLineFollowsThePassword(t *testing.T) {
	c := newCluster(t)
	c.startOperator()
	c.create("u", "")
	c.awaitReason("u", "Reconciled")
	edit := func(password, wantLine string) {
		t.Helper()
		c.setSecret("u", withKey(c.secret("u"), "password", password))
		c.awaitLogin("u", password)
		if got := string(c.secret("u").Data[kube.JAASKey]); got != wantLine {
			t.Errorf("with %q the line is %s, want %s", password, got, wantLine)
		}
	}
	edit("first", kube.JAASLine("u", "first"))
	edit("second", kube.JAASLine("u", "second"))

	c.api.locked(func() {
		c.api.refuse = func(s *secret) error {
			if s.Name != "u" {
				return nil
			}
			return apierrors.NewForbidden(secretResource.GroupResource(), s.Name, errors.New("no"))
		}
	})
	edit("third", kube.JAASLine("u", "second"))
	testutil.Await(t, "the status names the line", func() bool {
		return strings.Contains(c.awaitReason("u", "Reconciled").Message, "has a former password")
	})

	c.api.locked(func() { c.api.refuse = nil })
	c.setSecret("u", withKey(c.secret("u"), kube.JAASKey, kube.JAASLine("u", "mine")))
	edit("fourth", kube.JAASLine("u", "mine"))
}
