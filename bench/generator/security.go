package generator

import (
	"context"
	"fmt"
	"io"
	"net"
	"strings"

	"github.com/twmb/franz-go/pkg/kgo"

	"kaas/auth/clientconfig"
)

// applyCommandConfig takes the brokers from the file unless a flag names them, and says which
// keys of the file have no effect.
func (p *Plan) applyCommandConfig(bootstrapGiven bool, notices io.Writer) error {
	file, err := clientconfig.Load(p.CommandConfig)
	if err != nil {
		return err
	}
	for _, warning := range file.Warnings {
		fmt.Fprintln(notices, "kaas: "+warning)
	}
	if keys := file.RecordKeys(); len(keys) > 0 {
		fmt.Fprintf(notices, "kaas: the flags alone describe the load; these keys of --command-config are ignored: %s\n", strings.Join(keys, ", "))
	}
	list := strings.Join(p.Bootstrap, ",")
	if !bootstrapGiven && file.Bootstrap != "" {
		list = file.Bootstrap
	}
	p.Bootstrap, err = file.Seeds(list)
	return err
}

// clientOptions are what every client of a run has.
func (r *run) clientOptions() []kgo.Opt {
	return append([]kgo.Opt{kgo.SeedBrokers(r.plan.Bootstrap...), kgo.ClientID("kaas-bench")}, r.security.Options(r.plan.Timeout)...)
}

// dial opens a bare connection as the clients do, but does not log in.
func (r *run) dial(ctx context.Context) (net.Conn, error) {
	return r.security.Dial(ctx, r.plan.Bootstrap[0], r.plan.Timeout)
}
