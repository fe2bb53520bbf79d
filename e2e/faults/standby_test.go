//go:build faults

package faults

import (
	"context"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"slices"
	"sync"
	"time"

	"github.com/twmb/franz-go/pkg/kgo"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/e2e/faults/history"
	"kaas/e2e/logcopy"
)

const (
	standbyAddress = "127.0.0.1:9400"
	// A broker listens for the standby on standbyPort + id, and advertises linkPort + id to it.
	standbyPort, linkPort = 9200, 9300
)

// mirrored are all partitions of the load.
var mirrored = partitionsOf(ledger, copies, table, window, direct)

// standby is a standalone broker that mirrors the cluster over a link of its own.
type standby struct {
	*load
	process *service
	link    *link
	reader  *kgo.Client
}

// openStandbyLink gives the brokers, which have not started, a listener behind a link.
func (r *run) openStandbyLink() *link {
	l := &link{conns: map[*linkConn]struct{}{}}
	for _, b := range r.brokers {
		own := fmt.Sprint("127.0.0.1:", standbyPort+b.id)
		advertised := fmt.Sprint("127.0.0.1:", linkPort+b.id)
		b.command += fmt.Sprintf(" --override listeners=PLAINTEXT://%s,STANDBY://%s", b.address, own) +
			fmt.Sprintf(" --override advertised.listeners=PLAINTEXT://%s,STANDBY://%s", b.address, advertised) +
			" --override listener.security.protocol.map=PLAINTEXT:PLAINTEXT,STANDBY:PLAINTEXT"
		listener, err := net.Listen("tcp", advertised)
		r.must(err)
		r.t.Cleanup(func() { _ = listener.Close() }) // it only accepts
		go l.serve(r.ctx, listener, own)
	}
	return l
}

// serve forwards the connections of another process over the link.
func (l *link) serve(ctx context.Context, listener net.Listener, address string) {
	forward := func(to, from net.Conn) {
		_, _ = io.Copy(to, from) // the other side sees an error as a closed connection
		_ = to.Close()
	}
	for {
		client, err := listener.Accept()
		if err != nil {
			return
		}
		server, err := l.dial(ctx, address)
		if err != nil {
			_ = client.Close()
			continue
		}
		go forward(server, client)
		go forward(client, server)
	}
}

func (l *load) startStandby(over *link) *standby {
	clientFile, properties := l.dir+"/source.properties", l.dir+"/standby.properties"
	seeds := fmt.Sprintf("127.0.0.1:%d,127.0.0.1:%d,127.0.0.1:%d", linkPort, linkPort+1, linkPort+2)
	l.must(l.machine.writeFile(clientFile, "bootstrap.servers="+seeds))
	own := fmt.Sprintf("listeners=PLAINTEXT://%s\nhttp.address=\nlog.dirs=%s/standby\n"+
		"mirror.source.config=%s\nmirror.sync.interval.ms=500\n", standbyAddress, l.dir, clientFile)
	l.must(l.machine.writeFile(properties, settings+own))
	command := fmt.Sprintf("'%s' broker '%s'", os.Getenv("KAAS_BIN"), properties)
	s := &standby{load: l, link: over, process: l.startService(l.machine, "standby", command)}
	l.t.Cleanup(func() { s.process.end("KILL") })
	s.reader = s.standbyClient("standby-reader")
	return s
}

// standbyClient does not end with the cluster's load.
func (s *standby) standbyClient(name string, options ...kgo.Opt) *kgo.Client {
	direct := []kgo.Opt{kgo.SeedBrokers(standbyAddress), kgo.Dialer(new(net.Dialer).DialContext)}
	client := s.client(name, append(direct, options...)...)
	s.t.Cleanup(client.Close)
	return client
}

// command runs kaas mirror against the standby.
func (s *standby) command(words string) (string, error) {
	return s.machine.run(fmt.Sprintf("'%s' mirror %s --bootstrap %s", os.Getenv("KAAS_BIN"), words, standbyAddress))
}

func (s *standby) tryRead(client *kgo.Client, partition history.Partition) (*logcopy.Log, error) {
	ctx, cancel := context.WithTimeout(s.ctx, time.Minute)
	defer cancel()
	return logcopy.Read(ctx, client, partition.Topic, partition.Index)
}

// awaitEach waits for all partitions at once, because the logs grow while they are read.
func (s *standby) awaitEach(what string, check func(history.Partition) error) {
	s.t.Helper()
	var running sync.WaitGroup
	for _, partition := range mirrored {
		running.Go(func() { s.await(what, func() error { return check(partition) }) })
	}
	running.Wait()
	s.mustGoOn()
}

