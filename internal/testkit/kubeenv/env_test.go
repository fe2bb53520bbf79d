//go:build kubernetes

package kubeenv

import (
	"os/exec"
	"path/filepath"
	"slices"
	"testing"
)

func TestServiceAccountHasOnlyItsRulesAndIsAudited(t *testing.T) {
	must := func(err error) {
		t.Helper()
		if err != nil {
			t.Fatal(err)
		}
	}
	e, err := Start(Options{Audit: true})
	must(err)
	defer e.Stop()
	namespace, err := e.Namespace(t.Context())
	must(err)
	account, err := e.ServiceAccount(t.Context(), namespace, "reader", Rule{APIGroups: []string{"kaas.io"}, Resources: []string{"kafkatopics"}, Verbs: []string{"list"}})
	must(err)
	for resource, allowed := range map[string]bool{"kafkatopics": true, "secrets": false} {
		out, err := exec.Command(filepath.Join(e.Bin, "kubectl"), "--kubeconfig="+account.Kubeconfig, "--cache-dir="+t.TempDir(), "get", resource).CombinedOutput()
		if (err == nil) != allowed {
			t.Errorf("listing %s: %v, want allowed=%v\n%s", resource, err, allowed, out)
		}
	}
	requests, err := e.Requests(account.User)
	must(err)
	if !slices.ContainsFunc(requests, func(r Request) bool { return r.Verb == "list" && r.Resource == "kafkatopics" }) {
		t.Errorf("the audit log lacks the list of kafkatopics: %v", requests)
	}
}
