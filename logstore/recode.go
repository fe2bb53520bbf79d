package logstore

import (
	"kaas/codec/batch"
	"kaas/logstore/validate"
)

// rules are what records are judged by.
func (p *Partition) rules(c *Config, o AppendOptions) validate.Rules {
	return validate.Rules{
		SegmentBytes: c.SegmentBytes, MaxMessageBytes: c.MaxMessageBytes, LogAppendTime: c.LogAppendTime,
		TimestampBeforeMaxMs: c.TimestampBeforeMaxMs, TimestampAfterMaxMs: c.TimestampAfterMaxMs, FromClient: o.Origin == OriginClient,
		Compacted: c.CleanupCompact, Topic: p.topic, Partition: p.id, Stamped: o.Stamped, Validated: o.Validated,
		TrustCompressed: c.TrustCompressed, MaxRecordBytes: c.MaxDecompressedBytes,
	}
}

// Validate checks a client's batch as Append does, for an Append with Validated, and corrects its largest timestamp. An error is
// one for Refused of that Append, except batch.ErrOverBudget. On an event loop, pass a budget with NoWait.
func (p *Partition) Validate(one []byte, budget *batch.Budget) error {
	rules := p.rules(p.config.Load(), AppendOptions{Origin: OriginClient})
	rules.Budget = budget
	info, err := validate.Check(one, &rules, p.store.nowMs())
	if err == nil && info.Decoded {
		p.store.counters.CountCheckBatches.Add(1)
	}
	return err
}

// WantsRecode says whether a client's batch is in another codec than the topic's compression.type.
func (p *Partition) WantsRecode(one []byte) bool {
	c := p.config.Load()
	return c.Recode && batch.View(one).Compression() != c.Encoding.Codec
}

// Recode appends a client's batch to dst as the topic's compression.type wants it, for an Append with Stamped. An error is one for
// Refused of the Append of the batch itself. It computes for milliseconds a MiB, so never call it on an event loop.
func (p *Partition) Recode(dst, one []byte) ([]byte, error) { return p.RecodeWithin(dst, one, nil) }

// RecodeWithin is Recode that counts what it decompresses against a budget.
func (p *Partition) RecodeWithin(dst, one []byte, budget *batch.Budget) ([]byte, error) {
	c := p.config.Load()
	rules := p.rules(c, AppendOptions{Origin: OriginClient})
	rules.Budget = budget
	out, err := validate.Recode(dst, one, &rules, c.Encoding, p.store.nowMs())
	if err == nil {
		p.store.counters.RecodedBatches.Add(1)
	}
	return out, err
}