func (s *standby) readAll(client *kgo.Client) map[history.Partition]*logcopy.Log {
	s.t.Helper()
	var mu sync.Mutex
	logs := map[history.Partition]*logcopy.Log{}
	s.awaitEach("the partitions are read", func(partition history.Partition) error {
		log, err := s.tryRead(client, partition)
		mu.Lock()
		defer mu.Unlock()
		logs[partition] = log
		return err
	})
	return logs
}

func checkPrefix(partition history.Partition, earlier, later *logcopy.Log) error {
	check := earlier.PrefixOf
	if partition.Topic == table {
		check = earlier.CompactedPrefixOf
	}
	if err := check(later); err != nil {
		return fmt.Errorf("%v is no prefix: %w", partition, err)
	}
	return nil
}

// compare reads both sides, and aborts the run if they differ. Its error is that of a read.
func (s *standby) compare(partition history.Partition) (copied, original *logcopy.Log, err error) {
	if copied, err = s.tryRead(s.reader, partition); err != nil {
		return nil, nil, fmt.Errorf("the standby: %w", err)
	}
	if original, err = s.tryRead(s.admin, partition); err != nil {
		return nil, nil, fmt.Errorf("the source: %w", err)
	}
	difference := checkPrefix(partition, copied, original)
	if errors.Is(difference, logcopy.ErrAhead) && s.hasLaterEpoch(partition, original.LeaderEpoch) {
		return nil, nil, errors.New("the source was read from a deposed leader")
	}
	s.check(difference)
	return copied, original, nil
}

// hasLaterEpoch asks each broker, because one that is cut off still names itself as the leader.
func (s *standby) hasLaterEpoch(partition history.Partition, epoch int32) bool {
	request := kmsg.MetadataRequest{Topics: []kmsg.MetadataRequestTopic{{Topic: &partition.Topic}}}
	return slices.ContainsFunc(s.brokers, func(b *brokerService) bool {
		own := request // a client sets the version
		response, err := own.RequestWith(s.ctx, s.admin.Broker(int(b.id)))
		isLater := func(p kmsg.MetadataResponseTopicPartition) bool {
			return p.Partition == partition.Index && p.LeaderEpoch > epoch
		}
		return err == nil && slices.ContainsFunc(response.Topics[0].Partitions, isLater)
	})
}

// keepComparing also looks during the faults. The result ends it, and returns how often it could.
func (s *standby) keepComparing() (stop func() int) {
	ctx, cancel := context.WithCancel(s.ctx)
	done := make(chan int, 1)
	s.readers.Go(func() {
		compared := 0
		for n := 0; pause(ctx, 200*time.Millisecond); n++ {
			if _, _, err := s.compare(mirrored[n%len(mirrored)]); err == nil {
				compared++
			}
		}
		done <- compared
	})
	return func() int {
		cancel()
		return <-done
	}
}

// awaitCopy waits until the standby has all that the source has now, and compares the two.
func (s *standby) awaitCopy() {
	s.t.Helper()
	began := s.now()
	var goals sync.Map
	s.awaitEach("the standby has caught up", func(partition history.Partition) error {
		theirs, _, err := listOffset(s.ctx, s.admin, partition, latest)
		if err != nil {
			return err
		}
		goal, _ := goals.LoadOrStore(partition, theirs)
		if ours, _, err := listOffset(s.ctx, s.reader, partition, latest); err != nil || ours < goal.(int64) {
			return errors.Join(fmt.Errorf("%v ends at %d, below %d", partition, ours, goal), err)
		}
		_, _, err = s.compare(partition)
		return err
	})
	s.say("    the standby has caught up and is compared after %.1f s", (s.now() - began).Seconds())
}

// mustGoOn ends an aborted run, with what the standby says about itself.
func (s *standby) mustGoOn() {
	s.t.Helper()
	if cause := context.Cause(s.ctx); cause != nil {
		status, err := s.command("status --partitions")
		s.must(errors.Join(cause, err, errors.New(status)))
	}
}

// killStandby may kill it again while it recovers or catches up.
func (s *standby) killStandby(in *injection) {
	for range 2 + in.random.IntN(2) {
		select {
		case <-s.process.end("KILL"):
		case <-s.ctx.Done():
		}
		s.process.resume()
		in.hold(400*time.Millisecond, 1500*time.Millisecond)
	}
}

// cutLink drops responses, also from the middle of one, and then refuses connections.
func (s *standby) cutLink(in *injection) {
	s.link.set(deaf)
	in.hold(time.Second, 2*time.Second)
	s.link.set(refusing)
	in.hold(time.Second, 2*time.Second)
	s.link.set(passing)
}
