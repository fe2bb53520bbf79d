package console

import (
	"cmp"
	"fmt"
	"maps"
	"net/http"
	"net/netip"
	"slices"
	"strconv"
	"strings"

	"kaas/auth"
	"kaas/auth/quota"
)

func (c *Console) accounts() []*auth.Account {
	if c.Users == nil {
		return nil
	}
	return c.Users.Accounts()
}

func (c *Console) users(p *page) error {
	p.section("Users", "users")
	if p.denies(auth.OperationDescribe, auth.ResourceCluster, auth.ClusterName) {
		return nil
	}
	columns := []column[*auth.Account]{
		textColumn("User", func(a *auth.Account) string { return a.Name }),
		textColumn("Logs in with", loginsOf),
		countColumn("ACLs", func(a *auth.Account) int64 { return int64(len(a.Bindings())) }).
			linked(func(a *auth.Account) string { return link("acls", "q", auth.UserPrefix+a.Name) }),
		textColumn("Role", func(a *auth.Account) string {
			return toneIf(slices.Contains(c.Config.SuperUserList(), auth.UserPrefix+a.Name), "super user")
		}),
		textColumn("KafkaUser", func(a *auth.Account) string { return a.Resource }),
		textColumn("Clients", func(*auth.Account) string { return "show" }).
			linked(func(a *auth.Account) string { return link("clients", "user", auth.UserPrefix+a.Name) }),
	}
	rows := matching(c.accounts(), p.Query, func(a *auth.Account) string { return a.Name })
	p.Tables = []*table{pagedTable("users", "", p.Query, rows, columns...).ifEmpty(p.noMatchOr("There is no KafkaUser. Users from a JAAS line or a token are not listed."))}
	return nil
}

func loginsOf(a *auth.Account) string {
	var logins []string
	for name, has := range map[string]bool{"SCRAM-SHA-512": a.Credential != nil, "SCRAM-SHA-256": a.CredentialSHA256 != nil, "certificate": a.Type == auth.TypeTLS} {
		if has {
			logins = append(logins, name)
		}
	}
	slices.Sort(logins)
	return cmp.Or(strings.Join(logins, ", "), "no password")
}

var (
	checkedResources  = []auth.ResourceType{auth.ResourceTopic, auth.ResourceGroup, auth.ResourceCluster, auth.ResourceTransactionalID}
	checkedOperations = []auth.Operation{
		auth.OperationRead, auth.OperationWrite, auth.OperationCreate, auth.OperationDelete, auth.OperationAlter, auth.OperationDescribe,
		auth.OperationDescribeConfigs, auth.OperationAlterConfigs, auth.OperationClusterAction, auth.OperationIdempotentWrite, auth.OperationTwoPhaseCommit,
	}
)

func namesOf[T fmt.Stringer](values []T) (names []string) {
	for _, v := range values {
		names = append(names, v.String())
	}
	return names
}

func (c *Console) acls(p *page) error {
	p.section("ACLs", "acls")
	if p.denies(auth.OperationDescribe, auth.ResourceCluster, auth.ClusterName) {
		return nil
	}
	p.Form = newForm("acls", "Check", p.Query,
		field{Name: "user", Label: "May the user", Hint: "billing", Size: 16},
		field{Name: "operation", Label: "do", Options: namesOf(checkedOperations)},
		field{Name: "type", Label: "on the", Options: namesOf(checkedResources)},
		field{Name: "resource", Label: "named", Hint: "orders", Wide: true},
		field{Name: "host", Label: "from the address", Hint: "any other", Size: 15})
	if !c.Config.EnforcesACLs() {
		p.notice("ACLs have no effect, because authorizer.class.name is not set.")
	}
	if p.Query.Has("user") {
		if err := c.checkAccess(p); err != nil {
			return p.refuse(http.StatusBadRequest, "Cannot check: %v.", err)
		}
	}
	var rows []auth.Binding
	for _, a := range c.accounts() {
		rows = append(rows, a.Bindings()...)
	}
	rows = matching(rows, p.Query, func(b auth.Binding) string {
		return b.Principal + " " + b.Resource.Type.String() + " " + b.Resource.Name
	})
	p.Tables = append(p.Tables, pagedTable("acls", "All ACLs", p.Query, rows, bindingColumns()...).ifEmpty(p.noMatchOr("No ACLs yet.")))
	return nil
}

