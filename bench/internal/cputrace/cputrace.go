// Package cputrace reads the CPU samples of a Go execution trace. Unlike a CPU profile, a trace says
// which goroutine each sample belongs to. It has samples only while a CPU profile runs too.
//
// The complete reader, golang.org/x/exp/trace, would raise the versions of modules that the broker
// links. Samples need only a small part of the format: a trace is a series of batches, and samples,
// stacks and strings each have batches of their own. All numbers are varints. Ids are valid within
// one generation, which is about a second of the trace.
package cputrace

import (
	"bytes"
	"encoding/binary"
	"errors"
	"fmt"
)

// header names the only version of the format that Read knows. TestSamplesOfThisRuntime fails when
// a new release of Go writes another.
const header = "go 1.26 trace\x00\x00\x00"

// Event types, as in the Go runtime's internal/trace/tracev2.
const (
	eventBatch        = 1
	eventStacks       = 2
	eventStrings      = 4
	eventSamples      = 6
	experimentalBatch = 49
	endOfGeneration   = 52
)

// Sample is one tick of the CPU profiler.
type Sample struct {
	Goroutine uint64   // 0: the scheduler
	Stack     []string // function names, the innermost first
}

type id struct{ generation, number uint64 }

type rawSample struct {
	goroutine uint64
	stack     id
}

type tables struct {
	strings map[id]string
	stacks  map[id][]id // the names of the functions
	samples []rawSample
}

// Read returns the samples of a whole trace.
func Read(trace []byte) ([]Sample, error) {
	body, ok := bytes.CutPrefix(trace, []byte(header))
	if !ok {
		return nil, fmt.Errorf("the trace begins with %q, and only %q is supported",
			trace[:min(len(trace), len(header))], header)
	}
	t := tables{strings: map[id]string{}, stacks: map[id][]id{}}
	for in := (&input{rest: body}); in.more(); {
		if err := t.readBatch(in); err != nil {
			return nil, err
		}
	}
	samples := make([]Sample, len(t.samples))
	for i, raw := range t.samples {
		samples[i].Goroutine = raw.goroutine
		for _, function := range t.stacks[raw.stack] {
			samples[i].Stack = append(samples[i].Stack, t.strings[function])
		}
	}
	return samples, nil
}

func (t *tables) readBatch(in *input) error {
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
	batch := &input{rest: in.bytes()}
	if batch.more() {
		t.readEvents(generation, batch)
	}
	return errors.Join(in.err, batch.err)
}

func (t *tables) readEvents(generation uint64, batch *input) {
	kind := batch.number()
	for batch.more() {
		batch.skip(1) // the type of the entry
		switch kind {
		case eventStrings:
			name := id{generation, batch.number()}
			t.strings[name] = string(batch.bytes())
		case eventStacks:
			stack := id{generation, batch.number()}
			for frames := batch.number(); frames > 0 && batch.err == nil; frames-- {
				batch.skip(1) // the program counter
				t.stacks[stack] = append(t.stacks[stack], id{generation, batch.number()})
				batch.skip(2) // file and line
			}
		case eventSamples:
			batch.skip(3) // time, thread and P
			goroutine := batch.number()
			t.samples = append(t.samples, rawSample{goroutine, id{generation, batch.number()}})
		default:
			return
		}
	}
}

var errTruncated = errors.New("the trace is truncated")

// input returns zeros after its first error.
type input struct {
	rest []byte
	err  error
}

func (in *input) more() bool { return len(in.rest) > 0 }

func (in *input) number() uint64 {
	value, size := binary.Uvarint(in.rest)
	if size <= 0 {
		in.rest, in.err = nil, errTruncated
		return 0
	}
	in.rest = in.rest[size:]
	return value
}

func (in *input) skip(numbers int) {
	for range numbers {
		in.number()
	}
}

// bytes reads a length and that many bytes.
func (in *input) bytes() []byte {
	size := in.number()
	if size > uint64(len(in.rest)) {
		in.rest, in.err = nil, errTruncated
		return nil
	}
	taken := in.rest[:size]
	in.rest = in.rest[size:]
	return taken
}
