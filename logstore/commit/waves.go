package commit

import (
	"cmp"
	"math"
	"time"

	"kaas/internal/parallel"
	"kaas/logstore/journal"
)

// Waves says when logs that commit in their own files do so in waves.
type Waves uint8

// The model decides, except in tests.
const (
	WavesByModel Waves = iota
	WavesNever
	WavesAlways
)

// waveWriters logs of a wave are written at a time. That keeps the volume busy, and its queue
// short enough for the journal's blocks.
const waveWriters = 16

// The latency is probed after each of the first waves, and then once in probeInterval.
const (
	firstProbes   = 4
	probeInterval = time.Second
)

// waves is the state of a goroutine that commits logs in waves.
type waves struct {
	pipeline *Pipeline
	group    *taskGroup
	parts    []wavePart
	grown    []*wavePart
	probes   int
	probedAt time.Duration
	rollsDue time.Duration // when the next wave of rolls may begin
}

// wavePart is a log in a wave.
type wavePart struct {
	member *Member
	op     volumeOp
	end    Point // what has been written
	bytes  int64
}

func (v *Pipeline) inWaves(byModel bool) bool {
	return v.Split && (v.Waves == WavesAlways || v.Waves == WavesByModel && byModel)
}

// toOwnFiles takes tasks[i] out of a round, for a commit in the log's own files.
func (v *Pipeline) toOwnFiles(tasks []*Task, i int, estimate Estimate) {
	if v.inWaves(estimate.PrefersWaves()) {
		v.Committer.pass(tasks, i, v.waves.group)
		return
	}
	v.Committer.direct(tasks, i)
}

// syncAlone commits one log on a worker.
func (v *Pipeline) syncAlone(m *Member) { m.synced(v.syncWhole(m.log)) }

// synced ends a commit in the log's own files.
func (m *Member) synced(result Result, bytes int64) {
	if result.Postponed != nil && !m.postponed { // the journal has its space already
		m.postponed = true
		m.Pipeline().Committer.Enqueue(&m.Task)
		m.log.Announce(result)
		return
	}
	m.postponed = false
	result.Err = cmp.Or(result.Err, result.Postponed)
	m.route.Committed(bytes)
	m.SinceMs.Store(0) // first, or a producer that has its answer could still find the log stalled
	m.log.Announce(result)
}

// syncWhole syncs a log's files, and returns about how many bytes that wrote.
func (v *Pipeline) syncWhole(log Log) (Result, int64) {
	bytes := log.Unwritten()
	op := v.meter.begin(opFileSync, bytes)
	result := log.Sync()
	v.meter.end(op, bytes)
	return result, bytes
}

// commit makes logs durable in their own files, with one commit of the file system for all. While that
// commit runs the volume moves no records, so for a short time the wave takes in what arrives.
func (w *waves) commit(tasks []*Task) {
	v := w.pipeline
	until := v.Clock() + v.meter.estimate().WaveTime()
	for w.write(tasks) && v.Clock() < until {
		tasks = v.Committer.takeMore(w.group)
	}
	w.sync()
	if v.Waves == WavesByModel && (w.probes < firstProbes || v.Clock()-w.probedAt >= probeInterval) {
		w.probes++
		w.probedAt = v.Clock()
		w.probeLatency()
	}
}

// write writes out what the wave's logs have appended, and reports whether there was anything.
func (w *waves) write(tasks []*Task) bool {
	v := w.pipeline
	for _, task := range tasks[len(w.parts):] {
		m := task.member
		w.parts = append(w.parts, wavePart{member: m, op: v.meter.begin(opFileSync, m.log.Unwritten())})
	}
	w.grown = w.grown[:0]
	for i := range w.parts {
		if part := &w.parts[i]; part.end != part.member.log.End() {
			w.grown = append(w.grown, part)
		}
	}
	each(len(w.grown), waveWriters, func(i int) {
		part := w.grown[i]
		part.end = part.member.log.End()
		part.bytes += part.member.log.WriteOut(part.end, math.MaxInt32)
	})
	return len(w.grown) > 0
}

// sync commits what was written, and ends the wave.
func (w *waves) sync() {
	v := w.pipeline
	each(len(w.parts), v.Workers, func(i int) {
		part := &w.parts[i]
		result := part.member.log.SyncTo(part.end)
		v.meter.end(part.op, part.bytes)
		part.member.synced(result, part.bytes)
	})
	clear(w.parts)
	w.parts = w.parts[:0]
}

// probeLatency measures a small write while the volume is idle between two waves. A load that has
// only waves would otherwise never show that the volume is too fast for them.
func (w *waves) probeLatency() {
	v := w.pipeline
	v.takeTurn()
	defer v.turn.Unlock()
	if v.Status().State != JournalReady || v.journal.Room() < journal.Alignment {
		return
	}
	if err := v.meter.measure(opJournalWrite, journal.Alignment, v.journal.Probe); err != nil {
		v.Logger.Warn("cannot measure the latency of the volume", "dir", v.Dir, "error", err)
	}
}

// each calls work for the numbers below n, up to limit at a time.
func each(n, limit int, work func(i int)) {
	if n == 1 { // without an allocation
		work(0)
		return
	}
	parallel.NewLoop(work).Run(n, limit)
}

// toWholeSync takes tasks[i] out of a round, for a log that has a new file. One with large commits
// stays with its neighbours. Alone it would miss their wave, and since responses keep their order,
// the producers would stall and the next waves would be small.
func (v *Pipeline) toWholeSync(tasks []*Task, i int, estimate Estimate) {
	switch {
	case tasks[i].member.route.UsuallyOwnFiles():
		v.toOwnFiles(tasks, i, estimate)
	case v.inWaves(estimate.GathersRolls(v.busyLogs())):
		v.Committer.pass(tasks, i, v.rolls.group)
	default:
		v.Committer.direct(tasks, i)
	}
}

// commitRolls syncs the files and directories of logs together, and then pauses. Logs with an even
// load roll at about the same time. One by one, they would keep the file system committing, and
// all appends waiting.
func (w *waves) commitRolls(tasks []*Task) {
	v := w.pipeline
	w.write(tasks)
	began := v.Clock()
	w.sync()
	now := v.Clock()
	w.rollsDue = now + rollRest(now-began, v.busyLogs())
}

func (w *waves) beforeRolls() {
	v := w.pipeline
	if rest := w.rollsDue - v.Clock(); rest > 0 {
		v.rest(rest)
	}
}
