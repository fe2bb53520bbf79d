package bench

import (
	"errors"
	"fmt"
	"io"

	"kaas/bench/goals"
)

// mirrorMemory has new brokers copy a backlog, and then one of ten times its size. The peak is read
// before the copy is checked, because reading it maps its segments.
func mirrorMemory(s *mirrorSource, out io.Writer) ([]figure, error) {
	const scenario = goals.MirrorMemory
	smallBytes := s.o.Bytes * 2 / 5
	var peaks [2][]float64
	var backlogBytes int64
	for _, step := range []struct {
		side  int
		bytes int64
	}{{1, smallBytes}, {0, 10 * smallBytes}} {
		added, err := s.driver.Run(step.bytes - backlogBytes)
		if err := errors.Join(err, s.readContents()); err != nil {
			return nil, err
		}
		backlogBytes += added.Bytes
		for range s.o.Rounds {
			peakMB, err := peakOfACopy(s)
			if err != nil {
				return nil, err
			}
			peaks[step.side] = append(peaks[step.side], peakMB)
			fmt.Fprintf(out, "%-24s %8.1f MB at the peak, for %d MB\n", scenario, peakMB, backlogBytes/1e6)
		}
	}
	return mirrorRows(scenario, goals.SmallBacklogSide, goals.MirrorPeakMemory, "MB", peaks), nil
}

func peakOfACopy(s *mirrorSource) (megabytes float64, err error) {
	err = s.withMirror(func(mirror *subject) error {
		if err := s.awaitCopy(mirror, s.contents.Ends.Records()); err != nil {
			return err
		}
		peak, err := mirror.PeakMemory()
		megabytes = float64(peak) / 1e6
		return err
	})
	return megabytes, err
}
