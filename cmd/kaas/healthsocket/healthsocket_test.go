package healthsocket

import (
	"net"
	"os"
	"strconv"
	"strings"
	"testing"

	"kaas/internal/testkit/testutil"
	"kaas/obs"
)

// These tests are not parallel, because a process has one socket.

func mustFail(t *testing.T, pid int, want string) {
	t.Helper()
	if err := Check(pid); err == nil || !strings.Contains(err.Error(), want) {
		t.Errorf("got %v, want %q", err, want)
	}
}

func TestCheckFollowsTheHealth(t *testing.T) {
	var health obs.Health
	health.NotReady("bucket", "waiting")
	health.NotReady("start", "starting")
	stop := Serve(health.State, obs.Discard())
	mustFail(t, os.Getpid(), "not ready: bucket: waiting; start: starting")
	health.Ready("bucket")
	health.NotReady("start", strings.Repeat("long ", 1<<20))
	mustFail(t, os.Getpid(), "not ready: start: long")
	health.Ready("start")
	testutil.Must(t, Check(os.Getpid()))
	stop()
	mustFail(t, os.Getpid(), "is not a running broker")
}

func TestProcessThatHangsIsNotHealthy(t *testing.T) {
	listener, err := listen()
	testutil.Must(t, err)
	defer listener.Close()
	mustFail(t, os.Getpid(), "does not answer")
}

func TestSocketWithTheNameOfAnotherProcess(t *testing.T) {
	prefix, err := namePrefix()
	testutil.Must(t, err)
	const other = 1 << 30 // above the highest pid
	listener, err := net.Listen("unix", prefix+strconv.Itoa(other))
	testutil.Must(t, err)
	defer listener.Close()
	mustFail(t, other, "belongs to process "+strconv.Itoa(os.Getpid()))
}
