//go:build e2e

package e2e

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"maps"
	"os/exec"
	"slices"
	"strings"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"kaas/internal/testkit/harness"
)

// The groups read the topic orders. Each of its partitions has one record with the value
// lastAtSource, behind which a group leaves the source, and ends with lastAtCopy.
const (
	orderPartitions = 3
	lastAtSource    = "move"
	lastAtCopy      = "end"
)

// memberTimeout bounds a member's life, which includes the start of a JVM and the promotion.
const memberTimeout = 5 * time.Minute

// movingGroup is a group with one member at a time, which reads first the source and then the copy.
type movingGroup struct {
	name, client, protocol string
	// read has the offsets of each partition in the order in which they were delivered.
	read map[int32][]int64
}

// groupsOfEveryClient has a group for each client and protocol. The guide names the first.
func groupsOfEveryClient() []*movingGroup {
	var groups []*movingGroup
	for _, client := range []string{"java", "librdkafka", "franz-go"} {
		for _, protocol := range []string{"classic", "consumer"} {
			groups = append(groups, &movingGroup{name: client + "-" + protocol, client: client, protocol: protocol})
		}
	}
	groups[0].name = "billing"
	return groups
}

// startReading starts a member of each group, which reads each partition up to the value last,
// commits and leaves. The result waits for that.
func startReading(t *testing.T, b *harness.Broker, groups []*movingGroup, last string) (wait func()) {
	t.Helper()
	var members []func() (string, error)
	for _, g := range groups {
		members = append(members, g.startMember(t, b, last))
	}
	return func() {
		t.Helper()
		for i, g := range groups {
			lines, err := members[i]()
			if err != nil {
				t.Fatalf("group %s, on its way to %q: %v\n%s", g.name, last, err, lastLines(lines))
			}
			g.add(t, lines)
		}
	}
}

// startMember returns a function that waits for the member's lines of "PARTITION OFFSET".
func (g *movingGroup) startMember(t *testing.T, b *harness.Broker, last string) func() (string, error) {
	t.Helper()
	ctx, cancel := context.WithTimeout(testContext(t), memberTimeout)
	t.Cleanup(cancel)
	arguments := []string{b.Address, g.name, g.protocol, "orders", fmt.Sprint(orderPartitions), last}
	var out, complaints bytes.Buffer
	done := make(chan error, 1)
	var command *exec.Cmd
	switch g.client {
	case "java":
		command = javaCommand(t, javaClassPath(t), "-Xmx128M", "GroupReader", arguments...)
	case "librdkafka":
		arguments = slices.Insert(arguments, 0, fromRoot(t, "e2e/clients/confluent_group.py"))
		command = exec.Command(installedClients(t)+"/venv/bin/python", arguments...)
		command.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
	}
	if command == nil {
		go func() { done <- g.readWithFranz(ctx, b.Address, last, &out) }()
	} else {
		command.Stdout, command.Stderr = &out, &complaints
		must(t, command.Start())
		context.AfterFunc(ctx, func() { _ = command.Process.Kill() }) // it may have ended
		go func() { done <- command.Wait() }()
	}
	return func() (string, error) {
		if err := <-done; err != nil {
			return out.String() + complaints.String(), err
		}
		return out.String(), nil
	}
}

// readWithFranz does what e2e/conformance/GroupReader.java does.
func (g *movingGroup) readWithFranz(ctx context.Context, address, last string, out *bytes.Buffer) error {
	options := []kgo.Opt{
		kgo.SeedBrokers(address), kgo.ConsumerGroup(g.name), kgo.ConsumeTopics("orders"),
		kgo.DisableAutoCommit(), kgo.FetchMaxWait(500 * time.Millisecond), kgo.MetadataMinAge(100 * time.Millisecond),
	}
	if g.protocol == "consumer" {
		options = append(options, kgo.ServerSideBalancer())
	}
	client, err := kgo.NewClient(options...)
	if err != nil {
		return err
	}
	defer client.Close()
	finished := map[int32]*kgo.Record{}
	for len(finished) < orderPartitions {
		fetches := client.PollFetches(ctx)
		if err := fetches.Err(); err != nil {
			return err
		}
		for _, r := range fetches.Records() {
			if finished[r.Partition] != nil {
				continue
			}
			fmt.Fprintln(out, r.Partition, r.Offset)
			if string(r.Value) == last {
				finished[r.Partition] = r
			}
		}
	}
	return client.CommitRecords(ctx, slices.Collect(maps.Values(finished))...)
}

func (g *movingGroup) add(t *testing.T, lines string) {
	t.Helper()
	if g.read == nil {
		g.read = map[int32][]int64{}
	}
	for line := range strings.Lines(lines) {
		var partition int32
		var offset int64
		if _, err := fmt.Sscan(line, &partition, &offset); err != nil {
			t.Fatalf("group %s printed %q: %v", g.name, line, err)
		}
		g.read[partition] = append(g.read[partition], offset)
	}
}

// awaitOffsets waits until the broker has the offsets behind what each group has read.
func awaitOffsets(t *testing.T, b *harness.Broker, groups []*movingGroup) {
	t.Helper()
	ctx, admin := testContext(t), b.Admin(t)
	for _, g := range groups {
		eventually(t, time.Minute, func() error {
			offsets, err := admin.FetchOffsets(ctx, g.name)
			if err = errors.Join(err, offsets.Error()); err != nil {
				return err
			}
			for partition, read := range g.read {
				committed, _ := offsets.Lookup("orders", partition)
				if want := read[len(read)-1] + 1; committed.At != want {
					return fmt.Errorf("group %s is at %d in partition %d, want %d", g.name, committed.At, partition, want)
				}
			}
			return nil
		})
	}
}

// awaitMembers waits until each group has a member, and checks that it uses the group's protocol.
func awaitMembers(t *testing.T, b *harness.Broker, groups []*movingGroup) {
	t.Helper()
	for _, g := range groups {
		eventually(t, memberTimeout, func() error {
			if got, want := listedAs(t, b, g.name), g.protocol+" Stable"; got != want {
				return fmt.Errorf("group %s is %s, want %s", g.name, got, want)
			}
			return nil
		})
	}
}

// mustHaveReadEachOnce checks that each group got every offset of orders once, and in order.
func mustHaveReadEachOnce(t *testing.T, b *harness.Broker, groups []*movingGroup) {
	t.Helper()
	ends, err := b.Admin(t).ListEndOffsets(testContext(t), "orders")
	must(t, errors.Join(err, ends.Error()))
	for _, g := range groups {
		ends.Each(func(end kadm.ListedOffset) {
			read := g.read[end.Partition]
			for i, offset := range read {
				if offset != int64(i) {
					t.Fatalf("group %s got offset %d of partition %d in place of %d", g.name, offset, end.Partition, i)
				}
			}
			if int64(len(read)) != end.Offset {
				t.Fatalf("group %s got %d of the %d records of partition %d", g.name, len(read), end.Offset, end.Partition)
			}
		})
	}
}
