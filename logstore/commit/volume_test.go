package commit

import (
	"slices"
	"time"
)

// volume simulates a rented disk and a clock. Each operation takes its turn in one queue, for its
// bytes or for one operation, whichever is longer, and is answered no sooner than the latency.
type volume struct {
	name           string
	bytesPerSecond float64
	opsPerSecond   float64
	latency        time.Duration

	model     volumeModel
	now, free time.Duration
	events    []event
}

type event struct {
	at  time.Duration
	run func()
}

func cloudDisk() *volume {
	return &volume{name: "cloud", bytesPerSecond: 125e6, opsPerSecond: 3000, latency: 700 * time.Microsecond}
}

func localDisk() *volume {
	return &volume{name: "local", bytesPerSecond: 1000e6, opsPerSecond: 100_000, latency: 100 * time.Microsecond}
}

func volumes() []*volume {
	return []*volume{
		cloudDisk(),
		localDisk(),
		{name: "few operations", bytesPerSecond: 100e6, opsPerSecond: 500, latency: 2 * time.Millisecond},
		{name: "far away", bytesPerSecond: 250e6, opsPerSecond: 16_000, latency: 4 * time.Millisecond},
		{name: "narrow", bytesPerSecond: 40e6, opsPerSecond: 5000, latency: 500 * time.Microsecond},
	}
}

func (v *volume) after(d time.Duration, run func()) {
	v.events = append(v.events, event{v.now + d, run})
}

// run advances the clock. Events of the same time run in their order.
func (v *volume) run(d time.Duration) {
	end := v.now + d
	for len(v.events) > 0 {
		first := 0
		for i, e := range v.events {
			if e.at < v.events[first].at {
				first = i
			}
		}
		e := v.events[first]
		if e.at > end {
			break
		}
		v.events = slices.Delete(v.events, first, first+1)
		v.now = e.at
		e.run()
	}
	v.now = end
}

func (v *volume) write(bytes int64, done func()) {
	start := max(v.free, v.now)
	v.free = start + time.Duration(max(float64(bytes)/v.bytesPerSecond, 1/v.opsPerSecond)*1e9)
	v.after(max(start+v.latency, v.free)-v.now, done)
}

// do makes an operation that the model sees. A sync also writes its inode.
func (v *volume) do(kind opKind, bytes int64, done func()) {
	op := v.model.Begin(v.now, kind, bytes)
	end := func() {
		v.model.End(v.now, op, bytes)
		done()
	}
	if kind == opFileSync {
		v.write(bytes, func() { v.write(4096, end) })
		return
	}
	v.write(bytes, end)
}

// load runs so many writers, each with one operation in flight, and lets the queue drain.
func (v *volume) load(d time.Duration, writers int, kind opKind, bytes int64) {
	end := v.now + d
	var next func()
	next = func() {
		if v.now < end {
			v.do(kind, bytes, next)
		}
	}
	for range writers {
		next()
	}
	v.run(d)
	for len(v.events) > 0 {
		v.run(time.Millisecond)
	}
}

// start is what a pipeline does first: it fills a journal with zeros, and writes blocks.
func (v *volume) start() *volume {
	v.load(time.Microsecond, 1, opTransfer, 1<<20)
	v.load(50*time.Millisecond, 1, opJournalWrite, 4096)
	return v
}
