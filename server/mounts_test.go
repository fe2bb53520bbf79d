package server

import (
	"context"
	"log/slog"
	"os"
	"path/filepath"
	"strings"
	"testing"

	"kaas/internal/testkit/testutil"
	"kaas/internal/vfs"
)

// glusterWith returns the line of mountinfo for a mount with these translators.
func glusterWith(t *testing.T, translators ...string) string {
	point := filepath.Join(t.TempDir(), "a b")
	for _, name := range translators {
		testutil.Must(t, os.MkdirAll(filepath.Join(point, ".meta/graphs/active", name), 0o700))
	}
	return "/ " + strings.ReplaceAll(point, " ", `\040`) + " rw - fuse.glusterfs server:v rw"
}

// outcomeOnMount starts a broker on a line of mountinfo, and returns silent, warns or refuses.
func outcomeOnMount(t *testing.T, s *Server, line string) (outcome, text string) {
	log := new(lockedBuffer)
	s.logger = slog.New(slog.NewTextHandler(log, nil))
	s.mountOf = func(string) (vfs.Mount, string) { return vfs.FindMount("70 7 0:50 "+line, 70), "" }
	if err := s.Start(t.Context()); err != nil {
		if len(filesBelow(t, s.config.LogDirs[0])) > 0 {
			t.Errorf("%s: the refused start has written files", line)
		}
		return "refuses", err.Error()
	}
	testutil.Must(t, s.Shutdown(context.Background()))
	if strings.Contains(log.String(), "this mount can lose") {
		return "warns", log.String()
	}
	return "silent", ""
}

func TestStartJudgesTheMount(t *testing.T) {
	f := newFakeCluster(t)
	for _, c := range []struct{ line, standalone, cluster, says string }{
		{"/ /data rw - ext4 /dev/sdb rw", "silent", "silent", ""},
		{"/ / rw - overlay overlay rw,lowerdir=/a", "silent", "silent", ""},
		{"/ /data rw - fuse.sshfs a:/ rw", "silent", "silent", ""},
		{"/ /data rw - nfs4 a:/ rw,sync,vers=4.1,hard", "silent", "silent", ""},
		{"/ /tmp rw - tmpfs tmpfs rw", "warns", "warns", "in memory"},
		{"/ / rw - ext4 /dev/sda rw,nobarrier", "warns", "warns", "barriers"},
		{"/var/lib/docker/volumes/v /data rw - ext4 /dev/sda rw,nobarrier", "warns", "warns", "barriers"},
		{"/ /data rw - ext4 /dev/sdb rw,nobarrier", "refuses", "refuses", "without nobarrier"},
		{"/ /data rw - nfs4 a:/ rw,vers=4.2,hard,nocto", "silent", "refuses", "nocto"},
		{"/ /data rw - nfs4 a:/ rw,vers=4.2,nocto,softerr", "refuses", "refuses", "mount with hard"},
		{"/ /data rw - nfs a:/ rw,vers=3,hard", "refuses", "refuses", "vers=4.1"},
		{"/ /data rw - fuse.s3fs s3fs rw", "refuses", "refuses", "object.storage.url"},
		{glusterWith(t, "v-dht"), "silent", "silent", ""},
		{glusterWith(t, "v-quick-read"), "silent", "refuses", "performance.quick-read off"},
		{glusterWith(t, "v-write-behind"), "refuses", "refuses", "performance.write-behind off"},
		{glusterWith(t), "refuses", "refuses", "does not show it"},
	} {
		f.dir = testutil.MemoryDir(t)
		for s, want := range map[*Server]string{standaloneIn(t, testutil.MemoryDir(t)): c.standalone, f.newBroker(): c.cluster} {
			got, text := outcomeOnMount(t, s, c.line)
			if got != want || want != "silent" && !strings.Contains(text, c.says) {
				t.Errorf("%T on %s: %s, want %s with %q: %s", s.mode, c.line, got, want, c.says, text)
			}
		}
	}
}

func TestBrokersThatStartOnAnyMount(t *testing.T) {
	t.Parallel()
	accepting := standaloneIn(t, t.TempDir(), "log.mount.check.enable=false")
	dev, ephemeral := standaloneIn(t, t.TempDir()), standaloneIn(t, t.TempDir())
	dev.config.Dev, ephemeral.config.Ephemeral = true, true
	dev = newServer(dev.config)
	for s, want := range map[*Server]string{accepting: "warns", dev: "silent", ephemeral: "silent"} {
		if got, text := outcomeOnMount(t, s, glusterWith(t, "v-write-behind")); got != want {
			t.Errorf("%s, want %s: %s", got, want, text)
		}
	}
}
