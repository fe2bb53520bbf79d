package lease

import (
	"context"
	"crypto/rand"
	"crypto/sha256"
	"errors"
	"fmt"
	"io"
	"net"
	"os"
	"strings"
	"time"

	"kaas/cluster/assignment"
	"kaas/internal/clock"
	"kaas/kube/client"
	"kaas/meta/config"
)

// A network volume has no lock that keeps a second process with the same node.id out, so the Lease does.
// A broker that restarts after a crash must not wait for its own Lease to expire. Each process therefore
// binds an abstract socket, which the kernel frees when it ends, and names the socket in its Lease.

// socketPrefix is the same for processes that see the same abstract sockets: those of one network namespace.
func socketPrefix() (string, error) {
	boot, bootErr := os.ReadFile("/proc/sys/kernel/random/boot_id")
	namespace, err := os.Readlink("/proc/self/ns/net")
	return fmt.Sprintf("%.8x-", sha256.Sum256(append(boot, namespace...))), errors.Join(bootErr, err)
}

func bindSocket(name string) (io.Closer, error) { return net.ListenPacket("unixgram", "@kaas-"+name) }

// markProcess returns a value for Broker.Process, for which hasEnded is false until mark is closed.
func markProcess() (name string, mark io.Closer, err error) {
	prefix, err := socketPrefix()
	if err != nil {
		return "", nil, err
	}
	name = prefix + rand.Text()[:10]
	if mark, err = bindSocket(name); err != nil {
		return "", nil, err
	}
	return name, mark, nil
}

// hasEnded reports whether a process has certainly ended.
func hasEnded(process string) bool {
	if prefix, err := socketPrefix(); err != nil || !strings.HasPrefix(process, prefix) {
		return false
	}
	mark, err := bindSocket(process)
	return err == nil && mark.Close() == nil
}

// awaitNodeID returns when no other process runs with this broker's node.id, and calls waiting with the reason
// until then. It does not wait for the API server unless it has seen such a process.
func awaitNodeID(ctx context.Context, client *client.Client, cfg *config.Broker, log assignment.Log, waiting func(reason string)) error {
	_, heartbeat := timing(cfg)
	var last Record
	var expires time.Time
	seenRunning := false
	for began := time.Now(); ; {
		other := log.Current().OfNode(cfg.NodeID)
		if !other.Live() {
			return nil
		}
		record, err := newestRecord(ctx, client, cfg, func(b Broker) bool { return b.ID == cfg.NodeID })
		now := time.Now()
		switch {
		case err != nil && !seenRunning:
			return ctx.Err()
		case err != nil:
			expires = now.Add(last.Duration) // the other process could not renew either
		case record.Broker.Incarnation != other.ID && now.Sub(began) < 2*heartbeat:
			// It may have started just now, and its first renewal is then on the way.
		case hasEnded(record.Broker.Process):
			return nil
		default:
			if expires.IsZero() {
				expires = now.Add(record.watchTime(now, heartbeat))
			} else if !record.Renewed.Equal(last.Renewed) {
				expires, seenRunning = now.Add(record.Duration), true
			}
			if last = record; !now.Before(expires) {
				return nil
			}
		}
		if seenRunning {
			waiting(fmt.Sprintf("duplicate node.id %d: a broker on %s has it and renews its Lease; stop one of the two, or give this one another node.id",
				cfg.NodeID, last.Broker.Host))
		}
		if !clock.Sleep(ctx, heartbeat/2) {
			return ctx.Err()
		}
	}
}
