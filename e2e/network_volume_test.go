//go:build e2e

package e2e

import (
	"context"
	"errors"
	"fmt"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"sync"
	"syscall"
	"testing"
	"time"

	"github.com/twmb/franz-go/pkg/kmsg"
	"golang.org/x/sys/unix"

	"kaas/internal/testkit/harness"
)

// sshfsMount mounts a temporary directory through sshfs until the test ends. sshfs talks to its server over pipes, so stopping the
// returned process blocks the volume. It skips the test where no such mount is possible.
func sshfsMount(t *testing.T, options ...string) (mountPoint string, server *os.Process) {
	t.Helper()
	const serverProgram = "/usr/lib/openssh/sftp-server"
	if targetIsKafka() {
		t.Skip("asks more than Apache Kafka promises")
	}
	_, missing := exec.LookPath("sshfs")
	if err := errors.Join(missing, unix.Access(serverProgram, unix.X_OK), unix.Access("/dev/fuse", unix.W_OK)); err != nil || os.Geteuid() != 0 {
		t.Skipf("needs root, FUSE and sshfs (apt-get install sshfs openssh-sftp-server): %v", err)
	}
	exported, mountPoint := t.TempDir(), t.TempDir()
	sftp := exec.Command(serverProgram)
	sshfs := exec.Command("sshfs", "-f", "-o", strings.Join(append(options, "passive"), ","), ":"+exported, mountPoint)
	var err error
	sshfs.Stdin, err = sftp.StdoutPipe()
	must(t, err)
	sshfs.Stdout, err = sftp.StdinPipe()
	must(t, err)
	sshfs.Stderr = os.Stderr
	for _, command := range []*exec.Cmd{sftp, sshfs} {
		command.SysProcAttr = &syscall.SysProcAttr{Pdeathsig: syscall.SIGKILL}
		must(t, command.Start())
		t.Cleanup(func() {
			_ = command.Process.Kill() // it may have ended with the mount
			_ = command.Wait()         // reports the signal
		})
	}
	eventually(t, 30*time.Second, func() error {
		var volume unix.Statfs_t
		if err := unix.Statfs(mountPoint, &volume); err != nil || volume.Type != unix.FUSE_SUPER_MAGIC {
			return fmt.Errorf("not mounted: %v", err)
		}
		return nil
	})
	t.Cleanup(func() { must(t, unix.Unmount(mountPoint, unix.MNT_DETACH)) })
	return mountPoint, sftp.Process
}

