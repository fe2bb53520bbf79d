//go:build e2e

package e2e

import (
	"cmp"
	"fmt"
	"strings"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// TestAuditedLifeOfAUser grants and revokes the ACL of a user without a manifest, and reads the audit log.
func TestAuditedLifeOfAUser(t *testing.T) {
	t.Parallel()
	if targetIsKafka() {
		t.Skip("Apache Kafka has no audit.log.enable")
	}
	login := freeAddress(t)
	b := startBroker(t, "listeners=PLAINTEXT://{address},SASL_PLAINTEXT://"+login, "sasl.enabled.mechanisms=SCRAM-SHA-512", "super.users=User:ANONYMOUS",
		"authorizer.class.name=org.apache.kafka.metadata.authorizer.StandardAuthorizer", "admin.compatibility=kafka", "audit.log.enable=true")
	admin, ctx := b.Admin(t), testContext(t)
	b.CreateTopic(t, guardedName, 1, map[string]*string{"retention.ms": ptr("5000")})
	prepareGuarded(t, b)

	acls := kadm.NewACLs().Topics(guardedName).ResourcePatternType(kadm.ACLPatternLiteral).Operations(kadm.OpRead).Allow("User:CN=a,O=b").AllowHosts("*")
	for range 2 { // the second round creates a user that was just removed
		created, err := admin.CreateACLs(ctx, acls)
		must(t, err)
		must(t, created[0].Err)
		deleted, err := admin.DeleteACLs(ctx, acls)
		must(t, err)
		if len(deleted[0].Deleted) != 1 || deleted[0].Deleted[0].Err != nil {
			t.Fatalf("DeleteAcls: %+v", deleted)
		}
	}
	_, err := admin.AlterBrokerConfigs(ctx, []kadm.AlterConfig{{Name: "ssl.key.pasword", Value: ptr("hunter2")}})
	must(t, err)
	exchange(t, loginWithoutRights(t, login), &kmsg.DeleteGroupsRequest{Groups: []string{guardedName}})
	group, err := admin.DeleteGroup(ctx, guardedName)
	must(t, cmp.Or(err, group.Err))

	eventually(t, 30*time.Second, func() error {
		for _, want := range []string{
			`"configs":[{"name":"retention.ms","value":"5000"}]`, `"principal":"User:CN=a,O=b"`, `"request":"DeleteAcls"`, `"value":"[hidden]"`,
			`"event":"denial","principal":"User:nobody","host":"127.0.0.1","request":"DeleteGroups"`, `"result":"GROUP_AUTHORIZATION_FAILED"`,
			`"change":{"groups":"guarded"},"result":"NONE"`,
		} {
			if !strings.Contains(b.Log(), want) {
				return fmt.Errorf("the log has no %s", want)
			}
		}
		return nil
	})
	if strings.Contains(b.Log(), "hunter2") {
		t.Error("the log has a password")
	}
}
