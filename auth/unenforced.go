package auth

import (
	"fmt"
	"slices"
	"sync"
)

// Without an authorizer everybody who gets in may do everything. So a principal to which a deny ACL
// applies does not get in at all. Requests are not checked for that: its connections are closed.

const authorizerLine = "authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer"

// WithoutAuthorizer returns why a broker without an authorizer keeps the user out, or nil.
func (u *User) WithoutAuthorizer() error {
	if !slices.ContainsFunc(u.ACLs, func(acl ACL) bool { return acl.Permission == PermissionDeny }) {
		return nil
	}
	result := "it cannot log in"
	if UserPrefix+u.Name == EveryonePrincipal {
		result = "no client is let in"
	}
	return fmt.Errorf("%s%s has a deny ACL and the broker has no authorizer to enforce it, so %s; "+
		"remove the ACL, or set %s", UserPrefix, u.Name, result, authorizerLine)
}

// Refusal returns why a principal is not let in, however it logs in, or nil.
func (d *Directory) Refusal(principal string) error {
	if !d.options.NoAuthorizer {
		return nil
	}
	accounts := d.current.Load().accounts
	for _, account := range []*Account{accounts.Get(principal), accounts.Get(EveryonePrincipal)} {
		if account != nil && account.refusal != nil {
			return account.refusal
		}
	}
	return nil
}

// closer is a client's connection. Close must not block.
type closer interface{ Close(reason error) }

type connections struct {
	mu sync.Mutex
	// +checklocks:mu
	principals map[closer]string
}

// Admit is Refusal for a connection, which is also closed if its principal is refused later.
// Leave must follow when it has closed.
func (d *Directory) Admit(c closer, principal string) error {
	if !d.options.NoAuthorizer {
		return nil
	}
	d.connections.mu.Lock()
	defer d.connections.mu.Unlock()
	if d.connections.principals == nil {
		d.connections.principals = map[closer]string{}
	}
	d.connections.principals[c] = principal
	return d.Refusal(principal)
}

// Leave forgets a connection.
func (d *Directory) Leave(c closer) {
	if !d.options.NoAuthorizer {
		return
	}
	d.connections.mu.Lock()
	defer d.connections.mu.Unlock()
	delete(d.connections.principals, c)
}

// closeRefused follows a publication.
func (d *Directory) closeRefused() {
	if !d.options.NoAuthorizer || d.current.Load().denying == 0 {
		return
	}
	d.connections.mu.Lock()
	defer d.connections.mu.Unlock()
	for c, principal := range d.connections.principals {
		if err := d.Refusal(principal); err != nil {
			c.Close(err)
		}
	}
}
