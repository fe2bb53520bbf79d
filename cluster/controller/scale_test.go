package controller

import (
	"os"
	"path/filepath"
	"testing"

	"kaas/cluster/assignment"
	"kaas/internal/testkit/testutil"
	"kaas/internal/vfs"
)

// BenchmarkScale plans for 100 brokers and 100,000 partitions in 2,000 topics. docs/dev/scale.md has the results.
func BenchmarkScale(b *testing.B) {
	s := simulate(b, 100)
	for range 2000 {
		s.want(50)
	}
	empty := s.log.Current()
	s.settle()
	for i, want := range s.wanted {
		s.sizes[want.ID] = map[int32]int64{}
		for index := range want.Partitions {
			s.sizes[want.ID][index] = int64(1+i%7) << 30
		}
	}
	settled := s.log.Current()
	s.join(100, "", "home")
	grown := s.log.Current()
	for _, scenario := range []struct {
		name   string
		state  *assignment.State
		before func(*assignment.Change)
	}{
		{"place-all", empty, func(*assignment.Change) {}},
		{"nothing-to-do", settled, func(*assignment.Change) {}},
		{"failover", settled, func(c *assignment.Change) { c.EditIncarnation(1).Phase = assignment.Dead }},
		{"failover-of-a-third", settled, func(c *assignment.Change) {
			for id := range assignment.IncarnationID(33) {
				c.EditIncarnation(id + 1).Phase = assignment.Dead
			}
		}},
		{"balance-round", grown, func(*assignment.Change) {}},
	} {
		edit := func(c *assignment.Change) error {
			scenario.before(c)
			p := newPlan(c, s.sizes)
			p.retarget(nil)
			p.place(s.wanted, "home")
			p.balance()
			return nil
		}
		b.Run("plan/"+scenario.name, func(b *testing.B) {
			for b.Loop() {
				testutil.Must(b, edit(assignment.NewChange(scenario.state)))
			}
		})
		b.Run("append/"+scenario.name, func(b *testing.B) { benchmarkAppend(b, scenario.state, edit) })
	}
	b.Run("scale-out", func(b *testing.B) {
		for b.Loop() {
			s.log = assignment.NewMemory("c")
			s.change(func(c *assignment.Change) {
				version := c.Version
				*c.State = *assignment.NewChange(grown).State
				c.Version = version
			})
			b.ReportMetric(float64(s.settle()), "moves")
		}
	})
}

// benchmarkAppend times one plan with its durable append, and a second broker's read of it.
func benchmarkAppend(b *testing.B, state *assignment.State, edit func(*assignment.Change) error) {
	for range b.N {
		b.StopTimer()
		dir := filepath.Join(b.TempDir(), "cluster")
		volume := vfs.VolumeAt(vfs.OS, filepath.Dir(dir))
		testutil.Must(b, assignment.Create(volume, dir, state))
		var err error
		var logs [2]*assignment.FileLog
		for i := range logs {
			logs[i], err = assignment.Open(assignment.Options{Volume: volume, Dir: dir})
			testutil.Must(b, err)
		}
		entries := entryBytes(b, dir)
		b.StartTimer()
		_, err = logs[0].Update(b.Context(), edit)
		testutil.Must(b, err)
		_, err = logs[1].Refresh(b.Context())
		testutil.Must(b, err)
		b.StopTimer()
		b.ReportMetric(float64(entries), "snapshot-bytes")
		b.ReportMetric(float64(entryBytes(b, dir)-entries), "entry-bytes")
		for _, log := range logs {
			testutil.Must(b, log.Close())
		}
	}
}

// entryBytes adds up the numbered files.
func entryBytes(b *testing.B, dir string) (sum int64) {
	names, err := filepath.Glob(filepath.Join(dir, "[0-9]*"))
	testutil.Must(b, err)
	for _, name := range names {
		info, err := os.Stat(name)
		testutil.Must(b, err)
		sum += info.Size()
	}
	return sum
}
