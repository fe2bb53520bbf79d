package auth

import (
	"encoding/json"
	"errors"
	"fmt"
	"slices"
	"strings"

	"kaas/internal/limits"
	"kaas/internal/listtext"
	"kaas/meta"
)

// reusedFromACLs is the number of entries from which a user keeps its parsedACLs.
const reusedFromACLs = 8

// parsedACLs is a spec.authorization without mistakes, and its entries. The next version of a user
// takes the entries that have not changed from it, so that one more ACL is one more to parse.
// It is immutable.
type parsedACLs struct {
	listtext.List
	strimzi bool
	acls    []ACL
}

// readACLs is readAuthorization with the help of an earlier version of the user, which may be nil.
func (u *User) readACLs(resource *meta.KafkaUser, earlier *User) error {
	text, strimzi := resource.Spec.Authorization, meta.IsStrimziAPIVersion(resource.APIVersion)
	if u.parsed = earlier.reparse(string(text), strimzi); u.parsed != nil {
		u.ACLs = u.parsed.acls
		return nil
	}
	if err := u.readAuthorization(text, strimzi); err != nil || len(u.ACLs) < reusedFromACLs {
		return err
	}
	if list := listtext.JSON(string(text), "acls"); list.Len() == len(u.ACLs) {
		u.parsed = &parsedACLs{list, strimzi, u.ACLs}
	}
	return nil
}

// reparse returns nil if the whole text must be read, which also finds the positions of mistakes.
func (u *User) reparse(text string, strimzi bool) *parsedACLs {
	if u == nil || u.parsed == nil || u.parsed.strimzi != strimzi {
		return nil
	}
	before := u.parsed
	if before.Text == text {
		return before
	}
	fold, folded, ok := listtext.FoldJSON(before.List, text, "acls")
	var short User
	if !ok || short.readAuthorization(meta.Raw(folded.Text), strimzi) != nil || len(short.ACLs) != folded.Len() {
		return nil
	}
	list := listtext.List{Text: text, Starts: fold.RestoreStarts(before.List, folded)}
	return &parsedACLs{list, strimzi, listtext.RestoreItems(fold, before.acls, short.ACLs)}
}

// aclEntries is spec.authorization.acls while it is edited.
type aclEntries struct {
	texts []string // canonical JSON
	// acls has the entries that were there at first. It must not be changed.
	acls []ACL
	// around has the text before and after the entries, if they came from parsedACLs.
	around *parsedACLs
}

// aclsOf returns the entries of a resource. earlier may be nil.
func aclsOf(resource *meta.KafkaUser, earlier *User) (e aclEntries, err error) {
	if err := unresolvedError(resource); err != nil {
		return e, err
	}
	strimzi := meta.IsStrimziAPIVersion(resource.APIVersion)
	if e.around = earlier.reparse(string(resource.Spec.Authorization), strimzi); e.around != nil {
		e.acls, e.texts = e.around.acls, make([]string, e.around.Len(), e.around.Len()+1)
		for i := range e.texts {
			e.texts[i] = e.around.Text[e.around.Starts[i] : e.around.Starts[i+1]-1]
		}
	} else if err := e.read(resource.Spec.Authorization, strimzi); err != nil {
		return e, err
	}
	if wasRefused(resource) { // a change would not take effect
		for i := range e.acls {
			if err := e.acls[i].malformedDenial(); err != nil {
				return e, inACL(i, err)
			}
		}
	}
	return e, nil
}

func (e *aclEntries) read(part meta.Raw, strimzi bool) error {
	_, entries, err := authorizationOf(part)
	if err != nil {
		return err
	}
	e.texts, e.acls = make([]string, len(entries)), make([]ACL, len(entries))
	for i := range entries {
		var entry any
		if err = json.Unmarshal(entries[i], &entry); err == nil {
			e.acls[i], err = parseACL(entry, strimzi)
		}
		if err != nil {
			return inACL(i, err)
		}
		e.texts[i] = string(entries[i])
	}
	return nil
}

// store puts the texts into the resource.
func (e *aclEntries) store(resource *meta.KafkaUser) error {
	list := strings.Join(e.texts, ",")
	if p := e.around; p != nil {
		resource.Spec.Authorization = meta.Raw(p.Text[:p.Starts[0]] + list + p.Text[p.Starts[p.Len()]-1:])
		return nil
	}
	fields, _, err := authorizationOf(resource.Spec.Authorization)
	if err != nil {
		return err
	}
	if fields == nil {
		fields = map[string]json.RawMessage{"type": json.RawMessage(`"simple"`)}
	}
	fields["acls"] = json.RawMessage("[" + list + "]")
	resource.Spec.Authorization, err = meta.RawOf(fields)
	return err
}

// authorizationOf takes spec.authorization apart, as text.
func authorizationOf(part meta.Raw) (fields map[string]json.RawMessage, entries []json.RawMessage, err error) {
	if part == "" {
		return nil, nil, nil
	}
	if err := json.Unmarshal([]byte(part), &fields); err != nil {
		return nil, nil, fmt.Errorf("spec.authorization: %w", meta.ExplainType([]byte(part), err))
	}
	if acls := fields["acls"]; acls != nil {
		if err := json.Unmarshal(acls, &entries); err != nil {
			return nil, nil, errNoList
		}
	}
	return fields, entries, nil
}

