//go:build kubernetes

package kubernetes

import (
	"fmt"
	"net/http"
	"strings"
	"sync/atomic"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"kaas/internal/testkit/testutil"
)

func TestRBACTakenAway(t *testing.T) {
	t.Parallel()
	d := sharedControlPlane(t).deploy()
	busy, spared := d.startLoad("busy"), d.filledTopic("spared")
	d.addUser("alice", "busy")
	before := d.served()

	d.kubectl("delete", "rolebindings", "--all")
	d.awaitPermission(false)
	d.checkWritesAreRefused("spared", kerr.ClusterAuthorizationFailed, "forbidden")

	// An open watch outlives its permission, so end it and let the broker be refused twice.
	var reads atomic.Int64
	d.BrokerProxy.Cut()
	d.BrokerProxy.Intercept(func(w http.ResponseWriter, r *http.Request, forward http.Handler) {
		forward.ServeHTTP(w, r)
		if r.Method == http.MethodGet && strings.HasSuffix(r.URL.Path, "/kafkatopics") {
			reads.Add(1)
		}
	})
	d.BrokerProxy.Resume()
	d.await("the broker tries to read the topics", func() error { return expect("refused twice", reads.Load() >= 2, true) })
	d.checkServed("after a forbidden list", before)
	busy.progress()

	d.crashBroker()
	d.checkServed("after a restart without permissions", before)
	must(t, d.checkUser("alice", "busy"))
	d.checkWritesAreRefused("spared", kerr.ClusterAuthorizationFailed, "forbidden")
	busy.progress()

	_, err := d.InstallRBAC(t.Context(), d.namespace, d.Name)
	must(t, err)
	d.checkRecovered(before)
	busy.finish()
	d.checkFailedDeletionIsForgotten(spared)
}

// freezePolicy denies all changes of topics and users in one namespace.
const freezePolicy = `apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicy
metadata: {name: %[1]s}
spec:
  matchConstraints:
    namespaceSelector: {matchLabels: {kubernetes.io/metadata.name: %[1]s}}
    resourceRules: [{apiGroups: [kaas.io], apiVersions: ["*"], operations: [CREATE, UPDATE, DELETE], resources: [kafkatopics, kafkausers]}]
  validations: [{expression: "false", message: %[2]q, reason: %[3]s}]
---
apiVersion: admissionregistration.k8s.io/v1
kind: ValidatingAdmissionPolicyBinding
metadata: {name: %[1]s}
spec: {policyName: %[1]s, validationActions: [Deny]}
`

// A policy chooses the status of its denial. Forbidden is also the status of an RBAC denial.
func TestAdmissionDenial(t *testing.T) {
	t.Parallel()
	for _, reason := range testutil.Size([]string{"Forbidden"}, []string{"Invalid", "Forbidden"}) {
		t.Run(reason, func(t *testing.T) {
			t.Parallel()
			d := sharedControlPlane(t).deploy()
			spared := d.filledTopic("spared")
			d.addUser("alice", "spared")
			before := d.served()
			awaitFrozen := func(frozen bool) {
				d.await("the API server follows the policy", func() error {
					err := d.Do(t.Context(), http.MethodDelete, d.path("kafkatopics", "spared")+"?dryRun=All", nil, nil)
					return expect("denied", err != nil, frozen)
				})
			}

			const message = "changes are frozen until Monday"
			d.apply(fmt.Sprintf(freezePolicy, d.namespace, message, reason))
			awaitFrozen(true)
			d.checkWritesAreRefused("spared", kerr.PolicyViolation, message)

			d.run("delete", "validatingadmissionpolicybinding", d.namespace)
			awaitFrozen(false)
			d.checkRecovered(before)
			d.checkFailedDeletionIsForgotten(spared)
		})
	}
}
