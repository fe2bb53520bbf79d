package apistore

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"kaas/internal/testkit/testutil"
	"kaas/meta"
)

const refusedStatus = `{"observedGeneration":1,"conditions":[{"type":"Ready","status":"False"}]}`

// bulky counts as about 200 KiB.
func bulky(t *testing.T, kind meta.Kind, namespace, name, spec, status string) *item {
	decoded, err := home.decode(kind, fmt.Appendf(nil,
		`{"metadata":{"namespace":%q,"name":%q,"uid":%[2]q,"resourceVersion":"1","generation":1,"annotations":{"a":%q}},"spec":%s,"status":%s}`,
		namespace, name, strings.Repeat("x", 64<<10), spec, status))
	testutil.Must(t, err)
	return decoded
}

func TestBacklogIsBoundedAndCostsOnlyItsNamespace(t *testing.T) {
	c := newKindCache(meta.KindTopic, []string{allNamespaces})
	add := func(namespace, name, status string) {
		c.apply(allNamespaces, bulky(t, meta.KindTopic, namespace, name, "{}", status), false)
	}
	add("shop", "served", fmt.Sprintf(`{"topicId":%q}`, meta.NewUUID()))
	add("shop", "waiting", "{}")
	add("zoo", "refused", refusedStatus)
	_, _, before := c.snapshot()
	for i := range 60 {
		add("shop", fmt.Sprint("refused", i), refusedStatus)
	}
	objects, unseen, _ := c.snapshot()
	if len(objects) > 30 || len(unseen) != 1 || unseen["shop"] == nil {
		t.Errorf("the cache has %d objects, and lacks some of %v", len(objects), unseen)
	}
	for _, name := range []string{"shop/served", "shop/waiting", "zoo/refused"} {
		if c.lookup(name) == nil {
			t.Errorf("%s is left out", name)
		}
	}
	if changes, _, remembered := c.changesAfter(before); remembered {
		t.Errorf("a watcher gets %d changes, and takes what is left out for deleted", len(changes))
	}
	c.replace(allNamespaces, nil, nil, "2")
	if _, unseen, _ := c.snapshot(); len(unseen) > 0 {
		t.Errorf("after a complete list the cache lacks some of %v", unseen)
	}
}

func TestUsersThatMatterAreNoBacklog(t *testing.T) {
	const allows, denies = `{"authorization":{"acls":[{"type":"allow"}]}}`, `{"authorization":{"acls":[{"type":"Deny"}]}}`
	for _, c := range []struct {
		namespace, spec, status string
		openWithoutACL, backlog bool
	}{
		{"shop", allows, refusedStatus, false, true},
		{"shop", allows, "{}", false, true},
		{"home", allows, refusedStatus, false, true},
		{"home", allows, "{}", false, false},
		{"shop", allows, refusedStatus, true, false},
		{"shop", denies, refusedStatus, false, false},
		{"shop", allows, `{"secret":"s"}`, false, false},
		{"shop", allows, strings.Replace(refusedStatus, "False", "True", 1), false, false},
	} {
		rule := backlogRule{ownNamespace: "home", everyACLRestricts: c.openWithoutACL}
		if bytes := rule.bytesOf(bulky(t, meta.KindUser, c.namespace, "u", c.spec, c.status).object); (bytes > 0) != c.backlog {
			t.Errorf("%+v counts as %d bytes", c, bytes)
		}
	}
}

func TestForbiddenNamespaceFailsNoList(t *testing.T) {
	c := newKindCache(meta.KindTopic, []string{"home", "shop"})
	c.setState("home", true, nil)
	c.replace("shop", []*item{bulky(t, meta.KindTopic, "shop", "a", "{}", "{}")}, nil, "1")
	mustEndWatches := func(change func()) {
		t.Helper()
		_, _, before := c.snapshot()
		change()
		if _, _, remembered := c.changesAfter(before); remembered {
			t.Error("watchers do not list again")
		}
	}
	mustEndWatches(func() { c.forbid("shop", meta.ErrForbidden) })
	c.setState("shop", false, meta.ErrForbidden)
	testutil.Must(t, c.awaitCurrent(t.Context(), nil))
	if objects, unseen, _ := c.snapshot(); len(objects) > 0 || !errors.Is(unseen["shop"], meta.ErrForbidden) {
		t.Errorf("the cache has %v, and lacks some of %v", objects, unseen)
	}
	mustEndWatches(func() { c.replace("shop", nil, nil, "2") })
}
