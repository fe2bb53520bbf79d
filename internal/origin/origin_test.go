package origin

import (
	"encoding/json"
	"os"
	"path/filepath"
	"testing"

	"kaas/internal/testkit/testutil"
)

func TestWhatMakesAVolumeACopy(t *testing.T) {
	t.Parallel()
	const local = `{"directory":"created 1.5","inode":7,"disk":"lvm a","installation":"shop/kaas"}`
	const mounted = `{"directory":"path /a","installation":"shop/kaas"}`
	const attached = `{"directory":"created 1.5","inode":7,"device":"naa.1","machine":"m"}`
	for _, c := range []struct{ name, before, now, want string }{
		{"a restart", local, local, "original"},
		{"a first claim", `{}`, local, "original"},
		{"an upgrade", `{"directory":"created 1.5","installation":"shop/kaas"}`, local, "original"},
		{"a command that sees less", local, `{"directory":"created 1.5","inode":7}`, "original"},
		{"an NFS client", local, `{"directory":"inode 7","inode":7}`, "original"},
		{"the same disk in another machine", `{"disk":"ebs a","machine":"m"}`, `{"disk":"ebs a","machine":"n"}`, "original"},
		{"FUSE with a newer kernel", `{"directory":"path /a"}`, `{"directory":"created 1.5"}`, "original"},
		{"a failover on FUSE", mounted, `{"directory":"path /b","installation":"shop/kaas"}`, "original"},
		{"cp -a on FUSE, started alone", mounted, `{"directory":"path /b"}`, "copy"},
		{"cp -a on FUSE, started in a cluster", `{"directory":"path /b"}`, mounted, "copy"},
		{"cp -a", local, `{"directory":"created 2.5","inode":7}`, "copy"},
		{"cp -a within a tick", local, `{"directory":"created 1.5","inode":8}`, "copy"},
		{"cp -a before an upgrade", `{"directory":"created 0.5"}`, local, "copy"},
		{"rsync to NFS", local, `{"directory":"inode 8","inode":8}`, "copy"},
		{"rsync to FUSE", local, `{"directory":"path /mnt/kaas-bucket"}`, "copy"},
		{"a snapshot", local, `{"directory":"created 1.5","inode":7,"disk":"lvm b"}`, "copy"},
		{"another namespace", local, `{"directory":"created 1.5","installation":"test/kaas"}`, "copy"},
		{"another serial number", attached, `{"directory":"created 1.5","device":"naa.2"}`, "doubtful"},
		{"another machine", attached, `{"directory":"created 1.5","machine":"n"}`, "doubtful"},
	} {
		var before, now Origin
		testutil.Must(t, json.Unmarshal([]byte(c.before), &before))
		testutil.Must(t, json.Unmarshal([]byte(c.now), &now))
		got := "original"
		if now.CopiedFrom(before) != "" {
			got = "copy"
		} else if now.MayBeCloneOf(before) {
			got = "doubtful"
		}
		if got != c.want {
			t.Errorf("%s: got %s, want %s", c.name, got, c.want)
		}
	}
}

func TestDisksAreIdentified(t *testing.T) {
	t.Parallel()
	for want, files := range map[[2]string]map[string]string{
		{"lvm LVM-x", ""}:         {"disk/part/dm/uuid": "LVM-x\n"},
		{"multipath mpath-3", ""}: {"disk/part/dm/uuid": "mpath-3\n"},
		{"", ""}:                  {"disk/part/dm/uuid": "CRYPT-LUKS2-x-name\n"},
		{"", "naa.6"}:             {"disk/part/partition": "1\n", "disk/device/wwid": "naa.6\n"},
		{"ebs vol01", ""}: {
			"disk/part/partition": "1\n", "disk/device/serial": "vol01  \n",
			"disk/device/model": "Amazon Elastic Block Store   \n",
		},
	} {
		root := t.TempDir()
		for name, content := range files {
			testutil.Must(t, os.MkdirAll(filepath.Dir(filepath.Join(root, name)), 0o755))
			testutil.Must(t, os.WriteFile(filepath.Join(root, name), []byte(content), 0o644))
		}
		testutil.Must(t, os.Symlink("disk/part", root+"/8:1"))
		if disk, device := identifyDisk(root + "/8:1"); want != [2]string{disk, device} {
			t.Errorf("got %q and %q, want %q", disk, device, want)
		}
	}
}
