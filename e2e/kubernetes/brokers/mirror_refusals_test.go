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
	withoutSource := c.Overrides
	s := c.newSource()
	writer := s.client(kgo.TransactionalID("writer"), kgo.RecordPartitioner(kgo.ManualPartitioner()))
	must(t, transact(t.Context(), writer, true))

	// The promoted topic must be there before the mirror can create a following one.
	withSource := c.Overrides
	c.Overrides = withoutSource
	c.Start(0)
	promoted := map[string]*string{"mirror.state": new("promoted")}
	_, err := kadm.NewClient(c.client()).CreateTopic(t.Context(), mirroredPartitions, 1, promoted, topic)
	must(t, err)
	c.Stop(0)
	c.Overrides = withSource
	c.Start(0, 1, 2)
	c.awaitBalance()
	c.settled()
	for _, command := range []string{"status", "promote --all --timeout 5s"} {
		must(t, mirrorFails(t.Context(), c.Node(1).Address, command, "nothing was copied from the source"))
	}

	m := &mirror{fixture: c, here: c.client(), there: s.client()}
	_, err = kadm.NewClient(m.here).DeleteTopic(t.Context(), topic)
	must(t, err)
	m.awaitSameTopic()

	s.restartAsMirrorOf(c.Node(1).Address)
	for _, address := range []string{c.Node(0).Address, c.Node(1).Address, s.Address} {
		m.await("the loop is found", func(ctx context.Context) error {
			return mirrorFails(ctx, address, "status", "mirroring runs in a loop")
		})
	}
	must(t, mirrorFails(t.Context(), c.Node(0).Address, "promote --all --timeout 2s", "in a loop"))
}

func (s *source) restartAsMirrorOf(address string) {
	clientFile := filepath.Join(s.t.TempDir(), "source.properties")
	must(s.t, os.WriteFile(clientFile, []byte("bootstrap.servers="+address+"\n"), 0o644))
	s.Settings = append(s.Settings, "mirror.source.config="+clientFile, "mirror.sync.interval.ms=200")
	s.Kill()
	s.Start()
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
