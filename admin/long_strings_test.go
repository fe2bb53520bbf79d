package admin

import (
	"fmt"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/internal/limits"
	"kaas/internal/testkit/testutil"
	"kaas/meta"
	"kaas/mirror/report"
)

func TestLongSettingIsDescribedAsNull(t *testing.T) {
	t.Parallel()
	const key = "leader.replication.throttled.replicas"
	h := newHarness(t, harnessOptions{})
	h.mustCreate("t", 1)
	for _, broker := range []int{1, 2} { // each request is short enough
		var replicas []string
		for partition := range 3_000 {
			replicas = append(replicas, fmt.Sprint(partition, ":", broker))
		}
		change := operation{key, int8(kmsg.IncrementalAlterConfigOpAppend), strings.Join(replicas, ",")}
		if code, message := h.incremental(1, false, kmsg.ConfigResourceTypeTopic, "t", change); code != 0 {
			t.Fatal(message)
		}
		for version := range int16(5) {
			value := h.describe(version, kmsg.ConfigResourceTypeTopic, "t", key).Configs[0].Value
			if (value == nil) != (broker == 2) {
				t.Errorf("v%d after %d changes: %.30s", version, broker, text(value))
			}
		}
	}
}

func TestLongNamesOfAManifestAreLeftOut(t *testing.T) {
	t.Parallel()
	h := newHarness(t, harnessOptions{overrides: kafkaModeWithACLs, quotas: true})
	long := strings.Repeat("x", limits.StringBytes+1)
	for i, names := range [][2]string{{"alice", "orders"}, {"bob", long}, {long, "orders"}} {
		user := &meta.KafkaUser{APIVersion: meta.APIVersion, Kind: meta.KindUser}
		user.Metadata.Name, user.Spec.UserName = fmt.Sprint("user-", i), names[0]
		user.Spec.Quotas = map[string]any{"producerByteRate": 1.0}
		user.Spec.Authorization = meta.Raw(fmt.Sprintf(
			`{"acls":[{"resource":{"type":"topic","name":%q},"operations":["Read"]}]}`, names[1]))
		stored, err := h.store.Create(t.Context(), user)
		testutil.Must(t, err)
		testutil.Must(t, h.admin.Users.Await(t.Context(), stored.(*meta.KafkaUser)))
	}
	if acls := h.describeACLs(3, anyACL()); len(acls) != 1 || !strings.Contains(acls[0], "alice") {
		t.Errorf("ACLs: %.100q", acls)
	}
	if _, quotas := h.describeQuotas(1); strings.Count(quotas, "producer_byte_rate") != 2 {
		t.Errorf("quotas: %.200s", quotas)
	}
	if listed := h.revokeAll(); listed != 1 {
		t.Errorf("DeleteAcls has listed %d ACLs", listed)
	}
}

func TestLongMirrorReportArrivesWhole(t *testing.T) {
	t.Parallel()
	h := newHarness(t, harnessOptions{})
	problem := strings.Repeat("é", 2*limits.StringBytes)
	h.admin.MirrorReport = func() *report.Report { return &report.Report{Problem: problem} }
	response := h.call(report.Request(h.admin.Config.NodeID), 4)
	got, err := report.Parse(response.(*kmsg.DescribeConfigsResponse))
	if err != nil || got.Problem != problem {
		t.Errorf("the report has changed: %v", err)
	}
}
