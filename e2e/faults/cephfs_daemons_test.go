//go:build faults

package faults

import (
	"context"
	"fmt"
	"os"
	"path/filepath"
	"regexp"
	"strings"
	"syscall"
	"testing"
	"time"

	"kaas/internal/testkit/testutil"
)

// TestCephDaemons kills and freezes Ceph's own daemons under load. Ceph replaces each by itself.
// Until then no broker can count on the volume, so a restart would gain nothing.
func TestCephDaemons(t *testing.T) {
	testutil.Nightly(t, "waits for Ceph's timeouts")
	l := startCluster(t, os.Getenv("KAAS_BIN"), 0).startLoad(readPlan(t).seed)
	for _, fault := range []struct{ verb, daemon, undo string }{
		{"kill", "osd.0", "start"},
		{"freeze", l.primaryOSD("data/cluster/head"), "thaw"}, // the controller polls that file
		{"kill", l.activeMDS(), "start"},
	} {
		l.say("%s %s", fault.verb, fault.daemon)
		began := l.now()
		l.volume(fault.verb, fault.daemon)
		if strings.HasPrefix(fault.daemon, "osd") {
			l.awaitCeph(`: 2 up`, "osd", "stat")
		} else {
			l.awaitCeph(`=up:active}\s*$`, "mds", "stat") // and no standby
		}
		l.say("    Ceph does without it after %.1f s", (l.now() - began).Seconds())
		l.awaitRecovery()
		l.must(context.Cause(l.ctx))
		l.say("    all brokers and clients go on after %.1f s", (l.now() - began).Seconds())

		l.volume(fault.undo, fault.daemon)
		l.awaitCeph(`: 3 up`, "osd", "stat")
		l.awaitCeph(`pgs: \d+ active\+clean;`, "pg", "stat")
		l.awaitRecovery()
		l.expectRestartsOnlyAfterTakeovers(began)
	}
	l.finish()
}

func (r *run) activeMDS() string {
	return "mds." + r.awaitCeph(`0=(\w+)=up:active`, "mds", "stat")[1]
}

// primaryOSD returns the OSD that serves the first object of a file.
func (r *run) primaryOSD(name string) string {
	info, err := os.Stat(filepath.Join(r.dir, "export", name))
	r.must(err)
	object := fmt.Sprintf("%x.00000000", info.Sys().(*syscall.Stat_t).Ino)
	return "osd." + r.awaitCeph(`acting \(\[.*\], p(\d+)\)`, "osd", "map", "data", object)[1]
}

// awaitCeph waits until the output of a command of Ceph matches, and returns the submatches.
func (r *run) awaitCeph(pattern string, command ...any) (match []string) {
	r.await(fmt.Sprintf("ceph %v matches %s", command, pattern), func() error {
		text, err := r.askVolume("ceph", command...)
		match = regexp.MustCompile(pattern).FindStringSubmatch(text)
		if err == nil && match == nil {
			err = fmt.Errorf("it prints %s", text)
			pause(r.ctx, time.Second) // the command takes much CPU
		}
		return err
	})
	r.must(context.Cause(r.ctx))
	return match
}

// deposed matches the reasons for a restart that another broker has caused.
var deposed = regexp.MustCompile(`sealed|declared`)

func (r *run) expectRestartsOnlyAfterTakeovers(since time.Duration) {
	for _, b := range r.brokers {
		for _, restart := range b.restarts(since) {
			r.say("    %s has started again: %s", b.name, restart.text)
			if !deposed.MatchString(restart.text) {
				r.t.Errorf("no other broker had taken over from %s", b.name)
			}
		}
	}
}
