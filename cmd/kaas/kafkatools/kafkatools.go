// Package kafkatools serves the common uses of Kafka's command-line tools, for the test image. It
// translates their options to the client commands of package cli. Scripts read the tools' standard
// output and exit status, so those are Kafka's; e2e/containers compares them.
package kafkatools

import (
	"bytes"
	"cmp"
	"context"
	"errors"
	"fmt"
	"io"
	"slices"
	"strings"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"

	"kaas/cmd/kaas/cli"
)

// apiTimeout is Kafka's default.api.timeout.ms and max.block.ms: how long its tools wait for a broker.
const apiTimeout = time.Minute

// Streams are a tool's standard input, output and error.
type Streams struct {
	In       io.Reader
	Out, Err io.Writer
}

type tool struct {
	syntax syntax
	// instead is the command of kaas for what the tool lacks.
	instead string
	run     func(context.Context, *call) error
}

var tools = map[string]tool{
	"cub":                    {cubSyntax, "kaas health", runCub},
	"kafka-acls":             {aclsSyntax, "kaas acls", runACLs},
	"kafka-cluster":          {clusterSyntax, "kaas cluster", runCluster},
	"kafka-configs":          {configsSyntax, "kaas configs", runConfigs},
	"kafka-console-consumer": {consumerSyntax, "kaas consume", runConsumer},
	"kafka-console-producer": {producerSyntax, "kaas produce", runProducer},
	"kafka-consumer-groups":  {groupsSyntax, "kaas groups", runGroups},
	"kafka-metadata-quorum":  {quorumSyntax, "kaas cluster", runQuorum},
	"kafka-topics":           {topicsSyntax, "kaas topics", runTopics},
}

// call is one run of a tool.
type call struct {
	Streams
	arguments
	timeout time.Duration
	// output is written to Out at the end, where a failure to write is reported.
	output bytes.Buffer

	// These are set while the tool is connected.
	session *cli.Session
	admin   *kadm.Client
}

// Run runs the tool of this name, which has no .sh.
func Run(ctx context.Context, name string, args []string, streams Streams) error {
	t, found := tools[name]
	if !found {
		return fmt.Errorf("there is no tool %q; see kaas --help", name)
	}
	if slices.Contains(args, "--help") {
		_, err := fmt.Fprintf(streams.Out, "%s of kaas has these options. For more, see %s --help.\n%s",
			name, t.instead, t.syntax.help())
		return err
	}
	parsed, err := t.syntax.parse(args)
	if err == nil {
		c := &call{Streams: streams, arguments: parsed, timeout: apiTimeout}
		if n := len(c.operands); n > 0 && !t.syntax.hasOperands {
			fmt.Fprintf(c.Err, "%s: ignoring the arguments that belong to no option (%d)\n", name, n)
		}
		err = t.run(ctx, c)
		_, writeErr := c.output.WriteTo(c.Out)
		err = cmp.Or(err, writeErr)
	}
	switch {
	case err == nil:
		return nil
	case isUsageError(err):
		return fmt.Errorf("%s: %w; see %[1]s --help, or %[3]s --help", name, err, t.instead)
	}
	return fmt.Errorf("%s: %w", name, err)
}

// optionNames puts the tools' options in place of the flags that the errors of package cli name.
var optionNames = strings.NewReplacer(
	"--topic-pattern", "--include",
	"--iterations ", "iterations ",
	"with --bootstrap", "with --bootstrap-server",
	"-X: ", "the client's properties: ",
	"-X takes key=value, such as -X", "--command-property takes key=value, such as",
)

func (c *call) printf(format string, args ...any) { fmt.Fprintf(&c.output, format+"\n", args...) }

// connect waits for the broker and runs a command. What package cli prints as a result is dropped.
func (c *call) connect(ctx context.Context, command func(context.Context) error) error {
	if err := c.require("bootstrap-server"); err != nil {
		return err
	}
	options := cli.Options{
		Bootstrap:     c.value("bootstrap-server"),
		CommandConfig: c.value("command-config"),
		Overrides:     c.values["command-property"],
		Timeout:       c.timeout,
		AwaitBroker:   true,
		In:            c.In,
		Out:           io.Discard,
		Err:           c.Err,
	}
	err := cli.Run(ctx, options, func(ctx context.Context, s *cli.Session) error {
		c.session = s
		c.admin = kadm.NewClient(s.Client())
		return command(ctx)
	})
	if err != nil {
		return errors.New(optionNames.Replace(err.Error()))
	}
	return nil
}

// administer is connect for a command that must end within the timeout.
func (c *call) administer(ctx context.Context, command func(context.Context) error) error {
	return c.connect(ctx, func(ctx context.Context) error {
		ctx, cancel := context.WithTimeout(ctx, c.timeout)
		defer cancel()
		return command(ctx)
	})
}
