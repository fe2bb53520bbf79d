package server

import (
	"bytes"
	"fmt"
	"log/slog"
	"os"
	"os/exec"
	"runtime"
	"strings"
	"sync"
	"testing"

	"github.com/twmb/franz-go/pkg/kgo"

	"kaas/internal/testkit/testutil"
	"kaas/meta/config"
)

// The runtime reads GOMAXPROCS when the process starts, so each value needs a child process.
func TestGOMAXPROCS(t *testing.T) {
	if os.Getenv("KAAS_TEST_MAXPROCS_CHILD") != "" {
		serveAndReportProcs(t)
		return
	}
	t.Parallel()
	self, err := os.Executable()
	testutil.Must(t, err)
	for _, c := range []struct {
		value       string
		added       int
		loops       int // 0: Go's default GOMAXPROCS
		wantWarning bool
	}{
		{value: "", added: spareProcs},
		{value: "1", loops: 1},
		{value: fmt.Sprint(runtime.NumCPU() + 5), loops: runtime.NumCPU() + 3},
		{value: "0", added: spareProcs, wantWarning: true},
		{value: "500m", added: spareProcs, wantWarning: true},
	} {
		t.Run("value="+c.value, func(t *testing.T) {
			t.Parallel()
			child := exec.CommandContext(t.Context(), self, "-test.run=^TestGOMAXPROCS$", "-test.timeout=1m")
			child.Env = append(os.Environ(), "KAAS_TEST_MAXPROCS_CHILD=1", "GOMAXPROCS="+c.value)
			out, err := child.CombinedOutput()
			if err != nil {
				t.Fatalf("%v\n%s", err, out)
			}
			var before, after, loops int
			_, report, _ := bytes.Cut(out, []byte("procs: "))
			if _, err := fmt.Sscan(string(report), &before, &after, &loops); err != nil {
				t.Fatalf("%v\n%s", err, out)
			}
			if c.loops == 0 {
				c.loops = min(before, runtime.NumCPU())
			}
			if after != before+c.added || loops != c.loops {
				t.Errorf("GOMAXPROCS went from %d to %d with %d event loops, want %d and %d", before, after, loops, before+c.added, c.loops)
			}
			if warned := strings.Contains(string(out), "ignoring GOMAXPROCS"); warned != c.wantWarning {
				t.Errorf("warned: %t, want %t\n%s", warned, c.wantWarning, out)
			}
		})
	}
}

// serveAndReportProcs runs a broker through durable produces of several clients, a fetch and a stop.
func serveAndReportProcs(t *testing.T) {
	before := runtime.GOMAXPROCS(0)
	cfg, _, err := config.LoadBroker(nil, nil, []string{"listeners=PLAINTEXT://127.0.0.1:0", "http.address=", "log.dirs=" + t.TempDir()})
	testutil.Must(t, err)
	s := newServer(cfg)
	s.logger = slog.New(slog.NewTextHandler(os.Stdout, &slog.HandlerOptions{Level: slog.LevelWarn}))
	testutil.Must(t, s.Start(t.Context()))
	produceAndFetch(t, s, 0)
	const clients, records = 4, 10
	var producers sync.WaitGroup
	for range clients {
		client, err := kgo.NewClient(kgo.SeedBrokers(s.Addr("PLAINTEXT").String()), kgo.ProducerLinger(0))
		testutil.Must(t, err)
		producers.Go(func() {
			defer client.Close()
			for range records {
				if err := client.ProduceSync(t.Context(), &kgo.Record{Topic: "shared"}).FirstErr(); err != nil {
					t.Error(err)
				}
			}
		})
	}
	producers.Wait()
	produceAndFetch(t, s, 1+clients*records)
	testutil.Must(t, s.Shutdown(t.Context()))
	fmt.Println("procs:", before, runtime.GOMAXPROCS(0), s.eventLoops)
}
