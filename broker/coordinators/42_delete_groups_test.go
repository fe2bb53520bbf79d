package coordinators

import (
	"bytes"
	"encoding/json"
	"fmt"
	"log/slog"
	"slices"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/internal/testkit/testutil"
)

func TestDeletedGroupsAreAllLoggedInFewLines(t *testing.T) {
	t.Parallel()
	var results []kmsg.DeleteGroupsResponseGroup
	var want, logged []string
	for i := range 5000 {
		want = append(want, fmt.Sprint("group-", i))
		results = append(results, deletedGroup(want[i], 0), deletedGroup("busy", kerr.NonEmptyGroup.Code))
	}
	var out bytes.Buffer
	logDeletedGroups(slog.New(slog.NewJSONHandler(&out, nil)), results, slog.String("principal", "alice"))
	lines := slices.Collect(bytes.Lines(out.Bytes()))
	for _, text := range lines {
		var line struct {
			Groups    []string
			Principal string
		}
		testutil.Must(t, json.Unmarshal(text, &line))
		if len(text) > 16<<10 || line.Principal != "alice" {
			t.Errorf("a line has %d bytes and the principal %q", len(text), line.Principal)
		}
		logged = append(logged, line.Groups...)
	}
	if len(lines) > 10 || !slices.Equal(logged, want) {
		t.Errorf("%d lines name %d of %d groups", len(lines), len(logged), len(want))
	}
}
