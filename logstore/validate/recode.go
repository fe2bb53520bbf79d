package validate

import "kaas/codec/batch"

// Recode appends the one batch of a client to dst in another codec, stamped as [Records] does. What that refuses is refused
// (LogValidator.validateMessagesAndAssignOffsetsCompressed), and so is a new batch above max.message.bytes.
func Recode(dst, records []byte, c *Rules, e batch.Encoding, nowMs int64) ([]byte, error) {
	strict := *c
	strict.Decode = true
	if _, err := Records(records, &strict, nowMs); err != nil {
		return nil, err
	}
	out, err := batch.View(records).Rewrite(dst, batch.Rewrite{Encoding: e, Bounds: c.bounds(), MaxBytes: int(c.MaxMessageBytes)})
	if err != nil {
		return nil, unreadable(err)
	}
	return out, nil
}
