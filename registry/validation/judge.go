package validation

import (
	"errors"
	"fmt"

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

// undecided is no verdict. The record is judged again on a worker, or after Await.
var undecided = new(fault)

var errBatchSteps = errors.New("checking its batch takes too many steps; send smaller batches")

// judge returns nil for a key or a value that passes.
func (c *check) judge(p *part, header, data []byte) *fault {
	if c.steps <= 0 {
		return c.outOfSteps()
	}
	c.steps--
	framed, err := framing.Split(header, data)
	if err != nil {
		p.resolved = resolved{}
		return &fault{schemacheck.NoSchemaID, err}
	}
	if framed.Schema != p.id || p.schema == nil {
		p.resolved = resolved{id: framed.Schema, binding: c.bind(p, framed.Schema, "")}
	}
	recordType, value, f := c.selectType(p, &framed)
	if f == nil && recordType != nil {
		f = c.judgeValue(p, recordType, value)
	}
	if f == nil {
		p.passed.remember(header, data[:len(data)-len(value)], recordType)
		return nil
	}
	// A newer image may have the schema, or give the id a meaning in the default context.
	if f != undecided && !c.isCurrent && (!p.belongs || p.schema.Context != "") {
		return c.await(nil)
	}
	return f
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
		if p.schema.Type == format.JSON && c.place == schemacheck.OnEventLoop {
			return undecided // A pattern that backtracks can take many milliseconds.
		}
		if p.compiled = p.schema.UsableCompiled(); p.compiled == nil {
			return c.await(p)
		}
	}
	if err := p.compiled.Err; err != nil {
		return &fault{schemacheck.TooComplex, fmt.Errorf("schema %v cannot be used: %w", p.id, err)}
	}
	return nil
}

func (c *check) judgeValue(p *part, recordType format.RecordType, value []byte) *fault {
	limit := format.CheckSteps(len(value))
	steps := min(limit, c.steps)
	used, err := recordType.Check(value, steps)
	c.steps -= used
	switch {
	case err == nil:
		return nil
	case errors.Is(err, format.ErrOutOfSteps) && steps < limit:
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

func (c *check) outOfSteps() *fault {
	if c.place == schemacheck.OnEventLoop {
		return undecided
	}
	return &fault{schemacheck.TooComplex, errBatchSteps}
}
