package auth

// Explanation says why an operation is allowed or denied.
type Explanation struct {
	Allowed, SuperUser bool
	// Bindings are those that match. One that denies wins. If there are none, the result is that of
	// allow.everyone.if.no.acl.found.
	Bindings []Binding
}

// Explain is Authorize with its reasons. It is slow.
func (a *StandardAuthorizer) Explain(principal, host string, op Operation, resource ResourceType, name string) Explanation {
	e := Explanation{Allowed: a.Authorize(principal, host, op, resource, name)}
	if _, e.SuperUser = a.superUsers[principal]; e.SuperUser {
		return e
	}
	owners := []string{principal}
	if principal != EveryonePrincipal {
		owners = append(owners, EveryonePrincipal)
	}
	for _, owner := range owners {
		account := a.directory.current.Load().accounts.Get(owner)
		if account == nil {
			continue
		}
		for _, b := range account.Bindings() {
			var found masks
			newRules([]ACL{{b.Resource, b.Permission, b.Host, []Operation{b.Operation}}}).collect(&clientHost{text: host}, resource, name, &found)
			if (found.allow|found.deny)&(1<<uint8(op)) != 0 {
				e.Bindings = append(e.Bindings, b)
			}
		}
	}
	return e
}
