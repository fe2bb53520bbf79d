package driver

import (
	"encoding/binary"
	"errors"
	"fmt"
	"runtime"
	"slices"
	"time"
)

// Paced sends frames at intended times, whatever the answers do, and counts
// each latency from its intended time: a server that stalls is charged for all
// that should have been sent meanwhile.
type Paced struct {
	Address     string
	Frames      [][]byte // sent in turn
	Check       func(answer []byte) error
	Connections int
	Rate        float64 // frames a second, all connections
	WarmUp      time.Duration
	Length      time.Duration
	Stop        <-chan struct{} // ends the run early; may be nil

	// Late is how long after its intended time each frame of the last run was sent, sorted: what of the latencies is the
	// sender's own, because it had no processor or because the socket took no more.
	Late Latencies

	// Follow is the topic whose partition 0 the frames go to, one record each; it is then read at the tail as well, from
	// offset Next on, which moves along. Empty: nobody reads. Delivered is how long after its intended time each record had
	// come to the reader, sorted, of the last run.
	Follow    string
	Next      int64
	Delivered Latencies
}

// Latencies are sorted.
type Latencies []time.Duration

// At returns the latency in milliseconds below which the share q lies.
func (l Latencies) At(q float64) float64 {
	if len(l) == 0 {
		return 0
	}
	return float64(l[min(int(q*float64(len(l))), len(l)-1)].Nanoseconds()) / 1e6
}

// Run returns the latencies after the warm-up.
func (p *Paced) Run() (Latencies, error) {
	r := &pacedRun{Paced: p, every: time.Duration(1e9 / p.Rate)}
	r.most, r.skip = int((p.WarmUp+p.Length)/r.every), int(p.WarmUp/r.every)
	r.found, p.Late, p.Delivered = make(Latencies, 0, r.most), make(Latencies, 0, r.most), nil
	err := r.open()
	if err == nil {
		runtime.GC() // what earlier runs left must not be collected in this one
		err = r.run()
	}
	if err := errors.Join(err, r.close()); err != nil {
		return nil, fmt.Errorf("at %.0f requests a second: %w", p.Rate, err)
	}
	slices.Sort(r.found)
	slices.Sort(p.Late)
	slices.Sort(p.Delivered)
	return r.found, nil
}

// Timed sends a frame, waits for its answer, and so on, on one connection for
// a time: the latencies of a client that asks one question at a time.
func Timed(address string, frames [][]byte, check func([]byte) error, length time.Duration) (Latencies, error) {
	w, err := dialWire(address)
	if err != nil {
		return nil, err
	}
	defer w.close()
	runtime.LockOSThread()
	defer runtime.UnlockOSThread()
	runtime.GC()
	var found Latencies
	for i, begin := 0, time.Now(); time.Since(begin) < length; i++ {
		at := time.Now()
		if err := w.write(frames[i%len(frames)]); err != nil {
			return nil, err
		}
		answer, err := w.next()
		if err == nil {
			err = check(answer)
		}
		if err != nil {
			return nil, err
		}
		found = append(found, time.Since(at))
	}
	slices.Sort(found)
	return found, nil
}

// ProduceAnswer checks the answer of a produce to one partition of a topic.
func ProduceAnswer(topic string) func([]byte) error {
	// correlation id, number of topics, topic, number of partitions, partition
	return errorAt("a produce", 4+4+2+len(topic)+4+4)
}

// errorAt checks the error code at a place of an answer without its length.
func errorAt(what string, at int) func([]byte) error {
	return func(answer []byte) error {
		if len(answer) < at+2 {
			return fmt.Errorf("%s was answered with %d bytes", what, len(answer))
		}
		if code := int16(binary.BigEndian.Uint16(answer[at:])); code != 0 {
			return fmt.Errorf("%s was answered with error %s", what, codeName(code))
		}
		return nil
	}
}
