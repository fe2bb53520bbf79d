package console

import (
	"cmp"
	"fmt"
	"slices"

	"kaas/console/records"
)

// recordRun counts records from an offset on. A page puts back the messages that do not fit, and
// the next page reads the records behind them again. A run never crosses a message, so it is either
// put back as a whole or counted, and no record counts twice.
type recordRun struct{ Offset, Count int64 }

// noteUndecoded takes each record of a search. found says that it becomes a message.
func (r *partitionReader) noteUndecoded(checked *records.Record, found bool) {
	r.inRun = r.inRun && !found
	why := r.scan.decoder.Undecoded(checked)
	if why == nil {
		return
	}
	if r.UndecodedWhy == "" {
		r.UndecodedWhy = fmt.Sprintf("One is at offset %d of partition %d: %.*v.", checked.Offset, r.Partition, consoleNameBytes, why)
	}
	if !r.inRun {
		r.Undecoded = append(r.Undecoded, recordRun{Offset: checked.Offset})
	}
	r.Undecoded[len(r.Undecoded)-1].Count++
	r.inRun = !found
}

// dropUnreadRuns removes the runs that will be read again.
func (s *span) dropUnreadRuns() {
	s.Undecoded = slices.DeleteFunc(s.Undecoded, func(run recordRun) bool {
		return s.Low <= run.Offset && run.Offset < s.High
	})
}

func (p *messagePage) undecoded() (count int64, why string) {
	for _, s := range p.Spans {
		why = cmp.Or(why, s.UndecodedWhy)
		for _, run := range s.Undecoded {
			count += run.Count
		}
	}
	return count, why
}
