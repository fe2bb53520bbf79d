package server

import (
	"slices"
	"strconv"
	"strings"

	"kaas/auth"
)

// openLabels are the labels whose values come from the program or its configuration. Everybody
// gets a series that has no others.
var openLabels = []string{
	"api", "code", "coordinator", "dir", "error", "go", "kind", "le", "level", "limit", "operation",
	"partition", "phase", "pool", "protocol", "quota", "ready", "reason", "resource", "resource_type",
	"result", "share", "site", "state", "status", "type", "verb", "version", "volume",
	"certificate", "holder", "store",
}

// namingLabels are the labels whose values come from clients or resources, with the type of resource
// on which a caller needs Describe. A series with a label that is in neither table is hidden from
// every caller that is filtered, so a new label cannot leak.
var namingLabels = map[string]auth.ResourceType{
	"topic":            auth.ResourceTopic,
	"group":            auth.ResourceGroup,
	"group_id":         auth.ResourceGroup,
	"transactional_id": auth.ResourceTransactionalID,
	"user":             auth.ResourceUser, // see httpCaller.describer

	// Clients choose these freely, and they have no ACLs of their own.
	"attributes":         auth.ResourceCluster,
	"client_id":          auth.ResourceCluster,
	"client_instance_id": auth.ResourceCluster,
	"client_rack":        auth.ResourceCluster,
	"group_instance_id":  auth.ResourceCluster,
	"group_member_id":    auth.ResourceCluster,
	"name":               auth.ResourceCluster,
	"node_id":            auth.ResourceCluster,
	"software_name":      auth.ResourceCluster,
	"software_version":   auth.ResourceCluster,
}

// describer says whether a caller may describe a resource.
type describer func(resource auth.ResourceType, name string) bool

// seesLine decides about a line of /metrics. It reads the rendered text, so all callers share one
// page, and no way to register a series avoids it. It allocates only for a name with escapes.
func (mayDescribe describer) seesLine(line string) bool {
	family, labels, labelled := strings.Cut(line, "{")
	if !labelled || strings.HasPrefix(family, "#") || strings.HasPrefix(family, "go_") {
		return true
	}
	for !strings.HasPrefix(labels, "}") {
		label, rest, _ := strings.Cut(labels, "=")
		quoted := quotedPrefix(rest)
		if quoted == "" || !mayDescribe.seesLabel(label, quoted) {
			return false
		}
		labels = strings.TrimPrefix(rest[len(quoted):], ",")
	}
	return true
}

func (mayDescribe describer) seesLabel(label, quoted string) bool {
	resource, known := namingLabels[label]
	switch {
	case !known:
		return slices.Contains(openLabels, label)
	case resource == auth.ResourceCluster:
		return mayDescribe(resource, auth.ClusterName)
	case quoted == `""` && label != "group" && label != "user":
		return true // a client's series without one; only a group's id and a user can be empty
	}
	name, err := strconv.Unquote(quoted)
	if err == nil && strings.HasPrefix(name, `"`) && strings.Contains(name, `\`) {
		name, err = strconv.Unquote(name) // obs quotes a name that the text format cannot hold
	}
	return err == nil && mayDescribe(resource, name)
}

// quotedPrefix returns the label value with which text begins, in its quotes, or "".
func quotedPrefix(text string) string {
	for i := 1; i < len(text); i++ {
		switch text[i] {
		case '\\':
			i++
		case '"':
			return text[:i+1]
		}
	}
	return ""
}
