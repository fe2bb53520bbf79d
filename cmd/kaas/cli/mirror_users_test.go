package cli

import (
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestWhatCannotBeExpressedNeverWidensAccess(t *testing.T) {
	t.Parallel()
	read := func(principal, host string, permission kmsg.ACLPermissionType) acl {
		return acl{principal, host, kmsg.ACLResourceTypeTopic, "orders", kmsg.ACLResourcePatternTypeLiteral, kmsg.ACLOperationRead, permission}
	}
	var warnings string
	warn := func(format string, args ...any) { warnings += fmt.Sprintf(format, args...) }
	source := sourceAccess{
		acls:   []acl{read("User:*", "*", kmsg.ACLPermissionTypeAllow), read("Group:staff", "*", kmsg.ACLPermissionTypeAllow)},
		quotas: []quotaDescription{{QuotaEntity{"user": new("a"), "tenant": new("t")}, map[string]float64{"producer_byte_rate": 1}}},
	}
	objects, err := source.resources(warn)
	if err != nil || len(objects) != 1 || !strings.Contains(warnings, "Group:staff") || !strings.Contains(warnings, "tenant=t") {
		t.Errorf("got %v, %v and the warnings %s", objects, err, warnings)
	}
	source.acls = append(source.acls, read("User:bob", "192.0.2.0/24", kmsg.ACLPermissionTypeDeny))
	objects, err = source.resources(warn)
	if err != nil || len(objects) != 2 || strings.Contains(warnings, "192.0.2.0/24") {
		t.Errorf("with a subnet: got %v, %v and the warnings %s", objects, err, warnings)
	}
	source.acls = append(source.acls, read("Group:interns", "*", kmsg.ACLPermissionTypeDeny), read("User:bob", "192.0.2.0/33", kmsg.ACLPermissionTypeDeny))
	objects, err = source.resources(warn)
	if len(objects) > 0 || err == nil || !strings.Contains(err.Error(), "Group:interns") || !strings.Contains(err.Error(), "192.0.2.0/33") {
		t.Errorf("got %v, %v", objects, err)
	}
}
