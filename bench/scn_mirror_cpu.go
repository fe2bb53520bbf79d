package bench

import (
	"errors"
	"fmt"
	"io"
	"os"
	"path/filepath"
	"time"

	"kaas/bench/driver"
	"kaas/bench/generator"
	"kaas/bench/goals"
	"kaas/bench/rig"
)

// mirrorCPU has a mirror and MirrorMaker copy the same backlog of zstd batches in turn.
func mirrorCPU(s *mirrorSource, out io.Writer) (rows []figure, err error) {
	backlogBytes, err := writeZstdBacklog(s)
	if err != nil {
		return nil, err
	}
	err = s.withBroker(func(receiver *subject) error {
		maker, err := startMirrorMaker(s, receiver)
		if err != nil {
			return err
		}
		defer maker.Kill()
		rows, err = alternateWithMirrorMaker(s, maker, backlogBytes, out)
		return err
	}, deleteAtOnce)
	return rows, err
}

// writeZstdBacklog returns the size of the source's batches. Prepared frames would repeat one
// batch, and MirrorMaker's larger batches would compress those repeats to almost nothing.
func writeZstdBacklog(s *mirrorSource) (sizeBytes int64, err error) {
	plan := generator.DefaultPlan()
	plan.Bootstrap, plan.Topic = []string{s.address}, mirrorTopic
	plan.Payload, plan.Compression = "compressible", "zstd"
	plan.BatchBytes, plan.Linger = 64<<10, 20*time.Millisecond
	plan.Consumers, plan.Duration, plan.WarmUp = 0, 0, 0
	plan.Records = max(s.o.Bytes/1250, 1) // 400,000 by default
	if _, err := generator.Run(s.o.ctx, plan, nil); err != nil {
		return 0, err
	}
	segments, err := filepath.Glob(filepath.Join(s.dir, "data", mirrorTopic+"-*", "*.log"))
	if err != nil {
		return 0, err
	}
	for _, segment := range segments {
		info, err := os.Stat(segment)
		if err != nil {
			return 0, err
		}
		sizeBytes += info.Size()
	}
	return sizeBytes, s.readContents()
}

func alternateWithMirrorMaker(s *mirrorSource, maker *mirrorMaker, backlogBytes int64, out io.Writer) ([]figure, error) {
	const scenario = goals.MirrorCPU
	jvm := &contender{name: goals.MirrorMakerSide, process: maker.Process}
	limit := compareOptions{RowWarmUp: 3 * s.o.Headline.RowWarmUp}
	warmUp, err := limit.warmFor(scenario, jvm, out, func() (time.Duration, time.Duration, error) {
		b, err := mirrorMakerBout(maker, backlogBytes)
		return b.compilers, b.cpu, err
	})
	if err != nil {
		return nil, err
	}
	var bouts [2][]bout
	err = turns(s.o.Rounds, 2, func(side int) error {
		name := [...]string{"kaas", goals.MirrorMakerSide}[side]
		err := errors.Join(jvm.rest(), s.prepare(backlogBytes))
		if err != nil {
			return err
		}
		var b bout
		if side == 0 {
			b, err = mirrorBout(s, backlogBytes)
		} else {
			b, err = mirrorMakerBout(maker, backlogBytes)
		}
		if err != nil {
			return naming(name, err)
		}
		bouts[side] = append(bouts[side], b)
		fmt.Fprintf(out, "%-24s %-14s %7.2f CPU s/GB, for %.1f MB\n", scenario, name, b.cpuPerGB(), float64(b.Bytes)/1e6)
		return nil
	})
	if err != nil {
		return nil, err
	}
	if compilersSettled(bouts[1]) {
		warmUp.Note = ""
	}
	costs := [2][]float64{known(bouts[0], bout.cpuPerGB), known(bouts[1], bout.cpuPerGB)}
	return append(mirrorRows(scenario, goals.MirrorMakerSide, goals.CPUPerGB, "s/GB", costs), warmUp), nil
}

// mirrorBout counts all CPU time of a new broker, since it starts to copy before it can be asked.
func mirrorBout(s *mirrorSource, backlogBytes int64) (b bout, err error) {
	b.Bytes = backlogBytes
	err = s.withMirror(func(mirror *subject) error {
		if err := s.awaitCopy(mirror, s.contents.Ends.Records()); err != nil {
			return err
		}
		used, err := mirror.CPU()
		b.cpu = used.Total
		return err
	})
	return b, err
}

// mirrorMakerBout counts from the first visible record, which leaves out the connector's start.
func mirrorMakerBout(m *mirrorMaker, backlogBytes int64) (b bout, err error) {
	// The receiver's CPU time counts, so it is asked rarely.
	const pause = 50 * time.Millisecond
	ends := m.source.contents.Ends
	all := ends.Records()
	err = m.withConnector(func(topic string) error {
		early, err := driver.AwaitRecords(m.receiver.address, topic, len(ends), 1, pause)
		if err != nil {
			return err
		}
		if early >= all {
			return errors.New("the backlog was copied before the measurement began; raise --megabytes")
		}
		b.Bytes = int64(float64(backlogBytes) * float64(all-early) / float64(all))
		b.compilers, b.cpu, err = cpuOfAll([]*rig.Process{m.Process, m.receiver.Process}, func() error {
			_, err := driver.AwaitRecords(m.receiver.address, topic, len(ends), all, pause)
			return err
		})
		return err
	})
	return b, err
}
