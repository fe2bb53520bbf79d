package partition

import (
	"errors"
	"sync/atomic"

	"kaas/codec/batch"
	"kaas/internal/contain"
)

// ValidationCounters count the batches whose validation has cost more than usual.
type ValidationCounters struct {
	KeyCheckBatches   atomic.Int64 // decoded to see that every record has a key (compacted topics)
	RecodedBatches    atomic.Int64 // encoded again for compression.type
	CountCheckBatches atomic.Int64 // decompressed to validate their records
}

// Validator checks batches against a log's configuration, which is the first step of an append. It
// takes no lock and changes nothing but the batches, so a panic fails only them.
type Validator struct {
	log       *Log
	inspector batch.Inspector
}

// Validator returns the log's validator.
func (l *Log) Validator() Validator { return Validator{log: l} }

// With returns a validator that passes every record to the inspector. If that stops, the error is
// batch.ErrOverBudget.
func (v Validator) With(inspector batch.Inspector) Validator { return Validator{v.log, inspector} }

// Check validates one batch of a client, or several of another origin. budget bounds decompression
// and may be nil. If it has NoWait, the error may be batch.ErrOverBudget, which decides nothing.
func (v Validator) Check(records []byte, origin Origin,
	budget *batch.Budget) (checked Checked, err error) {
	defer v.containPanic(&err)
	l := v.log
	contain.Point("validation", l.Topic)
	rules := v.rules(origin, budget)
	checked, err = validateBatches(records, &rules, l.Env.NowMs())
	if err != nil && errors.Is(err, batch.ErrOverBudget) {
		return checked, err
	}
	if rules.CleanupCompact && rules.FromClient {
		l.Env.Validations.KeyCheckBatches.Add(1)
	}
	if err != nil {
		return checked, l.Wrap(err)
	}
	if checked.Decoded {
		l.Env.Validations.CountCheckBatches.Add(1)
	}
	return checked, nil
}

// WantsRecode reports whether a client's batch is in another codec than the topic's compression.type.
func (v Validator) WantsRecode(one []byte) bool {
	c := v.log.Config()
	return c.Recode && batch.View(one).Compression() != c.Encoding.Codec
}

// Recode is Check for such a batch. The result is a new batch, which it appends to dst. It takes
// milliseconds for each MiB, so never call it on an event loop.
func (v Validator) Recode(dst, one []byte, budget *batch.Budget) (checked Checked, err error) {
	defer v.containPanic(&err)
	l := v.log
	contain.Point("recode", l.Topic)
	rules := v.rules(OriginClient, budget)
	rules.Zstd = &l.zstd
	checked, err = recodeBatch(dst, one, &rules, l.Env.NowMs())
	if err != nil {
		return checked, l.Wrap(err)
	}
	l.Env.Validations.RecodedBatches.Add(1)
	if rules.CleanupCompact {
		l.Env.Validations.KeyCheckBatches.Add(1)
	}
	return checked, nil
}

func (v Validator) rules(origin Origin, budget *batch.Budget) batchRules {
	return batchRules{
		Config:     v.log.Config(),
		Topic:      v.log.Topic,
		Partition:  v.log.ID,
		FromClient: origin == OriginClient,
		Budget:     budget,
		Inspector:  v.inspector,
	}
}

// containPanic, when deferred, turns a panic into the batch's error.
func (v Validator) containPanic(err *error) {
	if cause := recover(); cause != nil {
		*err = contain.Request.Recovered(v.log.Env.Logger, cause, "topic", v.log.Topic, "partition", v.log.ID)
	}
}