// checkAccess answers the form with the broker's own authorizer.
func (c *Console) checkAccess(p *page) error {
	op, resource := slices.Index(namesOf(checkedOperations), p.Query.Get("operation")), slices.Index(namesOf(checkedResources), p.Query.Get("type"))
	user, name, host := strings.TrimPrefix(strings.TrimSpace(p.Query.Get("user")), auth.UserPrefix), p.Query.Get("resource"), strings.TrimSpace(p.Query.Get("host"))
	switch {
	case op < 0 || resource < 0:
		return fmt.Errorf("choose an operation and a type of resource from the lists")
	case checkedResources[resource] == auth.ResourceCluster:
		name = auth.ClusterName
	case checkedResources[resource] == auth.ResourceTopic:
		name = strings.TrimSpace(name)
	}
	if user == "" || name == "" {
		return fmt.Errorf("give the names of the user and of the resource")
	}
	if host != "" {
		address, err := netip.ParseAddr(host)
		if err != nil {
			return fmt.Errorf("%.100q is not an IP address", host)
		}
		host = address.Unmap().String()
	}
	e, why := auth.Explanation{Allowed: true}, "there is no authorizer"
	if explainer, ok := c.Authorizer.(*auth.StandardAuthorizer); ok {
		e = explainer.Explain(auth.UserPrefix+user, host, checkedOperations[op], checkedResources[resource], name)
		why = reasonOf(e)
	}
	verdict := fact{Title: "Answer", Value: "Denied", Tone: "bad"}
	if e.Allowed {
		verdict.Value, verdict.Tone = "Allowed", "good"
	}
	p.Facts = []fact{verdict, {Title: "Because", Value: why, Tone: "sentence"}}
	if len(e.Bindings) > 0 {
		p.Tables = []*table{pagedTable("matching", "ACLs that match", p.Query, e.Bindings, bindingColumns()...)}
	}
	return nil
}

func reasonOf(e auth.Explanation) string {
	switch {
	case e.SuperUser:
		return "the user is in super.users"
	case len(e.Bindings) == 0 && e.Allowed:
		return "the resource has no ACL, and allow.everyone.if.no.acl.found is set"
	case len(e.Bindings) == 0:
		return "no ACL allows it"
	case e.Allowed:
		return "an ACL allows it, and none denies it"
	}
	return "an ACL denies it, and a denial wins"
}

func bindingColumns() []column[auth.Binding] {
	return []column[auth.Binding]{
		textColumn("Principal", func(b auth.Binding) string { return b.Principal }),
		textColumn("Permission", func(b auth.Binding) string { return b.Permission.String() }).
			toned(func(b auth.Binding) string { return cmp.Or(toneIf(b.Permission == auth.PermissionDeny, "bad"), "good") }),
		textColumn("Operation", func(b auth.Binding) string { return b.Operation.String() }),
		textColumn("Type", func(b auth.Binding) string { return b.Resource.Type.String() }),
		textColumn("Name", func(b auth.Binding) string { return b.Resource.Name }),
		textColumn("Pattern", func(b auth.Binding) string { return b.Resource.Pattern.String() }),
		textColumn("Host", func(b auth.Binding) string { return b.Host }),
	}
}

type quotaRow struct {
	quota.Entity
	key   string
	value float64
}

func (c *Console) quotas(p *page) error {
	p.section("Quotas", "quotas")
	if p.denies(auth.OperationDescribeConfigs, auth.ResourceCluster, auth.ClusterName) {
		return nil
	}
	var rows []quotaRow
	for entity, values := range c.Admin.QuotasInForce() {
		for _, key := range slices.Sorted(maps.Keys(values)) {
			rows = append(rows, quotaRow{entity, key, values[key]})
		}
	}
	slices.SortStableFunc(rows, func(a, b quotaRow) int {
		return cmp.Or(cmp.Compare(a.User.Shown(), b.User.Shown()), cmp.Compare(a.ClientID.Shown(), b.ClientID.Shown()), cmp.Compare(a.IP.Shown(), b.IP.Shown()))
	})
	rows = matching(rows, p.Query, func(r quotaRow) string { return r.String() + " " + r.key })
	value := numberColumn("Per broker", formatShort, func(r quotaRow) float64 { return r.value })
	value.text = quotaRow.text
	p.Tables = []*table{pagedTable("quotas", "", p.Query, rows,
		textColumn("User", func(r quotaRow) string { return r.User.Shown() }),
		textColumn("Client id", func(r quotaRow) string { return r.ClientID.Shown() }),
		textColumn("Address", func(r quotaRow) string { return r.IP.Shown() }),
		textColumn("Quota", func(r quotaRow) string { return r.key }),
		value).ifEmpty(p.noMatchOr("No quotas yet. Set one with: kaas quotas set"))}
	return nil
}

func (r quotaRow) text() string {
	exact := strconv.FormatFloat(r.value, 'f', -1, 64)
	if strings.HasSuffix(r.key, "byte_rate") {
		return exact + " (" + formatByteRate(r.value) + ")"
	}
	return exact
}
