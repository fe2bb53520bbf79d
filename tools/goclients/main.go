// Command goclients writes and reads partition 0 of a topic with Sarama or kafka-go, for the tests in
// e2e. It is a module of its own, so that these clients are no dependencies of kaas. The client sarama is
// pinned at 1.38, which leaves the largest timestamp of its batches at -1.
//
//	goclients -client NAME -broker ADDRESS -topic NAME -codec NAME write   < "timestampMs key value" lines
//	goclients -client NAME -broker ADDRESS -topic NAME -since MS -last OFFSET read
//	goclients -client NAME -broker ADDRESS -topic NAME run ROLE GROUP
//	goclients pattern BOOTSTRAP ACTION TOPIC GROUP RECORDS SECONDS
//
// read prints "offset timestampMs key value" lines, from the first record at or after -since to -last.
// run does what e2e/conformance/RunningClient.java does, in the role produce or classic.
// pattern runs a clientJob of e2e/client_patterns_test.go with the current release of Sarama.
package main

import (
	"bufio"
	"context"
	"errors"
	"flag"
	"fmt"
	"os"
	"slices"
	"time"
)

const batchRecords = 10

type record struct {
	offset     int64
	time       time.Time
	key, value string
}

// client is one library. read calls visit until that returns false.
type client interface {
	write(ctx context.Context, codec string, batches [][]record) error
	read(ctx context.Context, since time.Time, visit func(record) bool) error
	keepProducing() error
	keepConsuming(group string) error
}

func main() {
	if err := run(); err != nil {
		fmt.Fprintln(os.Stderr, "goclients:", err)
		os.Exit(1)
	}
}

func run() error {
	name := flag.String("client", "", "sarama or kafka-go")
	broker := flag.String("broker", "", "host:port")
	topic := flag.String("topic", "", "the topic, which must exist")
	codec := flag.String("codec", "none", "none, gzip, snappy, lz4 or zstd")
	sinceMs := flag.Int64("since", 0, "the time to read from, in milliseconds")
	last := flag.Int64("last", 0, "the offset to read up to")
	flag.Parse()
	if flag.Arg(0) == "pattern" {
		return runPattern(flag.Args()[1:])
	}
	c := map[string]client{"sarama": saramaClient{*broker, *topic}, "kafka-go": kafkaGoClient{*broker, *topic}}[*name]
	if c == nil || *broker == "" {
		return errors.New("-broker is needed, and -client sarama or -client kafka-go")
	}
	ctx, cancel := context.WithTimeout(context.Background(), time.Minute)
	defer cancel()
	switch flag.Arg(0) {
	case "write":
		return write(ctx, c, *codec)
	case "run":
		if flag.Arg(1) == "produce" {
			return c.keepProducing()
		}
		return c.keepConsuming(flag.Arg(2))
	case "read":
		return read(ctx, c, time.UnixMilli(*sinceMs), *last)
	}
	return fmt.Errorf("the command is write, read, run or pattern, not %q", flag.Arg(0))
}

func write(ctx context.Context, c client, codec string) error {
	var records []record
	lines := bufio.NewScanner(os.Stdin)
	for lines.Scan() {
		var r record
		var ms int64
		if _, err := fmt.Sscan(lines.Text(), &ms, &r.key, &r.value); err != nil {
			return fmt.Errorf("line %d: %w", len(records)+1, err)
		}
		r.time = time.UnixMilli(ms)
		records = append(records, r)
	}
	if err := lines.Err(); err != nil {
		return err
	}
	return c.write(ctx, codec, slices.Collect(slices.Chunk(records, batchRecords)))
}

func read(ctx context.Context, c client, since time.Time, last int64) error {
	var backwards error
	before := int64(-1)
	err := c.read(ctx, since, func(r record) bool {
		if r.offset <= before {
			backwards = fmt.Errorf("offset %d came after %d", r.offset, before)
			return false
		}
		before = r.offset
		fmt.Println(r.offset, r.time.UnixMilli(), r.key, r.value)
		return r.offset < last
	})
	return errors.Join(err, backwards)
}
