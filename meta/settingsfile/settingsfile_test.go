package settingsfile

import (
	"bytes"
	"testing"

	"kaas/internal/vfs"
)

func TestFormat1(t *testing.T) {
	t.Parallel()
	volume := vfs.Volume{FS: vfs.OS, Local: true}
	r, err := Read(volume, "testdata")
	if err != nil || r["log.retention.ms"] != "-1" || r[BucketKey] != "s3://backups/shop" {
		t.Fatalf("%v, %v", r, err)
	}
	content, err := ReadFile(volume, "testdata")
	if err != nil || !bytes.Equal(r.Encode(), content) {
		t.Errorf("%v; the record is encoded as\n%s", err, r.Encode())
	}
	copied, ok := decode(WithBucket(content, ""))
	if _, hasWindow := copied[RestoreWindowKey]; !ok || hasWindow || copied[BucketKey] != "" || len(copied) != len(r)-1 {
		t.Errorf("the record of a copy is %v", copied)
	}
	for i := range content {
		damaged := bytes.Clone(content)
		damaged[i] ^= 1
		if _, ok := decode(damaged); ok || !bytes.Equal(WithBucket(damaged, ""), damaged) {
			t.Fatalf("damage at byte %d is not seen", i)
		}
	}
}
