package recovery

import "fmt"

// refuseLoss fails a recovery in place that does not find the offsets [from, to), although this
// process has committed some of them. A volume that has just failed may show a wrong size or wrong
// bytes for a while, so nothing is cut or replaced on its word.
func (t *Task) refuseLoss(from, to int64) error {
	from, to = max(from, t.Point, t.LogStart), min(to, t.Durable)
	if !t.KeepDurable || from >= to {
		return nil
	}
	return fmt.Errorf("%s lacks the acknowledged offsets %d to %d; check the volume, "+
		"or restart the broker to continue without them", t.Dir, from, to-1)
}

// checkScanned is refuseLoss for a segment whose scan has stopped at the offset end. One that is
// sealed and whole may end early after a compaction, which fillGaps judges.
func (t *Task) checkScanned(g *Segment, end int64, reason error) error {
	switch {
	case !g.Sealed:
		return t.refuseLoss(end, t.Durable)
	case reason != nil:
		return t.refuseLoss(end, g.EndOffset)
	}
	return nil
}
