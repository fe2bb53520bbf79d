package trash

import (
	"errors"
	"math/rand/v2"
	"reflect"
	"testing"

	"kaas/internal/vfs"
	"kaas/meta"
	"kaas/obs"
)

// At every operation of Put and Purge, a power failure leaves no entry or a whole one. Once Put has returned the
// entry stays, and once records are being deleted it cannot be restored.
func TestPowerFailsInTheTrash(t *testing.T) {
	disk, id := vfs.NewRecording(), meta.UUID{1}
	if err := vfs.MakeDir(disk, "/data"); err != nil {
		t.Fatal(err)
	}
	random := rand.New(rand.NewPCG(1, 2))
	var written, deleting bool
	crash := func(vfs.Op) error {
		for range 20 {
			after, err := disk.Clone(random.IntN)
			if err != nil {
				t.Fatal(err)
			}
			bin := Open(&fakeLogs{fs: after}, obs.Discard())
			_, unreadable := bin.dir.List()
			switch present := bin.Get(id) != nil; {
			case unreadable != nil, written && !deleting && !present:
				t.Fatalf("the entry is lost: %v", unreadable)
			case present && deleting && bin.Restorable("orders", id, removedAt):
				t.Fatal("a topic that is partly deleted is restorable")
			case present && !bin.item(id).purging:
				if got, err := bin.Offsets(id); err != nil || !reflect.DeepEqual(got, offsets) {
					t.Fatalf("offsets %+v, %v", got, err)
				}
			}
			if err := after.Close(); err != nil {
				t.Fatal(err)
			}
		}
		return nil
	}
	bin := Open(&fakeLogs{fs: &vfs.Faulty{FS: disk, Before: crash}}, obs.Discard())
	err := bin.Put(ordersEntry())
	written = true
	err = errors.Join(err, bin.Purge(id, removedAt, func() error { deleting = true; return crash(vfs.Op{}) }))
	if err != nil || !deleting || bin.Len() != 0 {
		t.Errorf("%d entries left, %v", bin.Len(), err)
	}
}
