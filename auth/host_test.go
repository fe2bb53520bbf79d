package auth

import (
	"errors"
	"slices"
	"strings"
	"testing"

	"kaas/meta"
)

func TestHostsMatchAsAddresses(t *testing.T) {
	const (
		four      = "192.0.2.0 192.0.2.7 ::ffff:192.0.2.7 192.0.2.255"
		one       = "192.0.2.7 ::ffff:192.0.2.7"
		linkLocal = "fe80::1%eth0 fe80::1%eth1"
		six       = "::1 2001:db8::a " + linkLocal
	)
	clients := append(strings.Fields(four+" 192.0.3.0 "+six), "")
	for host, matching := range map[string]string{
		"192.0.2.7": one, "192.0.2.7/32": one, "::ffff:192.0.2.7": one, "0:0:0:0:0:FFFF:c000:207": one,
		"192.0.2.0/24": four, "192.0.2.99/24": four, "192.000.002.000/24": four,
		"0.0.0.0/0": four + " 192.0.3.0", "::/0": six,
		"0:0:0:0:0:0:0:1": "::1", "[::1]": "::1", "::0.0.0.1": "::1", "::1/128": "::1",
		"2001:0DB8:0000:0000:0000:0000:0000:000A": "2001:db8::a", "2001:db8::/32": "2001:db8::a",
		"fe80::1": linkLocal, "fe80::/10": linkLocal, "fe80::%1/64": linkLocal,
		"localhost": "", "192.0.2.*": "", "192.0.2.0/33": "",
	} {
		if err := CheckHost(host); (err != nil) != (matching == "") {
			t.Errorf("CheckHost(%q) = %v", host, err)
		}
		write := allow(ResourceTopic, "t", PatternPrefixed, OperationWrite)
		a := NewStandardAuthorizer(directoryOf(
			&User{Name: "allowed", ACLs: []ACL{from(host, write)}},
			&User{Name: "denied", ACLs: []ACL{write, deny(from(host, write))}},
		), nil, false)
		for _, client := range clients {
			matches := slices.Contains(strings.Fields(matching), client)
			for principal, want := range map[string]bool{"User:allowed": matches, "User:denied": !matches} {
				var got bool
				allocations := testing.AllocsPerRun(10, func() {
					got = a.Authorize(principal, client, OperationWrite, ResourceTopic, "t")
				})
				byType := a.AuthorizeByResourceType(principal, client, OperationWrite, ResourceTopic)
				if got != want || byType != want || allocations > 0 {
					t.Errorf("%s for %s, from %q: %v, by type %v, with %v allocations; want %v",
						principal, host, client, got, byType, allocations, want)
				}
			}
			explained := a.Explain("User:allowed", client, OperationWrite, ResourceTopic, "t")
			if (len(explained.Bindings) == 1) != matches {
				t.Errorf("%s from %q is explained by %v", host, client, explained.Bindings)
			}
		}
	}
}

func TestZoneNarrowsOnlyAnAllowance(t *testing.T) {
	t.Parallel()
	acl := from("fe80:0:0:0:0:0:0:1%eth0", allow(ResourceTopic, "t", PatternLiteral, OperationRead))
	denial := deny(acl)
	for client, allowed := range map[string]bool{"fe80::1%eth0": true, "fe80::1%eth1": false} {
		host := &clientHost{text: client}
		if acl.appliesTo(host) != allowed || !denial.appliesTo(host) {
			t.Errorf("%s: allowed %v, denied %v", client, acl.appliesTo(host), denial.appliesTo(host))
		}
	}
}

func TestMalformedSubnets(t *testing.T) {
	t.Parallel()
	for _, host := range []string{
		"/", "*/8", "/192.0.2.7", "192.0.2.0/", "192.0.2.0/33", "192.0.2.0/-1", "192.0.2.0/+8", "192.0.2/24",
		"192.0.2.256/24", "192.0.2.0/255.255.255.0", " 192.0.2.0/24", "192.0.2.0/24,192.0.3.0/24",
		"192.0.2.0/024", "::/129", "::/256", "::ffff:192.0.2.0/120", "app.example/24",
	} {
		if err := CheckHost(host); !errors.Is(err, ErrMalformedSubnet) {
			t.Errorf("%q: %v", host, err)
		}
	}
}

func TestFiltersCompareHostsAsText(t *testing.T) {
	t.Parallel()
	for stored, other := range map[string]string{"192.0.2.0/24": "192.0.2.7", "0:0:0:0:0:0:0:1": "::1"} {
		for _, asked := range []string{stored, other} {
			filter := Filter{ResourceAny, nil, PatternMatch, nil, &asked, OperationAny, PermissionAny}
			if got := filter.Matches(&Binding{Host: stored}); got != (asked == stored) {
				t.Errorf("the filter %s on %s: %v", asked, stored, got)
			}
		}
	}
}

func TestMalformedDenialIsToleratedOnlyIfStored(t *testing.T) {
	t.Parallel()
	const spec = `{"authorization": {"acls": [
		{"resource": {"type": "topic", "name": "*"}, "operation": "Read"},
		{"resource": {"type": "topic", "name": "secret"}, "operation": "Read", "type": "deny"},
		{"resource": {"type": "topic", "name": "t"}, "operation": "Read", "type": "deny", "host": "192.0.2.0/33"}]}}`
	expect := func(d *Directory, user string, want ...string) {
		t.Helper()
		got := slices.DeleteFunc([]string{"other", "secret", "t"}, func(topic string) bool {
			a := NewStandardAuthorizer(d, nil, false)
			return !a.Authorize(UserPrefix+user, "192.0.2.7", OperationRead, ResourceTopic, topic)
		})
		if !slices.Equal(got, want) {
			t.Errorf("%s may read %q, want %q", user, got, want)
		}
	}
	store := newStore(t)
	object, err := store.Create(t.Context(), userFrom(t, "stored", spec))
	accepted := awaited(t, startDirectory(t, store), object, err)
	expect(startDirectory(t, store), "stored") // no release has accepted it yet
	accepted.Status.ObservedGeneration = accepted.Metadata.Generation
	accepted.Status.Conditions = []meta.Condition{{Type: meta.ConditionReady, Status: "True", Reason: "Reconciled"}}
	object, err = store.UpdateStatus(t.Context(), accepted)
	d := startDirectory(t, store)
	stored := awaited(t, d, object, err)
	object, err = store.Create(t.Context(), userFrom(t, "new", spec))
	refused := awaited(t, d, object, err)
	expect(d, "stored", "other", "t")
	expect(d, "new")

	refused.Status.Conditions = []meta.Condition{{Type: meta.ConditionReady, Status: "False", Reason: "InvalidSpec"}}
	if _, err := store.UpdateStatus(t.Context(), refused); err != nil {
		t.Fatal(err)
	}
	expect(startDirectory(t, store), "new")
	if _, err := RemoveBindings(refused, nil, func(*Binding) bool { return true }); !errors.Is(err, ErrMalformedSubnet) {
		t.Errorf("a change of a spec that is not in force: %v", err)
	}

	stored.Spec = userFrom(t, "stored", strings.Replace(spec, "/33", "/34", 1)).Spec
	object, err = store.Update(t.Context(), stored)
	awaited(t, d, object, err)
	expect(d, "stored", "other")
	expect(startDirectory(t, store), "stored") // the status is about the earlier spec
}
