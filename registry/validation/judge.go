package validation

import (
	"errors"
	"fmt"
	"time"

	"kaas/meta/schemacheck"
	"kaas/registry/format"
	"kaas/registry/framing"
	"kaas/registry/state"
)

// part is the key or the value of a batch's records.
type part struct {
	role     framing.Role
	isKey    bool
	header   string
	strategy framing.Strategy
	resolved
	passed passed
}

// resolved is what is known about the last schema id. The records of a batch mostly have the same.
type resolved struct {
	id framing.SchemaID
	// binding is zero before the first record. With a strategy by record name, only its schema is
	// known until recordName is.
	binding
	recordName string
	compiled   *state.Compiled
}

func newPart(role framing.Role, strategy string) part {
	return part{role: role, isKey: role == framing.Key, header: role.Header(), strategy: framing.StrategyNamed(strategy)}
}

// subject returns "" if it depends on a record name that is not known.
func (p *part) subject(topic string) string {
	if p.strategy != framing.TopicName && p.recordName == "" {
		return ""
	}
	return p.strategy.Subject(topic, p.role, p.recordName)
}

type fault struct {
	reason schemacheck.Reason
	cause  error
}

var (
	// undecided is no verdict. The record is judged again on a worker, or after Await.
	undecided = new(fault)
	// uncompiled is no verdict either. The record is judged in a later pass.
	uncompiled = new(fault)
	// giveUp ends the search for more invalid records in a batch that is refused anyway.
	giveUp = new(fault)

	batchTooLarge = &fault{
		schemacheck.TooComplex, errors.New("checking its batch takes too many steps; send smaller batches"),
	}
)

func unavailable(cause error) *fault {
	return &fault{schemacheck.Unavailable, fmt.Errorf("the schema registry cannot tell now: %w", cause)}
}

// judge returns nil for a key or a value that passes, or that another pass judges.
func (c *check) judge(index int32, p *part, header, data []byte) *fault {
	framed, err := framing.Split(header, data)
	key := postponedKey{framed.Schema, p.isKey}
	if err != nil && c.backlog.isLaterPass || err == nil && c.backlog.skips(index, key) {
		return nil
	}
	if c.steps <= 0 {
		return c.outOfSteps()
	}
	c.steps--
	p.passed = passed{} // it must have the id of p.resolved
	if err != nil {
		p.resolved = resolved{}
		return &fault{schemacheck.NoSchemaID, err}
	}
	if framed.Schema != p.id || p.schema == nil {
		p.resolved = resolved{id: framed.Schema, binding: c.bind(p, framed.Schema, "")}
	}
	recordType, value, f := c.selectType(p, &framed)
	if f == uncompiled {
		c.backlog.add(index, key, p.schema)
		return nil
	}
	if f != nil {
		return f
	}
	p.passed.remember(header, data[:len(data)-len(value)], recordType)
	if recordType == nil {
		return nil
	}
	return c.judgeValue(p, recordType, value)
}

// confirm returns the fault, unless a newer image may have the schema, or give the id a meaning in the
// default context.
func (c *check) confirm(p *part, f *fault) *fault {
	isVerdict := f.cause != nil && f != batchTooLarge && f.reason != schemacheck.Unavailable
	if !isVerdict || f.reason == schemacheck.NoSchemaID || c.isCurrent || p.belongs && p.schema.Context == "" {
		return f
	}
	if c.failure != nil {
		return unavailable(c.failure)
	}
	if o := c.validator.outage.Load(); o != nil && c.rules.AcceptsInvalidRecords() && time.Now().Before(o.until) {
		return unavailable(o.err)
	}
	c.lacks = currentImage
	return undecided
}

// selectType finds the type of a record whose schema belongs to the subject. It is nil if the topic
// checks only ids.
func (c *check) selectType(p *part, framed *framing.Framed) (format.RecordType, []byte, *fault) {
	if p.schema == nil {
		return nil, nil, &fault{schemacheck.UnknownSchema, fmt.Errorf("the registry has no schema %v", p.id)}
	}
	byTopic, onlyID := p.strategy == framing.TopicName, c.rules.ChecksOnlySchemaIDs()
	if byTopic && !p.belongs {
		return nil, nil, p.wrongSubject()
	}
	if byTopic && onlyID {
		return nil, framed.Rest(), nil
	}
	if f := c.findChecker(p); f != nil {
		return nil, nil, f
	}
	recordType, value, err := framed.Select(p.compiled.Checker)
	if err != nil {
		return nil, nil, p.fault(schemacheck.Mismatch, err)
	}
	if !byTopic {
		if f := c.judgeName(p, recordType.Name()); f != nil || onlyID {
			return nil, value, f
		}
	}
	return recordType, value, nil
}

func (c *check) findChecker(p *part) *fault {
	if p.compiled == nil {
		p.compiled = c.backlog.checkerOf(p.schema)
	}
	switch {
	// The check of a JSON record needs memory, which only the decoders bound.
	case c.place == schemacheck.OnEventLoop && (p.compiled == nil || p.schema.Type == format.JSON):
		return undecided
	case p.compiled == nil && c.failure != nil:
		return unavailable(c.failure)
	case p.compiled == nil:
		return uncompiled
	}
	if err := p.compiled.Err; err != nil {
		return &fault{schemacheck.TooComplex, fmt.Errorf("schema %v cannot be used: %w", p.id, err)}
	}
	return nil
}

func (c *check) judgeValue(p *part, recordType format.RecordType, value []byte) *fault {
	if c.steps <= 0 {
		return c.outOfSteps()
	}
	limit := format.CheckSteps(len(value))
	steps := min(limit, c.steps)
	used, err := recordType.Check(value, steps)
	c.steps -= used
	switch {
	case err == nil:
		return nil
	// A checker that gives up with steps left has met another limit, which more steps do not lift.
	case errors.Is(err, format.ErrOutOfSteps) && steps < limit && used >= steps:
		return c.outOfSteps()
	case errors.Is(err, format.ErrOutOfSteps), errors.Is(err, format.ErrTooDeep):
		return p.fault(schemacheck.TooComplex, err)
	}
	return p.fault(schemacheck.Mismatch, err)
}

// judgeName checks that the schema belongs to the subject that the record's name gives.
func (c *check) judgeName(p *part, name string) *fault {
	if name != p.recordName {
		p.recordName = name
		p.belongs = name != "" && c.bind(p, p.id, name).belongs
	}
	if name == "" {
		return &fault{schemacheck.WrongSubject, fmt.Errorf("schema %v has no record name or title", p.id)}
	}
	if !p.belongs {
		return p.wrongSubject()
	}
	return nil
}

func (p *part) wrongSubject() *fault {
	return &fault{schemacheck.WrongSubject, fmt.Errorf("schema %v is no version of that subject", p.id)}
}

func (p *part) fault(reason schemacheck.Reason, cause error) *fault {
	return &fault{reason, fmt.Errorf("schema %v: %w", p.id, cause)}
}

// outOfSteps never blames the record, since the records before it have taken the steps.
func (c *check) outOfSteps() *fault {
	switch {
	case c.place == schemacheck.OnEventLoop:
		return undecided
	case len(c.result.Faults) > 0 && !c.rules.AcceptsInvalidRecords():
		return giveUp
	case c.isLong:
		return batchTooLarge
	}
	c.lacks = moreSteps
	return undecided
}
