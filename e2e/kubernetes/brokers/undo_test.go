//go:build kubernetes

package brokers

import (
	"os"
	"os/exec"
	"path/filepath"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
)

func TestDeletedTopicComesBackFromABackup(t *testing.T) {
	c := newCluster(t, 0, 1)
	kaas := func(arguments ...string) {
		out, err := exec.Command(os.Getenv("KAAS_BIN"), append(arguments, "--override", "log.dirs="+filepath.Join(c.Brokers.Dir, "data"))...).CombinedOutput()
		if t.Logf("%s", out); err != nil {
			t.Fatalf("kaas %s: %v", arguments, err)
		}
	}
	c.createTopic(4)
	load := c.startLoad(4)
	load.follow()()
	target := filepath.Join(c.Brokers.Dir, "backup")
	kaas("backup", target)
	_, err := kadm.NewClient(c.client()).DeleteTopic(t.Context(), topic)
	must(t, err)
	kaas("restore", target, "--topic", topic)
	kaas("trash", "restore", topic)
	c.settled()
	load.follow()()
}
