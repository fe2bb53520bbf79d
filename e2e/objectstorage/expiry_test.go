//go:build objectstorage

package objectstorage

import "testing"

func TestExpiredObjectIsUploadedAgain(t *testing.T) {
	t.Parallel()
	k := newBucket(t)
	b := k.broker().start()
	b.create("orders")
	b.write("orders", 3)
	must(t, server.Delete(k.objectWith("orders", 1)))
	eventually(t, "the loss is logged", func() bool { return len(b.complaints("objects of the backup are missing")) > 0 })
	b.awaitCut()
	b.destroy()
	b = k.broker()
	k.run("restore", k.url, "--config", b.ConfigFile())
	b.start().read("orders", 0, 3)
}
