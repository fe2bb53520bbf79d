package logstore

import (
	"kaas/codec/batch"
	"kaas/internal/base/contain"
	"kaas/internal/storage/locallog"
	"kaas/logstore/validate"
)

// containValidation, when deferred, turns a panic into the batch's error. Validation holds no lock
// and changes nothing but the batch.
func (p *Partition) containValidation(err *error) {
	if cause := recover(); cause != nil {
		*err = contain.Request.Recovered(p.store.logger, cause, "topic", p.Topic, "partition", p.ID)
	}
}

// validate sets a.Info. It leaves out what an earlier attempt has done.
func (p *Partition) validate(a *locallog.Append, o *AppendOptions) (err error) {
	defer p.containValidation(&err)
	contain.Point("validation", p.Topic)
	rules := locallog.Rules(&p.Log, a.Config, a.Origin)
	rules.Stamped, rules.Validated = o.Stamped, o.Validated
	a.Info, err = validate.Records(a.Records, &rules, a.NowMs)
	return err
}

// Validate checks a client's batch as Append does, for an Append with Validated, and corrects its largest timestamp. An error is
// one for Refused of that Append, except batch.ErrOverBudget. On an event loop, pass a budget with NoWait.
func (p *Partition) Validate(one []byte, budget *batch.Budget) (err error) {
	defer p.containValidation(&err)
	contain.Point("validation", p.Topic)
	rules := locallog.Rules(&p.Log, p.Config(), locallog.FromClient)
	rules.Budget = budget
	info, err := validate.Check(one, &rules, p.store.nowMs())
	if err == nil && info.Decoded {
		p.store.counters.CountCheckBatches.Add(1)
	}
	return err
}

// WantsRecode says whether a client's batch is in another codec than the topic's compression.type.
func (p *Partition) WantsRecode(one []byte) bool {
	c := p.Config()
	return c.Recode && batch.View(one).Compression() != c.Encoding.Codec
}

// Recode appends a client's batch to dst as the topic's compression.type wants it, for an Append with Stamped. An error is one for
// Refused of the Append of the batch itself. It computes for milliseconds a MiB, so never call it on an event loop.
func (p *Partition) Recode(dst, one []byte) ([]byte, error) { return p.RecodeWithin(dst, one, nil) }

// RecodeWithin is Recode that counts what it decompresses against a budget.
func (p *Partition) RecodeWithin(dst, one []byte, budget *batch.Budget) (_ []byte, err error) {
	defer p.containValidation(&err)
	contain.Point("recode", p.Topic)
	c := p.Config()
	rules := locallog.Rules(&p.Log, c, locallog.FromClient)
	rules.Budget = budget
	out, err := validate.Recode(dst, one, &rules, c.Encoding, p.store.nowMs())
	if err == nil {
		p.store.counters.RecodedBatches.Add(1)
	}
	return out, err
}
