//go:build linux

package main

import (
	"context"
	"errors"
	"fmt"
	"strconv"
	"time"

	"github.com/spf13/cobra"

	"kaas/cmd/kaas/healthsocket"
	"kaas/internal/clock"
)

// healthPoll is the pause between two questions with --wait. A broker starts in a few of them.
const healthPoll = 10 * time.Millisecond

func healthCommand() *cobra.Command {
	var wait time.Duration
	cmd := &cobra.Command{
		Use:   "health [PID]",
		Short: "Check that the broker in this container or on this machine is ready",
		Long: `Check that the broker or operator in this container or on this machine is ready, as
/readyz would say. If it is, print "ready". If not, print why and exit with status 1.

It needs no address, configuration or login, and works without http.address. If several
brokers run here, name one by its process id. For a broker elsewhere, ask its /readyz.`,
		Example: `  # The health check of the image
  kaas health

  # Wait for a broker that a script has just started
  kaas broker --ephemeral &
  kaas health --wait 10s $!`,
		Args: cobra.MaximumNArgs(1),
		RunE: func(cmd *cobra.Command, args []string) error {
			pid := 0
			if len(args) == 1 {
				number, err := strconv.ParseUint(args[0], 10, 31)
				if err != nil || number == 0 {
					return fmt.Errorf("%q is not a process id; see kaas health --help", args[0])
				}
				pid = int(number)
			}
			if wait < 0 {
				return fmt.Errorf("--wait %v is negative; give a duration such as 10s", wait)
			}
			if err := awaitHealth(cmd.Context(), pid, wait); err != nil {
				return err
			}
			_, err := fmt.Fprintln(cmd.OutOrStdout(), "ready")
			return err
		},
	}
	cmd.Flags().DurationVar(&wait, "wait", 0, "ask again for this long, until the broker runs and is ready")
	return cmd
}

func awaitHealth(ctx context.Context, pid int, wait time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	for {
		err := healthsocket.Check(pid)
		final := errors.Is(err, healthsocket.ErrSeveral) || errors.Is(err, healthsocket.ErrNoProcess)
		if err == nil || final || !clock.Sleep(ctx, healthPoll) {
			return err
		}
	}
}
