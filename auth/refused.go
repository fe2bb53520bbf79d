package auth

import (
	"cmp"
	"maps"
	"slices"

	"kaas/meta"
)

// A spec that is refused must not give more access than its author meant. It allows nothing,
// and its denials are in force, including those that are misspelt.

// restrictions returns what is in force of a user whose spec is refused.
func (u *User) restrictions() *User {
	safe := &User{Name: u.Name}
	for _, acl := range u.ACLs {
		if acl.Permission == PermissionDeny {
			safe.ACLs = append(safe.ACLs, acl)
		} else {
			safe.guarded = append(safe.guarded, acl.Resource)
		}
	}
	return safe
}

// withRestrictionsOf returns the user as it was last accepted, with the ACLs of a refused
// spec of it added. refused is the user that ParseUser returned with its error.
func (u *User) withRestrictionsOf(refused *User) *User {
	accepted := u
	if u.accepted != nil {
		accepted = u.accepted
	}
	next := *accepted
	next.accepted = accepted
	next.ACLs = slices.Concat(accepted.ACLs, refused.ACLs)
	next.guarded = slices.Concat(accepted.guarded, refused.guarded)
	return &next
}

// salvageACL returns the restrictions in an entry that can't be read. Each unreadable part
// of a denial is widened: to every host, operation, name or resource type.
func salvageACL(entry any) []ACL {
	mapping, _ := entry.(map[string]any)
	resource, _ := mapping["resource"].(map[string]any)
	text := func(in map[string]any, key string) string {
		value, _ := in[key].(string)
		return value
	}
	acl := ACL{Permission: PermissionAllow, Host: text(mapping, "host"), Resource: Resource{Name: text(resource, "name"), Pattern: PatternLiteral}}
	acl.Host = cmp.Or(acl.Host, Wildcard)
	if mayBePrefix(mapping, resource) && acl.Resource.Name != Wildcard {
		acl.Resource.Pattern = PatternPrefixed
	}
	types := slices.Sorted(maps.Keys(resourceSpecs))
	if resourceType, known := resourceNames[fold(text(resource, "type"))]; known {
		types = []ResourceType{resourceType}
	}
	denies := mayDeny(mapping)
	if denies {
		acl.Permission, acl.Operations = PermissionDeny, []Operation{OperationAll}
		if operations, err := parseOperations(mapping); err == nil {
			acl.Operations = operations
		}
	}
	var out []ACL
	for _, resourceType := range types {
		one := acl
		one.Resource.Type = resourceType
		switch {
		case resourceType == ResourceCluster && (denies || len(types) == 1):
			one.Resource.Name, one.Resource.Pattern = ClusterName, PatternLiteral
		case acl.Resource.Name == "" && denies:
			one.Resource.Name, one.Resource.Pattern = Wildcard, PatternLiteral
		case acl.Resource.Name == "":
			continue
		}
		out = append(out, one)
	}
	return out
}

// mayDeny reports whether an entry says deny, or something like it, under any key.
func mayDeny(entry map[string]any) bool {
	resource, _ := entry["resource"].(map[string]any)
	words := []string{"deny", "denied", "disallow", "forbid", "block", "reject"}
	return hasValueNear(entry, words...) || hasValueNear(resource, words...)
}

func mayBePrefix(entry, resource map[string]any) bool {
	if pattern, ok := resource["patternType"].(string); ok {
		return meta.Nearest(pattern, "literal") == ""
	}
	return hasValueNear(resource, "prefix") || hasValueNear(entry, "prefix")
}

func hasValueNear(mapping map[string]any, words ...string) bool {
	for key, value := range mapping {
		if text, ok := value.(string); ok && key != "name" && meta.Nearest(text, words...) != "" {
			return true
		}
	}
	return false
}