// ErrTooManyACLs: a resource holds only so many entries.
var ErrTooManyACLs = errors.New("too many ACLs")

// AddBindings puts bindings into spec.authorization.acls and reports whether that
// changed anything. An entry about the same resource, permission and host takes the
// operation in, as its first match; what is there stays as it is written.
//
// earlier is as for ParseEdited.
func AddBindings(resource *meta.KafkaUser, earlier *User, bindings []Binding) (changed bool, err error) {
	entries, err := aclsOf(resource, earlier)
	if err != nil {
		return false, err
	}
	type place struct {
		resource   Resource
		permission Permission
		host       string
	}
	// target is the entry that takes the new operations of a place.
	type target struct {
		at    int         // -1: there is none yet
		held  []Operation // by all entries of the place
		added []Operation
	}
	targets, names := make(map[place]*target, len(bindings)), make(map[string]bool, len(bindings))
	for _, b := range bindings {
		targets[place{b.Resource, b.Permission, b.Host}], names[b.Resource.Name] = &target{at: -1}, true
	}
	for i := range entries.acls {
		acl := &entries.acls[i]
		if !names[acl.Resource.Name] { // much faster than a lookup of the place
			continue
		}
		if t := targets[place{acl.Resource, acl.Permission, acl.Host}]; t != nil {
			t.held = append(t.held, acl.Operations...)
			if t.at < 0 {
				t.at = i
			}
		}
	}
	for _, b := range bindings {
		t := targets[place{b.Resource, b.Permission, b.Host}]
		if slices.Contains(t.held, b.Operation) {
			continue
		}
		if t.at < 0 {
			t.at, entries.texts = len(entries.texts), append(entries.texts, "")
		}
		t.held, t.added, changed = append(t.held, b.Operation), append(t.added, b.Operation), true
	}
	if !changed {
		return false, nil
	}
	if len(entries.texts) > limits.ACLsPerUser {
		return false, fmt.Errorf("%w: they would be %d entries, at most %d: use prefixed patterns or the wildcard", ErrTooManyACLs, len(entries.texts), limits.ACLsPerUser)
	}
	for p, t := range targets {
		if t.added == nil {
			continue
		}
		acl := ACL{Resource: p.resource, Permission: p.permission, Host: p.host, Operations: t.added}
		if t.at < len(entries.acls) {
			acl.Operations = slices.Concat(entries.acls[t.at].Operations, t.added)
		}
		if entries.texts[t.at], err = entryOf(entries.texts[t.at], &acl); err != nil {
			return false, err
		}
	}
	return true, entries.store(resource)
}

// RemoveBindings takes out what a filter matches and returns it. Entries that only
// partly match keep the rest of their operations. earlier is as for ParseEdited.
func RemoveBindings(resource *meta.KafkaUser, earlier *User, matches func(*Binding) bool) (removed []Binding, err error) {
	entries, err := aclsOf(resource, earlier)
	if err != nil {
		return nil, err
	}
	b := Binding{Principal: UserPrefix + resource.KafkaName()}
	kept := entries.texts[:0]
	var left []Operation
	for i, acl := range entries.acls {
		b.Resource, b.Host, b.Permission, left = acl.Resource, acl.Host, acl.Permission, left[:0]
		for _, b.Operation = range acl.Operations {
			if matches(&b) {
				removed = append(removed, b)
			} else {
				left = append(left, b.Operation)
			}
		}
		switch {
		case len(left) == len(acl.Operations):
			kept = append(kept, entries.texts[i])
		case len(left) > 0:
			acl.Operations = left
			entry, err := entryOf(entries.texts[i], &acl)
			if err != nil {
				return nil, err
			}
			kept = append(kept, entry)
		}
	}
	if len(removed) == 0 {
		return nil, nil
	}
	entries.texts = kept
	return removed, entries.store(resource)
}

// entryOf writes an entry; of one that exists only the operations change.
func entryOf(existing string, acl *ACL) (string, error) {
	operations := make([]string, len(acl.Operations))
	for i, op := range acl.Operations {
		operations[i] = operationSpecs[op]
	}
	if existing != "" {
		var entry map[string]json.RawMessage
		err := json.Unmarshal([]byte(existing), &entry)
		if err == nil {
			delete(entry, "operation") // an entry may not have both forms
			entry["operations"], err = json.Marshal(operations)
		}
		if err != nil {
			return "", err
		}
		text, err := meta.RawOf(entry)
		return string(text), err
	}
	pattern := "literal"
	if acl.Resource.Pattern == PatternPrefixed {
		pattern = "prefix"
	}
	entry := map[string]any{
		"resource":   map[string]any{"type": resourceSpecs[acl.Resource.Type], "name": acl.Resource.Name, "patternType": pattern},
		"operations": operations,
		"host":       acl.Host,
	}
	if acl.Permission == PermissionDeny {
		entry["type"] = "deny"
	}
	text, err := meta.RawOf(entry)
	return string(text), err
}
