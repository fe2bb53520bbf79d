package kube_test

import (
	"encoding/base64"
	"fmt"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"kaas/internal/testkit/testutil"
	"kaas/kube"
	"kaas/meta"
	"kaas/meta/jaas"
)

func TestJAASLineFollowsThePassword(t *testing.T) {
	t.Parallel()
	h := newUserHarness(t)
	h.file("u.yaml", userManifest("u", `{authentication: {type: scram-sha-512}}`))
	h.await("u", "with keys", func(u *meta.KafkaUser) bool { return u.Status.PasswordCheck != nil })
	line := func() string {
		object, err := h.store.Get(t.Context(), meta.KindSecret, "u")
		testutil.Must(t, err)
		text, _ := object.(*meta.Secret).Value(kube.JAASKey)
		return text
	}
	edit := func(password, oldLine string, mode os.FileMode) string {
		t.Helper()
		field := fmt.Sprintf("  %s: %q\n", kube.JAASKey, oldLine)
		if password == "encoded" {
			field = fmt.Sprintf("data:\n  %s: %s\n", kube.JAASKey, base64.StdEncoding.EncodeToString([]byte(oldLine)))
		}
		draft := filepath.Join(t.TempDir(), "draft")
		testutil.Must(t, os.WriteFile(draft, fmt.Appendf(nil, "apiVersion: v1\nkind: Secret\nmetadata:\n  name: u\n  annotations: {%s: u}\nstringData:\n  password: %q\n%s",
			meta.UserAnnotation, password, field), mode))
		testutil.Must(t, os.Rename(draft, filepath.Join(h.dir, "secret-u.yaml")))
		h.await("u", "with the password "+password, func(u *meta.KafkaUser) bool { return accepts(u, password) })
		return line()
	}
	for _, password := range []string{"first", `a"b\n'; é`, "encoded", "last\n"} {
		got := edit(password, line(), 0o600)
		if entry, err := jaas.Parse(got); err != nil || entry.Options["password"] != password || strings.Contains(got, "\n") {
			t.Errorf("with %q the line is %s: %v", password, got, err)
		}
	}
	if before := line(); edit("read-only", before, 0o400) != before {
		t.Error("a read-only file was changed")
	}
	for i, own := range []string{kube.JAASLine("u", "mine"), strings.Replace(kube.JAASLine("u", "own 0"), "scram.Scram", "plain.Plain", 1), ""} {
		if got := edit(fmt.Sprint("own ", i), own, 0o600); got != own {
			t.Errorf("the user's line %q became %q", own, got)
		}
	}
}
