package cache

import (
	"fmt"
	"testing"

	"kaas/meta"
)

// startWithLedger serves a topic whose second generation keeps its records.
func startWithLedger(t *testing.T) (*fixture, *meta.KafkaTopic) {
	ledger := topic("ledger", "a", 1, 1)
	ledger.Metadata.Generation, ledger.Status.ObservedGeneration = 2, 2
	ledger.Status.Config = map[string]string{"retention.ms": "-1", "retention.bytes": "-1", "segment.ms": "1000"}
	f := newFixture(t, ledger, witness("w"))
	f.data = []Partition{{"ledger", 0, id(1)}}
	f.start()
	return f, ledger
}

func TestLostTopicKeepsTheRetentionThatItsManifestLacks(t *testing.T) {
	f, _ := startWithLedger(t)
	manifest := topic("ledger", "b", 2, 1)
	manifest.Spec.Config = map[string]any{"retentionBytes": "1000000"}
	f.listed = []meta.Object{manifest, witness("new")}
	f.start()
	f.awaitPatch(fmt.Sprintf(`ledger {"metadata":{"annotations":{"kaas.io/topic-id":%q},"resourceVersion":"2 1"},`+
		`"spec":{"config":{"retention.ms":"-1"}}}`, id(1)))
}

func TestSnapshotDoesNotShortenARetention(t *testing.T) {
	f, ledger := startWithLedger(t)
	older := topic("ledger", "a", 1, 1)
	older.Spec.Config = map[string]any{"retentionMs": "1000"}
	older.Status.Config = map[string]string{"retention.ms": "1000"}
	f.listed = []meta.Object{older, witness("w")}
	f.start()
	f.awaitPatch(`ledger {"metadata":{"resourceVersion":"1 1"},` +
		`"spec":{"config":{"retention.bytes":"-1","retention.ms":"-1","retentionMs":null}}}`)
	if served := f.Topic("ledger"); served.Status.Config["retention.ms"] != "-1" || f.MayClean(served) {
		t.Errorf("it is cleaned, or has the configuration %v", served.Status.Config)
	}

	ledger.Metadata.ResourceVersion = "patched"
	f.event(meta.Modified, ledger)
	if !f.MayClean(ledger) {
		t.Error("the cleanup has not resumed")
	}
}
