//go:build faults

package faults

import (
	"context"
	"errors"
	"fmt"
	"sync"
	"time"

	"kaas/e2e/faults/history"
)

// death is a node that has stopped: a broker together with its client of the volume. Unlike after
// the end of a process, the volume's server still counts on that client.
type death struct {
	*load
	victim  *brokerService
	at      time.Duration
	leaders map[history.Partition]int32 // before the death
}

// pickNode returns the controller or another broker, once each broker leads its share.
func (l *load) pickNode(controller bool) *brokerService {
	l.awaitBalance()
	var found *brokerService
	l.await("DescribeQuorum names the controller", func() (err error) {
		found, err = l.askController()
		return err
	})
	l.must(context.Cause(l.ctx))
	if controller {
		return found
	}
	return l.brokers[(found.id+1)%brokerCount]
}

// awaitBalance waits until all brokers say that each leads a third of each topic of the load.
func (l *load) awaitBalance() {
	l.await("the partitions are balanced", func() error {
		for _, b := range l.brokers {
			for topic, total := range partitionCounts {
				var counts [brokerCount]int32
				for partition, leader := range l.view(b).leaders {
					if partition.Topic == topic {
						counts[leader]++
					}
				}
				share := total / brokerCount
				if counts != [...]int32{share, share, share} {
					return fmt.Errorf("%s says that the brokers lead %v of %s", b.name, counts, topic)
				}
			}
		}
		return nil
	})
}

// freeze stops the volume's client first, so that it gives nothing back.
func (l *load) freeze(victim *brokerService) *death {
	l.say("the node of %s freezes", victim.name)
	d := &death{load: l, victim: victim, at: l.now(), leaders: l.view(victim).leaders}
	l.volume("cut", victim.id)
	victim.signal("STOP")
	return d
}

func (d *death) thaw() {
	d.trace("the node of %s thaws", d.victim.name)
	d.volume("heal", d.victim.id)
	d.victim.signal("CONT")
}

func (d *death) elapsed() time.Duration { return d.now() - d.at }

func (d *death) survivors() []*brokerService {
	return []*brokerService{d.brokers[(d.victim.id+1)%brokerCount], d.brokers[(d.victim.id+2)%brokerCount]}
}

// awaitWrites returns the time from the death until survivors lead all partitions, the internal
// ones too, and have then acknowledged a write to each that takes plain records. It asks only
// survivors, so the time contains no client's timeout.
func (d *death) awaitWrites() time.Duration {
	d.await("the survivors lead all partitions", func() error {
		for partition := range d.leaders {
			if d.successor(partition) == nil {
				return fmt.Errorf("none of them leads %v", partition)
			}
		}
		return nil
	})
	var writes sync.WaitGroup
	for _, partition := range partitionsOf(ledger, table, window, direct) {
		writes.Go(func() {
			d.await(partition.String()+" accepts a write", func() error { return d.write(partition) })
		})
	}
	writes.Wait()
	d.must(context.Cause(d.ctx))
	return d.elapsed()
}

// successor returns the survivor that says that it leads a partition, or nil.
func (d *death) successor(partition history.Partition) *brokerService {
	for _, b := range d.survivors() {
		if leader, ok := d.view(b).leaders[partition]; ok && leader == b.id {
			return b
		}
	}
	return nil
}

func (d *death) write(partition history.Partition) error {
	leader := d.successor(partition)
	if leader == nil {
		return errors.New("no survivor leads it")
	}
	p := &probe{load: d.load, broker: leader, to: d.admin.SeedBrokers()[leader.id]}
	return p.appendTo(partition, fmt.Sprintf("failover/%v/%d", partition, d.now()))
}

// remount stops a broker in order, and starts it on a new mount.
func (l *load) remount(b *brokerService) {
	b.awaitExit(b.end("TERM"))
	l.volume("mount", b.id)
	b.resume()
	l.awaitRecovery()
}
