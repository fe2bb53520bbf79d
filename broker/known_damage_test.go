package broker

import (
	"errors"
	"path/filepath"
	"testing"

	"kaas/codec/batch"
	"kaas/internal/testkit/testutil"
	"kaas/internal/vfs"
	"kaas/logstore/layout"
)

func TestShareFetchStopsAtKnownDamage(t *testing.T) {
	files := vfs.NewMem()
	t.Cleanup(func() { testutil.Must(t, files.Close()) })
	f := shareFixtureOn(t, newDataBrokerOn(t, files, testTopics{"t": 1}))
	log := f.log(0)
	f.produce(0, 2, 100)
	second := log.SizeBytes()
	f.produce(0, 2, 100)
	f.produce(0, 2, 100)

	segment, err := files.OpenFile(layout.SegmentFile(filepath.Join(log.Dir().Path, "t-0"), 0, layout.LogSuffix), 0)
	testutil.Must(t, err)
	_, err = segment.WriteAt([]byte("9"), second+batch.HeaderBytes+50)
	testutil.Must(t, errors.Join(err, segment.Close()))
	log.InspectDamage(t.Context(), 2, 3)

	f.consumer("a").fetch(10).is("p0 0-1#1 [0-1]")
	f.consumer("b").fetch(10).is("p0 CORRUPT_MESSAGE")
}
