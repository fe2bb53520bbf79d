// Package cli implements the client commands of kaas, such as topics, produce, consume and groups. It
// speaks only the Kafka protocol and the REST API of schema registries, through franz-go, so it works
// with any broker.
//
// Results go to standard output, notices and progress to standard error. A command with several
// items handles all of them, prints those that succeeded, and returns one error for the rest.
package cli

import (
	"cmp"
	"context"
	"crypto/tls"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"strconv"
	"strings"
	"sync/atomic"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"kaas/auth/clientconfig"
	"kaas/codec"
	"kaas/internal/clock"
	"kaas/internal/limits"
)

// DefaultBootstrap applies when neither the options nor the properties name a broker.
const DefaultBootstrap = "localhost:9092"

// Options are what all commands share.
type Options struct {
	Bootstrap     string
	CommandConfig string
	Profile       string
	// Overrides are client properties as key=value. They win over the profile and the file.
	Overrides []string
	Variables Variables
	// NamesCluster has the command say which cluster it has acted on. It is for those that destroy data.
	NamesCluster bool
	JSON         bool
	// Timeout bounds an admin command, and how long produce and consume go without a broker.
	Timeout time.Duration
	// AwaitBroker keeps trying to connect until Timeout. Otherwise the first failure is final.
	AwaitBroker bool
	In          io.Reader
	Out, Err    io.Writer
}

// Session is a connection to a cluster.
type Session struct {
	Options
	protocol      string
	config        clientconfig.Config
	seeds         []string
	clientOptions []kgo.Opt
	client        *kgo.Client
	admin         *kadm.Client
	connections   *connectionWatch
	// namesBroker is false if Bootstrap is only the default.
	namesBroker bool
	// foreignRegistry is the error for a command that needs the schema registry, or nil.
	foreignRegistry error
	// promoting has the brokers look at all of their source while they are asked for reports.
	promoting bool
	// answeringSeed counts the failures that made askAnyBroker turn to the next of seeds.
	answeringSeed atomic.Int64
}

// connectionWatch remembers why a broker cannot be reached. franz-go retries until the deadline and
// then reports only the deadline.
type connectionWatch struct {
	failure atomic.Pointer[connectionFailure]
}

type connectionFailure struct {
	address string
	err     error
}

// OnBrokerConnect implements kgo.HookBrokerConnect.
func (w *connectionWatch) OnBrokerConnect(broker kgo.BrokerMetadata, _ time.Duration, _ net.Conn, err error) {
	address := net.JoinHostPort(broker.Host, strconv.Itoa(int(broker.Port)))
	if err != nil && !errors.Is(err, context.Canceled) {
		w.failure.Store(&connectionFailure{address, err})
	} else if last := w.failure.Load(); err == nil && last != nil && last.address == address {
		w.failure.CompareAndSwap(last, nil)
	}
}

// Run connects, calls command and closes the connection. Its error is one line.
func Run(ctx context.Context, o Options, command func(context.Context, *Session) error) error {
	s, err := connect(ctx, o)
	if err == nil {
		defer s.client.Close()
		err = s.namingCluster(s.Bootstrap, s.explain(command(ctx, s)))
	}
	return OneLine(err)
}

// OneLine returns an error whose text is one line without control characters, or nil for nil.
func OneLine(err error) error {
	if err != nil {
		return errors.New(Escape(strings.ReplaceAll(err.Error(), "\n", "; ")))
	}
	return nil
}

// RunAdmin is Run for a command that must end within the timeout.
func RunAdmin(ctx context.Context, o Options, command func(context.Context, *Session) error) error {
	return Run(ctx, o, func(ctx context.Context, s *Session) error {
		ctx, cancel := context.WithTimeout(ctx, o.Timeout)
		defer cancel()
		slow := time.AfterFunc(3*time.Second, func() {
			if isTerminal(s.Err) {
				s.notice("waiting for the cluster, for at most %v", o.Timeout)
			}
		})
		defer slow.Stop()
		return command(ctx, s)
	})
}

func connect(ctx context.Context, o Options) (*Session, error) {
	s, err := configure(o)
	if err != nil {
		return nil, err
	}
	return s, s.dial(ctx)
}

