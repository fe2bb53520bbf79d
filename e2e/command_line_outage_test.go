//go:build e2e

package e2e

import (
	"fmt"
	"os"
	"strings"
	"testing"
	"time"

	"kaas/e2e/process"
)

func TestCommandLineConsumersOutlastARestart(t *testing.T) {
	t.Parallel()
	b := startBroker(t)
	c := commandLine{t, []string{"--bootstrap", b.Address}}
	b.CreateTopic(t, "orders", 1, nil)
	consumers := map[string]*process.Process{}
	for _, flag := range []string{"--unordered", "--group=readers", "--share-group=workers"} {
		p, err := process.Start("", os.Getenv("KAAS_BIN"), "consume", "orders", flag, "-b", b.Address)
		must(t, err)
		t.Cleanup(p.Kill)
		consumers[flag] = p
	}
	// The consumers start at the end, so the value is sent until each has printed it.
	deliver := func(value string) {
		eventually(t, readyTimeout, func() error {
			c.ok(value+"\n", "produce orders")
			for flag, p := range consumers {
				select {
				case <-p.Ended():
					t.Fatalf("consume %s has ended:\n%s", flag, p.Said)
				default:
				}
				if !strings.Contains(p.Said.String(), value) {
					return fmt.Errorf("consume %s has not printed %s:\n%s", flag, value, p.Said)
				}
			}
			return nil
		})
	}
	deliver("first-order")
	b.Kill()
	time.Sleep(10 * time.Second) // two of a consumer's periodic checks, and a third of its timeout
	b.Start()
	deliver("second-order")
}
