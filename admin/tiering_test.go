package admin

import (
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
)

func TestTieringOverTheWire(t *testing.T) {
	t.Parallel()
	const enable = "remote.storage.enable"
	result := newHarness(t, harnessOptions{}).create(7, false, newTopicRequest("events", 1, enable, "true"))[0]
	if result.ErrorCode != kerr.InvalidConfig.Code || !strings.HasPrefix(text(result.ErrorMessage), "Tiered Storage functionality is disabled") {
		t.Errorf("without the broker's key: %d %s", result.ErrorCode, text(result.ErrorMessage))
	}

	h := newHarness(t, harnessOptions{overrides: []string{"object.storage.url=s3://backups", "remote.log.storage.system.enable=true"}})
	h.mustCreate("events", 1, enable, "true", "local.retention.ms", "1000")
	for want, change := range map[string]operation{
		"It is invalid to disable":        {enable, opSet, "false"},
		"It is invalid to disable remote": {enable, opDelete, "-"},
		"only supports topics":            {"cleanup.policy", opSet, "compact"},
		"must not be more than":           {"retention.ms", opSet, "999"},
	} {
		if code, message := h.incremental(1, false, onTopic, "events", change); code != kerr.InvalidConfig.Code || !strings.Contains(message, want) {
			t.Errorf("%v: %d %s", change, code, message)
		}
	}
	if code, message := h.incremental(1, false, onTopic, "events", operation{enable, opSet, "false"}, operation{"remote.log.delete.on.disable", opSet, "true"}); code != 0 {
		t.Errorf("switching off with deletion: %d %s", code, message)
	}
}
