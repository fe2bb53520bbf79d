package backup

import (
	"bytes"
	"io"
	"testing"

	"kaas/internal/objstore"
	"kaas/internal/testkit/testutil"
)

func TestFullBackupRepairsATieredPartition(t *testing.T) {
	for _, damage := range []string{"missing", "records", "table"} {
		t.Run(damage, func(t *testing.T) {
			f, a := newTiered(t)
			a.evict(f, 3)
			a.settle()
			want, before := a.stored(), a.cut().Partitions[0]
			a.stop()
			s := before.Segment(3)
			key := s.Extents[0].Object.Key()
			body, err := a.memory.Get(t.Context(), key, 0, objstore.Whole)
			testutil.Must(t, err)
			content, err := io.ReadAll(body)
			testutil.Must(t, err)
			testutil.Must(t, a.memory.Delete(t.Context(), []string{key}))
			if at, stays := map[string]int64{"records": s.SizeBytes - 1, "table": s.SizeBytes}[damage]; stays {
				content[at]++
				testutil.Must(t, a.memory.Put(t.Context(), key, bytes.NewReader(content), int64(len(content))))
			}
			_, err = Take(t.Context(), Options{Bucket: a.memory, LogDirs: f.LogDirs, Full: true})
			testutil.Must(t, err)
			a.has(want)
			if p := a.cut().Partitions[0]; p.Segment(0).Extents[0] != before.Segment(0).Extents[0] || !isObject(p.Segment(3)) || p.Segment(3).Extents[0] == s.Extents[0] {
				t.Errorf("the cut has %+v and %+v", p.Segment(0), p.Segment(3))
			}
		})
	}
}
