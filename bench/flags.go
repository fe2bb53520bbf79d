package bench

import (
	"errors"
	"fmt"
	"os"
	"strconv"
	"time"

	"github.com/spf13/cobra"
)

// checkFlags refuses values with which a run would fail late or save meaningless rows. It looks at
// the flags that the command has.
func checkFlags(command *cobra.Command, _ []string) error {
	flags := command.Flags()
	if list := flags.Lookup("list"); list != nil && list.Value.String() == "true" {
		return nil
	}
	const mostMegabytes, mostRepeats = 100_000_000, 10_000
	for name, most := range map[string]int64{
		"megabytes": mostMegabytes, "recovery-megabytes": mostMegabytes, "rounds": mostRepeats, "starts": mostRepeats, "kubernetes-topics": 1_000_000,
	} {
		if f := flags.Lookup(name); f != nil {
			if n, err := strconv.ParseInt(f.Value.String(), 10, 64); err != nil || n < 1 || n > most {
				return fmt.Errorf("--%s %s: allowed is 1 to %d", name, f.Value, most)
			}
		}
	}
	for _, name := range []string{"warm-up", "row-warm-up"} {
		if f := flags.Lookup(name); f != nil {
			if d, err := time.ParseDuration(f.Value.String()); err != nil || d < 0 {
				return fmt.Errorf("--%s %s: allowed is 0 or a positive duration", name, f.Value)
			}
		}
	}
	if f := flags.Lookup("launcher"); f != nil && f.Changed {
		if _, err := os.Stat(f.Value.String()); err != nil {
			return fmt.Errorf("--launcher: %w", err)
		}
	}
	for _, name := range []string{"data", "results"} {
		f := flags.Lookup(name)
		if f == nil || f.Value.String() == "" {
			continue
		}
		if err := checkWritable(f.Value.String(), name == "results"); err != nil {
			return fmt.Errorf("--%s %s must be a writable directory: %w", name, f.Value, err)
		}
	}
	return nil
}

func checkWritable(dir string, create bool) error {
	if create {
		if err := os.MkdirAll(dir, 0o755); err != nil {
			return err
		}
	}
	probe, err := os.CreateTemp(dir, "kaas-bench-*.tmp")
	if err != nil {
		return err
	}
	return errors.Join(probe.Close(), os.Remove(probe.Name()))
}
