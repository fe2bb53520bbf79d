// Package validation checks produced records against the schemas of the built-in registry.
//
// A record is judged by this broker's image, which takes no lock. That image may lack a schema that
// was just registered through another broker. So before a request's first refusal that depends on the
// image, the check catches up with the leader of _schemas and judges the record again. That wait, and
// the compilation of a schema, happen in Await, where the caller holds nothing that others need.
package validation

import (
	"context"
	"fmt"
	"sync"
	"sync/atomic"
	"time"

	"kaas/codec/batch"
	"kaas/internal/limits"
	"kaas/meta/config"
	"kaas/meta/schemacheck"
	"kaas/registry"
	"kaas/registry/format"
	"kaas/registry/framing"
	"kaas/registry/state"
)

const (
	// loopSteps is the work that a request may take on an event loop. It is about a millisecond.
	loopSteps = 200_000
	// faultSteps is the cost of describing an invalid record.
	faultSteps = 200
	// outageTime is how long topics that only report do not wait for a registry that has failed.
	outageTime = 10 * time.Second
)

// Validator implements schemacheck.Validator.
type Validator struct {
	log     registry.Log
	service *registry.Service
	checks  sync.Pool
	outage  atomic.Pointer[outage]
}

type outage struct {
	err   error
	until time.Time
}

// New takes the service and its log.
func New(service *registry.Service, log registry.Log) *Validator {
	v := &Validator{log: log, service: service}
	v.checks.New = func() any { return &check{validator: v, bindings: map[bindingKey]binding{}} }
	return v
}

// NewCheck implements schemacheck.Validator.
func (v *Validator) NewCheck(place schemacheck.Place) schemacheck.Check {
	c := v.checks.Get().(*check)
	c.request = request{place: place, steps: loopSteps}
	c.useImage(v.log.Image())
	return c
}

// check implements schemacheck.Check. It is pooled, and keeps its bindings between requests.
type check struct {
	validator *Validator
	image     *state.Image
	bindings  map[bindingKey]binding
	request

	topic string
	rules *config.Topic
	// parts has those of key and value that the topic checks.
	parts     []part
	partSpace [2]part
	// next is the index of the first record without a verdict.
	next int32
	// ended says that the rest of the batch is not checked.
	ended        bool
	stepsAtBegin int
	result       schemacheck.Result
}

// request is what a check knows about one request.
type request struct {
	place schemacheck.Place
	// steps is the work that is left: for the request on an event loop, and else for the batch.
	steps int
	// isCurrent says that the image has all that was registered before the request.
	isCurrent bool
	// uncompiled is the schema that Await compiles. Without one, it catches up.
	uncompiled *part
	// failure is the error of an Await. The request does not wait again after it, or after deadline.
	failure  error
	deadline time.Time
}

// Begin implements schemacheck.Check.
func (c *check) Begin(topic string, rules *config.Topic) {
	c.topic, c.rules, c.next, c.ended = topic, rules, 0, false
	c.result = schemacheck.Result{}
	if c.place == schemacheck.OnWorker {
		c.steps = limits.RecordCheckBatchSteps
	}
	c.stepsAtBegin = c.steps
	c.parts = c.partSpace[:0]
	if rules.KeySchemaValidation {
		c.parts = append(c.parts, newPart(framing.Key, rules.KeySubjectStrategy))
	}
	if rules.ValueSchemaValidation {
		c.parts = append(c.parts, newPart(framing.Value, rules.ValueSubjectStrategy))
	}
}

// Inspect implements batch.Inspector.
func (c *check) Inspect(index int32, key, value []byte, headers batch.RawHeaders) bool {
	if index < c.next || c.ended {
		return true
	}
	for i := range c.parts {
		p, data := &c.parts[i], value
		if p.isKey {
			data = key
		}
		if data == nil {
			continue
		}
		header := headers.Last(p.header)
		if last := &p.passed; header == nil && last.hasPrefix(data) || last.matches(header, data) {
			if last.recordType == nil {
				continue
			}
			payload := data[last.prefixBytes:]
			used, err := last.recordType.Check(payload, min(format.CheckSteps(len(payload)), c.steps))
			if err == nil {
				c.steps -= used
				continue
			}
		}
		f := c.judge(p, header, data)
		if f == nil {
			continue
		}
		if f == undecided {
			return false
		}
		c.addFault(index, p, f)
		break
	}
	c.next = index + 1
	return true
}

func (c *check) addFault(index int32, p *part, f *fault) {
	c.steps -= faultSteps
	c.result.Counts[f.reason]++
	c.ended = f.reason == schemacheck.TooComplex || f.reason == schemacheck.Unavailable
	most := limits.RecordErrors
	if c.rules.AcceptsInvalidRecords() {
		most = 1 // for the log
	}
	if len(c.result.Faults) >= most {
		return
	}
	subject := "its subject"
	if name := p.subject(c.topic); name != "" {
		subject = fmt.Sprintf("subject %.300q", name)
	}
	c.result.Faults = append(c.result.Faults, schemacheck.Fault{
		Index: index, Reason: f.reason,
		Message: fmt.Sprintf("The %s does not fit %s: %.400v", p.role, subject, f.cause),
	})
}

// Await implements schemacheck.Check.
func (c *check) Await() {
	if c.deadline.IsZero() {
		c.deadline = time.Now().Add(limits.RecordCheckWait)
	}
	ctx, cancel := context.WithDeadline(context.Background(), c.deadline)
	defer cancel()
	if p := c.uncompiled; p != nil {
		c.uncompiled = nil
		p.compiled, c.failure = c.validator.service.Compile(ctx, c.image, p.schema)
		return
	}
	image, err := c.validator.log.CatchUp(ctx)
	if err != nil {
		c.failure = err
		c.validator.outage.Store(&outage{err, time.Now().Add(outageTime)})
		return
	}
	c.isCurrent = true
	c.useImage(image)
	for i := range c.parts {
		c.parts[i].resolved = resolved{}
	}
}

// await returns undecided, or a fault if the check may not wait. A nil part asks for a current image.
func (c *check) await(uncompiled *part) *fault {
	failure := c.failure
	if failure == nil && uncompiled == nil && c.rules.AcceptsInvalidRecords() {
		if o := c.validator.outage.Load(); o != nil && time.Now().Before(o.until) {
			failure = o.err
		}
	}
	if failure != nil {
		return &fault{schemacheck.Unavailable, fmt.Errorf("the schema registry cannot tell now: %w", failure)}
	}
	c.uncompiled = uncompiled
	return undecided
}

// Result implements schemacheck.Check.
func (c *check) Result() *schemacheck.Result {
	c.result.Steps = c.stepsAtBegin - c.steps
	return &c.result
}

// Release implements schemacheck.Check.
func (c *check) Release() {
	c.partSpace, c.rules, c.result = [2]part{}, nil, schemacheck.Result{}
	c.validator.checks.Put(c)
}
