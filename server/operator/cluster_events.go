package operator

import (
	"fmt"
	"strings"

	"k8s.io/apimachinery/pkg/apis/meta/v1/unstructured"

	"kaas/cluster/assignment"
	"kaas/cluster/lease"
	"kaas/internal/limits"
	"kaas/kube/crd"
)

// reportActivities makes an Event of each new activity in the brokers' Leases. The Event's name follows from the
// activity, so the next operator adds what this one has missed and repeats nothing.
func (c *clusterController) reportActivities(cluster *unstructured.Unstructured, members []member) {
	reported := map[string]bool{}
	for _, m := range members {
		if m.silentFor > limits.ActivityKept {
			continue // its Events may have expired
		}
		for _, a := range m.Activities {
			n, known := activityNotice(m.ID, a)
			n.kind, n.namespace, n.name, n.uid = crd.KindCluster, cluster.GetNamespace(), cluster.GetName(), string(cluster.GetUID())
			n.eventName = fmt.Sprintf("%s.%s-%d-%d", n.name, strings.ToLower(n.reason), m.ID, a.AtMs)
			if reported[n.eventName] = true; known && !c.reported[n.eventName] {
				c.report(n)
			}
		}
	}
	c.reported = reported
}

// activityNotice returns false for a kind of a later release.
func activityNotice(broker int32, a lease.Activity) (n notice, known bool) {
	others := "broker"
	if len(a.Brokers) != 1 {
		others = "brokers"
	}
	others += " " + strings.ReplaceAll(strings.Trim(fmt.Sprint(a.Brokers), "[]"), " ", ", ")
	partitions := fmt.Sprint(a.Partitions, " partitions")
	if a.Partitions == 1 {
		partitions = "1 partition"
	}
	n = notice{eventType: eventNormal, reason: string(a.Kind)}
	switch a.Kind {
	case assignment.FailoverActivity:
		n.eventType, n.message = eventWarning, fmt.Sprintf("The controller, broker %d, has declared %s dead: the Lease was not renewed.", broker, others)
	case assignment.TakeoverActivity:
		n.message = fmt.Sprintf("Broker %d has taken over %s from dead %s.", broker, partitions, others)
	case assignment.MoveActivity:
		n.message = fmt.Sprintf("Broker %d has moved %s to %s.", broker, partitions, others)
	}
	return n, n.message != ""
}
