package main

import (
	"io/fs"
	"net"
	"os"
	"os/exec"
	"path/filepath"
	"strings"
	"syscall"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/internal/testkit/testutil"
)

func TestDefaultBrokerListensOnLoopback(t *testing.T) {
	t.Parallel()
	hosts := []string{"127.0.0.1"}
	if probe, err := net.Listen("tcp", "[::1]:0"); err == nil {
		hosts = append(hosts, "::1")
		testutil.Must(t, probe.Close())
	}
	for _, mode := range []string{"--standalone", "--dev", "--ephemeral"} {
		cmd := exec.Command(os.Args[0], "broker", mode, "--override=port=0", "--override=http.address=")
		cmd.Env = append(os.Environ(), "KUBERNETES_SERVICE_HOST=", "MY_POD_NAME=", "TMPDIR="+t.TempDir())
		p := startCommand(t, cmd)
		_, port, err := net.SplitHostPort(kafkaAddress(p.awaitReady()))
		testutil.Must(t, err)
		for _, host := range hosts {
			c := dial(t, net.JoinHostPort(host, port))
			send(t, c, &kmsg.MetadataRequest{Version: 1})
			response := &kmsg.MetadataResponse{Version: 1}
			if receive(t, c, response); response.Brokers[0].Host != host {
				t.Errorf("%s: a client of %s is sent to %s", mode, host, response.Brokers[0].Host)
			}
		}
		// Only a socket on all addresses would keep this one from being bound.
		other, err := net.Listen("tcp", "127.0.0.2:"+port)
		testutil.Must(t, err)
		testutil.Must(t, other.Close())
		if !strings.Contains(p.text(), "set listeners=PLAINTEXT://:"+port) {
			t.Errorf("%s: the log does not say how to open the broker", mode)
		}
	}
}

func TestOtherUsersCannotReadWhatIsWritten(t *testing.T) {
	t.Parallel()
	root := t.TempDir()
	data, backup, restored := filepath.Join(root, "data"), filepath.Join(root, "backup"), filepath.Join(root, "restored")
	testutil.Must(t, os.Mkdir(data, 0o700))
	testutil.Must(t, os.Chmod(data, 0o755))
	withoutUmask := func(args ...string) *process {
		return startCommand(t, exec.Command("sh", append([]string{"-c", `umask 0 && exec "$@"`, "-", os.Args[0]}, args...)...))
	}
	check := func() {
		t.Helper()
		testutil.Must(t, filepath.Walk(root, func(path string, info fs.FileInfo, err error) error {
			switch {
			case os.IsNotExist(err): // the broker has renamed a temporary file
				return nil
			case err != nil || path == root:
			case path == data && info.Mode().Perm() != 0o755, path != data && info.Mode()&0o027 != 0:
				t.Errorf("%s has the mode %v", path, info.Mode())
			}
			return err
		}))
	}
	broker := withoutUmask(onFreePorts("--override", "log.dirs="+data)...)
	createTopic(t, dial(t, kafkaAddress(broker.awaitReady())), "orders", 1)
	check() // the journal exists only while the broker runs
	broker.signal(syscall.SIGTERM)
	broker.awaitExit()
	for _, args := range [][]string{
		{"backup", backup, "--override", "log.dirs=" + data},
		{"restore", backup, "--override", "log.dirs=" + restored},
	} {
		if code := withoutUmask(args...).awaitExit(); code != 0 {
			t.Fatalf("%s: exit code %d", args[0], code)
		}
	}
	check()
}
