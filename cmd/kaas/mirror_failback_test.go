//go:build linux

package main

import (
	"fmt"
	"log/slog"
	"os"
	"path/filepath"
	"strconv"
	"strings"
	"testing"

	"kaas/internal/testkit/testutil"
	"kaas/meta"
	"kaas/meta/config"
	"kaas/server"
)

// mirrorSite is a standalone broker with a client file for its source.
type mirrorSite struct {
	*server.Embedded
	t               *testing.T
	dir, clientFile string
}

func newMirrorSite(t *testing.T) *mirrorSite {
	return &mirrorSite{t: t, dir: testutil.MemoryDir(t), clientFile: filepath.Join(t.TempDir(), "source.properties")}
}

func (s *mirrorSite) address() string { return s.Addr("PLAINTEXT").String() }

func (s *mirrorSite) pointAt(source *mirrorSite) {
	testutil.Must(s.t, os.WriteFile(s.clientFile, []byte("bootstrap.servers="+source.address()), 0o600))
}

// start starts or restarts the broker. source may be nil.
func (s *mirrorSite) start(source *mirrorSite) *mirrorSite {
	if s.Embedded != nil {
		testutil.Must(s.t, s.Close())
	}
	settings := []string{"log.dirs=" + s.dir, "mirror.sync.interval.ms=100", "offsets.topic.num.partitions=1"}
	if source != nil {
		s.pointAt(source)
		settings = append(settings, "mirror.source.config="+s.clientFile)
	}
	cfg, _, err := config.LoadBroker(nil, nil, server.EmbeddedSettings(settings...))
	testutil.Must(s.t, err)
	logger := slog.New(slog.NewTextHandler(s.t.Output(), &slog.HandlerOptions{Level: slog.LevelWarn}))
	e, err := server.StartEmbedded(s.t.Context(), server.Options{Config: cfg, Logger: logger, LogLevel: new(slog.LevelVar)})
	testutil.Must(s.t, err)
	s.t.Cleanup(func() { testutil.Must(s.t, e.Close()) })
	s.Embedded = e
	return s
}

func (s *mirrorSite) run(line string) string {
	s.t.Helper()
	return mustRunClient(s.t, line+" -b "+s.address())
}

func (s *mirrorSite) refuses(line, want string) {
	s.t.Helper()
	stdout, _, err := runClient(s.t, line+" -b "+s.address())
	if err == nil || !strings.Contains(fmt.Sprint(stdout, err), want) {
		s.t.Errorf("kaas %s: got %v, want a failure with %q\n%s", line, err, want, stdout)
	}
}

func (s *mirrorSite) awaitStatus(want string) {
	s.t.Helper()
	awaitText(s.t, want, func() string {
		stdout, _, err := runClient(s.t, "mirror status orders -b "+s.address())
		return fmt.Sprint(stdout, err)
	})
}

// TestFailoverAndFailback follows "Keep a standby" and "Fail back" of docs/mirroring.md.
func TestFailoverAndFailback(t *testing.T) {
	testutil.SkipIfShort(t)
	t.Parallel()
	first := newMirrorSite(t).start(nil)
	first.run("topics create orders --partitions 1")
	first.run("produce orders")
	second := newMirrorSite(t).start(first)
	second.awaitStatus("orders 0 following 2 2 0")

	second.run("mirror promote --all --force")
	second.start(nil)
	testutil.Must(t, first.Close()) // not earlier, or another test's broker could get its port
	second.run("produce orders")
	offsets := strings.Fields(second.run("consume orders --from-beginning --exit --print offset,value"))
	resumed, err := strconv.ParseInt(offsets[4], 10, 64)
	if err != nil || resumed < 1_000_000 {
		t.Fatalf("the forced promotion has left no gap: %q", offsets)
	}

	first = newMirrorSite(t).start(second)
	first.awaitStatus(fmt.Sprintf("orders 0 following %d %[1]d 0", resumed+2))
	first.run("mirror promote --all --timeout 1m")
	first.start(nil)
	first.run("produce orders")

	// The old standby cannot follow with the data that it has.
	second.start(first)
	second.awaitStatus("a standby must start empty")
	second.awaitStatus(fmt.Sprintf("orders 0 promoted %d - - ", resumed+2))
	second.refuses("mirror promote --all", "copies nothing from this source")

	second = newMirrorSite(t).start(first)
	second.awaitStatus(fmt.Sprintf("orders 0 following %d %[1]d 0", resumed+4)) // no second gap
	second.run("mirror status")
}

func TestFailbackWithTheOldSourceKeyIsALoop(t *testing.T) {
	testutil.SkipIfShort(t)
	t.Parallel()
	lost := newMirrorSite(t).start(nil)
	lost.run("topics create orders --partitions 1")
	second := newMirrorSite(t).start(lost)
	second.awaitStatus("orders 0 following")
	second.run("mirror promote --all --force")
	first := newMirrorSite(t).start(second)
	first.awaitStatus("orders 0 following")

	second.pointAt(first)
	for _, s := range []*mirrorSite{first, second} {
		s.awaitStatus("problem: mirroring runs in a loop")
		s.refuses("mirror promote --all --timeout 2s", "nothing was promoted")
	}
}

func TestPromotedManifestInAnEmptyBroker(t *testing.T) {
	t.Parallel()
	source := newMirrorSite(t).start(nil)
	source.run("topics create orders --partitions 1")
	source.run("produce orders")
	target := newMirrorSite(t).start(nil)
	declare := func(state string) {
		manifest := "apiVersion: " + meta.APIVersion + "\nkind: KafkaTopic\nmetadata:\n  name: orders\n" +
			"spec:\n  partitions: 1\n  config:\n    mirror.state: " + state + "\n"
		testutil.Must(t, target.Close())
		testutil.Must(t, os.WriteFile(filepath.Join(target.dir, "resources", "orders.yaml"), []byte(manifest), 0o644))
		target.start(source)
	}
	declare("promoted")
	refused := func() {
		for _, line := range []string{"mirror status", "mirror promote --all", "mirror promote orders"} {
			target.refuses(line, "nothing was copied from the source")
		}
	}
	refused()
	source.run("topics create other --partitions 1")
	testutil.Await(t, "the source is known", func() bool { return strings.Contains(target.run("topics list"), "other") })
	refused()

	declare("following")
	target.awaitStatus("orders 0 following 2 2 0")

	// The manifest can also come while the copy is behind.
	testutil.Must(t, target.Close())
	source.run("produce orders")
	declare("promoted")
	target.refuses("mirror status", "problem")
	target.awaitStatus("the source has records beyond the promotion")
	target.refuses("mirror promote --all", "the source has records beyond the promotion")
}
