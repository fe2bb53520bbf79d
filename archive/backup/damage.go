package backup

import "errors"

// damagedBatch is the error for a bad batch among the offsets [from, to) of one segment.
type damagedBatch struct {
	error
	from, to int64
}

func (d damagedBatch) Unwrap() error { return d.error }

// reportDamage passes a damagedBatch on to the broker.
func (o *ArchiverOptions) reportDamage(l *partitionLog, err error) {
	if d, ok := errors.AsType[damagedBatch](err); ok && o.Damaged != nil {
		o.Damaged(l.name, d.from, d.to)
	}
}
