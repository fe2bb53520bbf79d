//go:build objectstorage

package objectstorage

import (
	"testing"

	"kaas/internal/testkit/s3env"
)

func TestArchivedBlobIsNotGivenUp(t *testing.T) {
	if server.Kind != s3env.Azurite {
		t.Skip("only Azurite has an archive tier; make object-storage runs this with -server=azurite")
	}
	t.Parallel()
	k := newBucket(t)
	b := k.broker(tiering).start()
	b.tier("orders", 4)
	key := k.objectWith("orders", 1)
	must(t, server.SetTier(key, "Archive"))
	b.awaitStorageError("orders", 1)
	b.read("orders", 2, 4)
	eventually(t, "the log names the cause", func() bool { return len(b.complaints("archive tier")) > 0 })
	k.refused("archive tier", "restore", k.url, "--copy", "--skip-damaged", "--config", k.broker().ConfigFile())
	must(t, server.SetTier(key, "Hot"))
	b.read("orders", 0, 4)
}
