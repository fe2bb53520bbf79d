package cache

import (
	"encoding/json"
	"testing"

	"kaas/internal/testkit/testutil"
	"kaas/meta"
)

func TestQuotaRecordsAreSkippedByOlderReleases(t *testing.T) {
	k := key{Kind: meta.KindQuota, Name: "q"}
	written := &cacheFile{entries: map[key]entry{k: {object: meta.NewKafkaConfig(meta.KindQuota, "clients/app")}}}
	line, err := written.appendRecords(nil, []key{k})
	testutil.Must(t, err)
	payload, _ := checkLine(line)
	var older []struct{ Object json.RawMessage }
	if err := json.Unmarshal(payload, &older); err != nil || older[0].Object != nil {
		t.Errorf("an older release would decode %s: %v", payload, err)
	}
	read := &cacheFile{entries: map[key]entry{}}
	testutil.Must(t, read.replay(payload))
	if quota, ok := read.entries[k].object.(*meta.KafkaConfig); !ok || quota.KafkaName() != "clients/app" {
		t.Errorf("read back %+v", read.entries)
	}
}
