//go:build kubernetes

package brokers

import (
	"context"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"
)

func TestClusterRefusesAnEmptyPromotionAndALoop(t *testing.T) {
	c := newCluster(t)
	withoutSource := c.settings
	s := c.newSource()
	writer := s.client(kgo.TransactionalID("writer"), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	must(t, transact(t.Context(), writer, true))

	// The promoted topic must be there before the mirror can create a following one.
	withSource := c.settings
	c.settings = withoutSource
	c.start(0)
	promoted := map[string]*string{"mirror.state": new("promoted")}
	_, err := kadm.NewClient(c.client()).CreateTopic(t.Context(), mirroredPartitions, 1, promoted, topic)
	must(t, err)
	c.stop(0)
	c.settings = withSource
	c.start(0, 1, 2)
	c.awaitBalance()
	c.settled()
	for _, command := range []string{"status", "promote --all --timeout 5s"} {
		must(t, mirrorFails(t.Context(), c.addresses[1], command, "nothing was copied from the source"))
	}

	m := &mirror{cluster: c, here: c.client(), there: s.client()}
	_, err = kadm.NewClient(m.here).DeleteTopic(t.Context(), topic)
	must(t, err)
	m.awaitSameTopic()

	s.restartAsMirrorOf(c.addresses[1])
	for _, address := range []string{c.addresses[0], c.addresses[1], s.address} {
		m.await("the loop is found", func(ctx context.Context) error {
			return mirrorFails(ctx, address, "status", "mirroring runs in a loop")
		})
	}
	must(t, mirrorFails(t.Context(), c.addresses[0], "promote --all --timeout 2s", "in a loop"))
}

func (s *source) restartAsMirrorOf(address string) {
	clientFile := filepath.Join(s.t.TempDir(), "source.properties")
	must(s.t, os.WriteFile(clientFile, []byte("bootstrap.servers="+address+"\n"), 0o644))
	settings, err := os.ReadFile(s.config)
	must(s.t, err)
	settings = fmt.Appendf(settings, "mirror.source.config=%s\nmirror.sync.interval.ms=200\n", clientFile)
	must(s.t, os.WriteFile(s.config, settings, 0o644))
	s.process.Kill()
	s.start()
}

// mirrorFails returns an error unless a command of kaas mirror fails with a text.
func mirrorFails(ctx context.Context, address, command, want string) error {
	arguments := strings.Fields("mirror " + command + " --bootstrap " + address)
	out, err := exec.CommandContext(ctx, os.Getenv("KAAS_BIN"), arguments...).CombinedOutput()
	if err == nil || !strings.Contains(string(out), want) {
		return fmt.Errorf("kaas %v: got %v, want a failure with %q\n%s", arguments, err, want, out)
	}
	return nil
}