// The broker has one event loop. While the server of its volume does not answer, requests of every kind wait for the volume, and
// the loop still answers other connections.
func TestBlockedNetworkVolumeLeavesTheEventLoopFree(t *testing.T) {
	// Writes wait for the server, and so does each read or sendfile, which first revalidates the file.
	mountPoint, server := sshfsMount(t, "sshfs_sync", "attr_timeout=0", "entry_timeout=0", "dir_cache=no")
	b := startOne(t, t.TempDir(), false, nil, "log.dirs="+filepath.Join(mountPoint, "data"), "num.network.threads=1")
	ctx := testContext(t)
	b.CreateTopic(t, "t", 4, map[string]*string{"segment.bytes": ptr("1048576")})
	id := topicIDOf(t, b, "t")
	c := newVolumeClient(t, b, "t", id)
	for range 4 {
		must(t, c.produce(ctx, 0, 400_000, uncompressed))
	}
	must(t, errors.Join(c.produce(ctx, 1, 100, uncompressed), c.fetch(ctx, 1, 0), c.fetch(ctx, 0, 3), c.produce(ctx, 2, 100, uncompressed)))
	listOffsets := func(ctx context.Context, c volumeClient, partition int32, timestamp int64) error {
		request := kmsg.NewPtrListOffsetsRequest()
		request.ReplicaID = -1
		request.Topics = []kmsg.ListOffsetsRequestTopic{{Topic: "t", Partitions: []kmsg.ListOffsetsRequestTopicPartition{{Partition: partition, CurrentLeaderEpoch: -1, Timestamp: timestamp}}}}
		_, err := request.RequestWith(ctx, c.broker)
		return err
	}
	waiting := map[string]func(volumeClient) error{
		"append":                 func(c volumeClient) error { return c.produce(ctx, 2, 100, uncompressed) },
		"append that rolls":      func(c volumeClient) error { return c.produce(ctx, 0, 400_000, uncompressed) },
		"first append":           func(c volumeClient) error { return c.produce(ctx, 3, 100, zstdCodec) },
		"fetch of a small tail":  func(c volumeClient) error { return c.fetch(ctx, 1, 0) },
		"fetch of a large tail":  func(c volumeClient) error { return c.fetch(ctx, 0, 3) },
		"fetch of a sealed file": func(c volumeClient) error { return c.fetch(ctx, 0, 1) },
		"offset lookup by time":  func(c volumeClient) error { return listOffsets(ctx, c, 1, 0) },
	}

	must(t, server.Signal(syscall.SIGSTOP))
	resume := sync.OnceFunc(func() { must(t, server.Signal(syscall.SIGCONT)) })
	var requests sync.WaitGroup
	defer requests.Wait()
	defer resume()
	answered := make(chan string, len(waiting))
	for name, request := range waiting {
		c := newVolumeClient(t, b, "t", id)
		requests.Go(func() {
			if err := request(c); err != nil {
				t.Errorf("%s: %v", name, err)
			}
			answered <- name
		})
	}
	// The requests above arrive at some time within this second. The volume resumes only after
	// the answers to those below, whose timeout guards against a hang.
	for began := time.Now(); time.Since(began) < time.Second; {
		guarded, cancel := context.WithTimeout(ctx, 30*time.Second)
		epochs := kmsg.NewPtrOffsetForLeaderEpochRequest()
		epochs.Topics = []kmsg.OffsetForLeaderEpochRequestTopic{{Topic: "t", Partitions: []kmsg.OffsetForLeaderEpochRequestTopicPartition{{Partition: 2, CurrentLeaderEpoch: -1}, {Partition: 3, CurrentLeaderEpoch: -1}}}}
		_, epochsErr := epochs.RequestWith(guarded, c.broker)
		err := errors.Join(epochsErr, listOffsets(guarded, c, 1, -1), listOffsets(guarded, c, 2, -2), harness.Ping(b.Address))
		cancel()
		must(t, err)
	}
	for len(answered) > 0 {
		if name := <-answered; strings.Contains(name, "append") {
			t.Errorf("%s was answered without the volume", name)
		}
	}
	resume()
	requests.Wait()
	must(t, errors.Join(c.fetch(ctx, 0, 4), c.fetch(ctx, 2, 1), c.fetch(ctx, 3, 0)))
	if code := b.Stop(); code != 0 {
		t.Errorf("the broker ended with %d", code)
	}
}

func TestDoctorVolume(t *testing.T) {
	doctor := func(t *testing.T, dir string, suitable bool, says ...string) {
		t.Helper()
		before, err := os.ReadDir(dir)
		must(t, err)
		stdout, stderr, err := try(t, nil, os.Getenv("KAAS_BIN"), "doctor", "volume", dir, "--duration", "1s")
		if t.Log(stdout, stderr); (err == nil) != suitable {
			t.Errorf("the command ended with %v", err)
		}
		mustContain(t, stdout, says...)
		if after, err := os.ReadDir(dir); err != nil || len(after) != len(before) {
			t.Errorf("left behind: %v, %v", after, err)
		}
	}
	t.Run("sshfs", func(t *testing.T) {
		dir, _ := sshfsMount(t)
		doctor(t, dir, true, "fuse.sshfs", "least ack latency", "verdict: suitable for several brokers")
	})
	t.Run("without hard links", func(t *testing.T) {
		dir, _ := sshfsMount(t, "disable_hardlink")
		doctor(t, dir, false, "FAILED   hard links")
	})
	t.Run("read-only", func(t *testing.T) {
		dir, _ := sshfsMount(t, "ro")
		doctor(t, dir, false, "mounted read-only", "verdict: not suitable")
	})
	t.Run("local, then full", func(t *testing.T) {
		dir := loopMount(t, "ext4", 128<<20)
		doctor(t, dir, true, "ext4, local", "verdict: suitable for brokers on this machine")
		if err := os.WriteFile(filepath.Join(dir, "ballast"), make([]byte, 128<<20), 0o600); !errors.Is(err, syscall.ENOSPC) {
			t.Fatalf("filling the volume: %v", err)
		}
		doctor(t, dir, false, "the volume is full", "verdict: not suitable")
	})
}
