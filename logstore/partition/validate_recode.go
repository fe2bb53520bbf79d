package partition

import "kaas/codec/batch"

// recodeBatch checks the one batch of a client, and appends it to dst in the topic's codec
// (LogValidator.validateMessagesAndAssignOffsetsCompressed). The limits on size hold for both batches.
func recodeBatch(dst, records []byte, c *batchRules, nowMs int64) (Checked, error) {
	config, strict := *c.Config, *c
	config.TrustCompressed = false
	strict.Config = &config
	checked, err := validateBatches(records, &strict, nowMs)
	if err != nil {
		return Checked{}, err
	}
	rewrite := batch.Rewrite{Encoding: c.Encoding, Bounds: c.bounds(), MaxBytes: int(c.MaxMessageBytes)}
	out, err := batch.View(records).Rewrite(dst, rewrite)
	if err != nil {
		return Checked{}, unreadable(err)
	}
	recoded := batch.View(out[len(dst):])
	if len(recoded) > int(c.SegmentBytes) {
		return Checked{}, c.largerThanSegment(recoded)
	}
	checked.Records, checked.MaxTimestamp = recoded, recoded.MaxTimestamp()
	return checked, nil
}
