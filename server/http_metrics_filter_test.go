package server

import (
	"fmt"
	"slices"
	"strings"
	"testing"

	"kaas/auth"
	"kaas/obs"
)

func TestEveryLabelIsOpenOrNeedsAnACL(t *testing.T) {
	t.Parallel()
	for _, family := range obs.Families {
		for _, label := range family.Labels {
			if _, names := namingLabels[label]; names == slices.Contains(openLabels, label) {
				t.Errorf("put the label %s of %s into either openLabels or namingLabels", label, family.Name)
			}
		}
	}
	everything := describer(func(auth.ResourceType, string) bool { return true })
	if everything.seesLine(`kaas_new{api="Fetch",subject="salaries"} 1`) {
		t.Error("a series with an unknown label is shown")
	}
}

// filtered returns what a caller gets of a page.
func filtered(page string, mayDescribe describer) string {
	var all strings.Builder
	for page != "" {
		chunk, taken := nextChunk(nil, page, mayDescribe)
		all.Write(chunk)
		page = page[taken:]
	}
	return all.String()
}

func rendered(collect func(obs.Add)) string {
	registry := obs.NewRegistry()
	registry.Collect(collect)
	var page strings.Builder
	registry.Write(&page)
	return page.String()
}

func TestMetricsFilterAsksForTheExactName(t *testing.T) {
	t.Parallel()
	groups := []string{
		"", "a", `a",topic="b`, `a"} 1`, "a\nkaas_ready 1", `a\`, `"a"`, `"a\n"`, "a\x00", "a\xff", "ä\u2028", "{", "# a",
		strings.Repeat("long", metricsChunkBytes),
	}
	page := rendered(func(add obs.Add) {
		for i, group := range groups {
			add("kaas_group_lag_offsets", float64(i), group, "orders")
		}
	})
	for i, group := range groups {
		got := filtered(page, func(resource auth.ResourceType, name string) bool {
			return resource == auth.ResourceGroup && name == group || resource == auth.ResourceTopic && name == "orders"
		})
		if strings.Count(got, "\nkaas_group_lag_offsets{") != 1 || !strings.Contains(got, fmt.Sprintf("topic=\"orders\"} %d\n", i)) {
			t.Errorf("the group %.40q gets %.600s", group, got)
		}
	}
	if filtered(page, func(auth.ResourceType, string) bool { return true }) != page {
		t.Error("a caller that may describe everything gets another page")
	}
}

func TestSeriesOfClientsNeedTheClusterAndTheirNames(t *testing.T) {
	t.Parallel()
	page := rendered(func(add obs.Add) {
		add("kaas_client_info", 1, "plain-app", "id", "java", "4", "", "", "", "", "")
		add("kaas_client_info", 1, "app", "id", "java", "4", "", "hidden-group", "", "", "")
		add("kaas_client_info", 1, "app", "id", "java", "4", "", "", "", "", "hidden-id")
		add("kaas_client_metric_value", 1, "rate", "app", "id", "hidden-topic", "0", "1", "")
	})
	onCluster := func(resource auth.ResourceType, _ string) bool { return resource == auth.ResourceCluster }
	pageHas(t, filtered(page, onCluster), "plain-app", "!hidden-")
	pageHas(t, filtered(page, func(r auth.ResourceType, name string) bool { return !onCluster(r, name) }), "!client_id=")
}

func BenchmarkMetricsFilter(b *testing.B) {
	page := rendered(func(add obs.Add) {
		for i := range 10_000 {
			add("kaas_group_partition_lag_offsets", 1, "readers", fmt.Sprint("topic-", i/10), fmt.Sprint(i%10))
		}
	})
	authorizer := auth.NewStandardAuthorizer(auth.EmptyDirectory(), []string{"User:monitor"}, false)
	caller := httpCaller{authorizer: authorizer}
	caller.Principal = "User:monitor"
	mayDescribe, chunk := caller.describer(), make([]byte, 0, metricsChunkBytes)
	b.ReportAllocs()
	for b.Loop() {
		for rest := page; rest != ""; {
			_, taken := nextChunk(chunk, rest, mayDescribe)
			rest = rest[taken:]
		}
	}
}
