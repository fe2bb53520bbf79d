package bench

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
)

// This file reads the CPU samples of a Go execution trace. Unlike a CPU profile, a trace says
// which goroutine each sample belongs to. It has samples only while a CPU profile runs too.
//
// The complete reader, golang.org/x/exp/trace, would raise the versions of modules that the broker
// links. Samples need only a small part of the format: a trace is a series of batches, and samples,
// stacks and strings each have batches of their own. All numbers are varints. Ids are valid within
// one generation, which is about a second of the trace.

// traceHeader names the only version of the format that Read knows. TestSamplesOfThisRuntime fails when
// a new release of Go writes another.
const traceHeader = "go 1.26 trace\x00\x00\x00"

// Event types, as in the Go runtime's internal/trace/tracev2.
const (
	eventBatch        = 1
	eventStacks       = 2
	eventStrings      = 4
	eventSamples      = 6
	experimentalBatch = 49
	endOfGeneration   = 52
)

// cpuSample is one tick of the CPU profiler.
type cpuSample struct {
	Goroutine uint64   // 0: the scheduler
	Stack     []string // function names, the innermost first
}

type traceID struct{ generation, number uint64 }

type rawCPUSample struct {
	goroutine uint64
	stack     traceID
}

type traceTables struct {
	strings map[traceID]string
	stacks  map[traceID][]traceID // the names of the functions
	samples []rawCPUSample
}

// readCPUSamples returns the samples of a whole trace.
func readCPUSamples(trace []byte) ([]cpuSample, error) {
	body, ok := bytes.CutPrefix(trace, []byte(traceHeader))
	if !ok {
		return nil, fmt.Errorf("the trace begins with %q, and only %q is supported",
			trace[:min(len(trace), len(traceHeader))], traceHeader)
	}
	t := traceTables{strings: map[traceID]string{}, stacks: map[traceID][]traceID{}}
	for in := (&traceInput{rest: body}); in.more(); {
		if err := t.readBatch(in); err != nil {
			return nil, err
		}
	}
	samples := make([]cpuSample, len(t.samples))
	for i, raw := range t.samples {
		samples[i].Goroutine = raw.goroutine
		for _, function := range t.stacks[raw.stack] {
			samples[i].Stack = append(samples[i].Stack, t.strings[function])
		}
	}
	return samples, nil
}

func (t *traceTables) readBatch(in *traceInput) error {
	switch kind := in.number(); kind {
	case endOfGeneration:
		return nil
	case experimentalBatch:
		in.skip(1) // the experiment
		in.skip(3) // generation, thread and time
		in.bytes()
		return in.err
	case eventBatch:
	default:
		return fmt.Errorf("the trace has a batch of the unknown type %d", kind)
	}
	generation := in.number()
	in.skip(2) // thread and time
	batch := &traceInput{rest: in.bytes()}
	if batch.more() {
		t.readEvents(generation, batch)
	}
	return errors.Join(in.err, batch.err)
}

func (t *traceTables) readEvents(generation uint64, batch *traceInput) {
	kind := batch.number()
	for batch.more() {
		batch.skip(1) // the type of the entry
		switch kind {
		case eventStrings:
			name := traceID{generation, batch.number()}
			t.strings[name] = string(batch.bytes())
		case eventStacks:
			stack := traceID{generation, batch.number()}
			for frames := batch.number(); frames > 0 && batch.err == nil; frames-- {
				batch.skip(1) // the program counter
				t.stacks[stack] = append(t.stacks[stack], traceID{generation, batch.number()})
				batch.skip(2) // file and line
			}
		case eventSamples:
			batch.skip(3) // time, thread and P
			goroutine := batch.number()
			t.samples = append(t.samples, rawCPUSample{goroutine, traceID{generation, batch.number()}})
		default:
			return
		}
	}
}

var errTraceTruncated = errors.New("the trace is truncated")

// traceInput returns zeros after its first error.
type traceInput struct {
	rest []byte
	err  error
}

func (in *traceInput) more() bool { return len(in.rest) > 0 }

func (in *traceInput) number() uint64 {
	value, size := binary.Uvarint(in.rest)
	if size <= 0 {
		in.rest, in.err = nil, errTraceTruncated
		return 0
	}
	in.rest = in.rest[size:]
	return value
}

func (in *traceInput) skip(numbers int) {
	for range numbers {
		in.number()
	}
}

// bytes reads a length and that many bytes.
func (in *traceInput) bytes() []byte {
	size := in.number()
	if size > uint64(len(in.rest)) {
		in.rest, in.err = nil, errTraceTruncated
		return nil
	}
	taken := in.rest[:size]
	in.rest = in.rest[size:]
	return taken
}
