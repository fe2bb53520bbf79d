package bucket

import (
	"math/rand/v2"
	"slices"
	"testing"
)

func TestManifestIsSmallerThanItsCut(t *testing.T) {
	t.Parallel()
	writer := commitSample(newWorld(t))
	p := *writer.Cut().Partitions[0]
	random := rand.NewChaCha8([32]byte{})
	for i := range int64(5000) {
		s := *p.Segments[0]
		s.Base, s.End, s.Inode = 100+i, 101+i, random.Uint64()
		s.Aborted = nil
		must(random.Read(s.LastHeader[:]))
		p.Segments = append(p.Segments, &s)
	}
	cut := &Cut{Partitions: []*Partition{&p}}
	if size := len(must(encodeManifest(writer.last.header, nil, cut))); int64(size) > cut.HeapBytes()/3 {
		t.Errorf("the manifest has %d bytes, and its cut counts as %d", size, cut.HeapBytes())
	}
}

func TestFewLargeManifestsAreDownloadedAtOnce(t *testing.T) {
	t.Parallel()
	for sizeBytes, want := range map[int64]int{100: bucketManifestReaders, 1 << 20: 2, 10 << 20: 1} {
		if got := len(nextDownloads(slices.Repeat([]listed{{sizeBytes: sizeBytes}}, 50))); got != want {
			t.Errorf("%d manifests of %d bytes, want %d", got, sizeBytes, want)
		}
	}
}