// configure reads the profile and the client's properties.
func configure(o Options) (*Session, error) {
	if o.Timeout <= 0 {
		return nil, errors.New("--timeout must be positive, such as 30s")
	}
	t, err := o.target()
	if err != nil {
		return nil, err
	}
	config := t.config
	o.Bootstrap = cmp.Or(t.bootstrap, DefaultBootstrap)
	seeds, err := config.Seeds(o.Bootstrap)
	if err != nil {
		return nil, err
	}
	s := &Session{Options: o, protocol: config.Protocol, config: config, seeds: seeds, connections: &connectionWatch{}}
	s.namesBroker, s.foreignRegistry = t.bootstrap != "", t.foreignRegistry
	s.warn(config.Warnings)
	return s, nil
}

// dial leaves an open client only if it returns nil.
func (s *Session) dial(ctx context.Context) (err error) {
	o := s.Options
	wait := min(o.Timeout, limits.ClientConnectTimeout)
	s.clientOptions = append([]kgo.Opt{
		kgo.SeedBrokers(s.seeds...), kgo.ClientID(codec.CommandsClientName), kgo.WithHooks(s.connections), kgo.DisableClientMetrics(),
		kgo.RequestTimeoutOverhead(min(max(o.Timeout, time.Second), 15*time.Minute)),
		kgo.RetryTimeout(o.Timeout), kgo.MetadataMinAge(100 * time.Millisecond),
		// A gateway accepts connections for a dead broker and closes them. A wrong protocol, which
		// looks the same, has already failed the ping.
		kgo.AlwaysRetryEOF(),
	}, s.config.Options(wait/2)...)
	if s.client, err = s.newClient(); err != nil {
		return fmt.Errorf("--bootstrap %s: %w", o.Bootstrap, err)
	}
	s.admin = kadm.NewClient(s.client)
	s.admin.SetTimeoutMillis(int32(min(o.Timeout, time.Hour).Milliseconds()))

	err = s.awaitBroker(ctx, wait)
	if err != nil {
		s.client.Close()
		return fmt.Errorf("cannot connect to %s: %s", o.Bootstrap, s.connectionProblem(err))
	}
	return nil
}

// awaitBroker gives each attempt the time wait. A refused login or certificate is always final.
func (s *Session) awaitBroker(ctx context.Context, wait time.Duration) error {
	ctx, cancel := context.WithTimeout(ctx, s.Timeout)
	defer cancel()
	for first := true; ; first = false {
		err := s.ping(ctx, wait)
		final := isA[*kerr.Error](err) || isA[*tls.CertificateVerificationError](err) ||
			isA[*net.AddrError](err)
		if err == nil || final || !s.AwaitBroker || !pause(ctx) {
			return err
		}
		if first {
			s.notice("waiting for %s, for at most %v: %v", s.Bootstrap, s.Timeout, err)
		}
	}
}

func (s *Session) ping(ctx context.Context, wait time.Duration) error {
	// Ping does not retry. It does not watch its context during the handshake, hence the goroutine.
	ctx, cancel := context.WithTimeout(ctx, wait)
	defer cancel()
	answered := make(chan error, 1)
	go func() { answered <- s.client.Ping(ctx) }()
	select {
	case err := <-answered:
		return err
	case <-ctx.Done():
		return ctx.Err()
	}
}

// Client is for commands that print the broker's answers in a form of their own.
func (s *Session) Client() *kgo.Client { return s.client }

func (s *Session) newClient(more ...kgo.Opt) (*kgo.Client, error) {
	return kgo.NewClient(slices.Concat(s.clientOptions, more)...)
}

// notice tells the user something that is not part of the result.
func (s *Session) notice(format string, args ...any) {
	fmt.Fprintln(s.Err, "kaas: "+Escape(fmt.Sprintf(format, args...)))
}

// pause waits before a retry. It returns false if ctx has ended.
func pause(ctx context.Context) bool { return clock.Sleep(ctx, 100*time.Millisecond) }

func (s *Session) warn(warnings []string) {
	for _, warning := range warnings {
		s.notice("%s", warning)
	}
}
