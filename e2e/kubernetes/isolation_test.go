//go:build kubernetes

package kubernetes

import (
	"errors"
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"

	"kaas/internal/testkit/testutil"
)

// Three clusters share a namespace: two with a name, and one that takes the resources without a label.
func TestClustersInOneNamespace(t *testing.T) {
	testutil.Nightly(t, "TestTwoClustersAndAnotherNamespace with a third cluster and load")
	t.Parallel()
	c := sharedControlPlane(t)
	namespace := c.newNamespace()
	clusters := []*deployment{c.deployIn(namespace, "blue"), c.deployIn(namespace, "green"), c.deployIn(namespace, "")}
	var loads []*load
	for _, d := range clusters {
		loads = append(loads, d.startLoad("orders")) // the same topic, group and transactional id in each
		label := ""
		if d.Name != "" {
			label = "labels: {kaas.io/cluster: " + d.Name + "}, "
		}
		labelled := strings.NewReplacer("metadata: {", "metadata: {"+label)
		d.apply(labelled.Replace(topicManifest("only"+d.Name, 1)), secretManifest("user"+d.Name+"-password", "user"+d.Name+" secret"),
			labelled.Replace(userManifest("user"+d.Name, "only"+d.Name, "user"+d.Name+"-password")))
	}
	for _, d := range clusters {
		d.await("the cluster's user can log in", func() error { return d.checkUser("user"+d.Name, "only"+d.Name) })
	}
	for _, d := range clusters {
		topics, err := d.admin.ListTopics(d.context())
		must(t, err)
		must(t, expect("the topics of cluster "+d.Name, fmt.Sprint(topics.Names()), "[only"+d.Name+" orders]"))
		for _, other := range clusters {
			_, err := d.visibleTo("user"+other.Name, "user"+other.Name+" secret")
			if other != d && !errors.Is(err, kerr.SaslAuthenticationFailed) {
				t.Errorf("the user of cluster %q logs in to cluster %q: got %v, want SASL_AUTHENTICATION_FAILED",
					other.Name, d.Name, err)
			}
		}
	}

	blue := clusters[0]
	loads[0].finish()
	_, err := blue.admin.DeleteTopic(blue.context(), "orders")
	must(t, err)
	blue.checkDestroyed(loads[0])
	for _, l := range loads[1:] {
		l.finish()
		l.d.checkTrashIsEmpty()
	}
}
