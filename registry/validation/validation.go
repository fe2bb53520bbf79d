// Package validation checks produced records against the schemas of the built-in registry.
//
// A record is judged by this broker's image, which takes no lock. That image may lack a schema that
// was just registered through another broker. So before a request's first refusal that depends on the
// image, the check catches up with the leader of _schemas and judges the record again. That wait, and
// the compilation of schemas, happen in Await, where the caller holds nothing that others need.
package validation

import (
	"cmp"
	"context"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"kaas/codec/batch"
	"kaas/internal/limits"
	"kaas/meta/config"
	"kaas/meta/schemacheck"
	"kaas/registry"
	"kaas/registry/framing"
	"kaas/registry/state"
)

const (
	// loopSteps is the work that a request may take on an event loop. It is about a millisecond.
	loopSteps = 200_000
	// shortSteps is the work after which the check of a batch is long. It is about a tenth of a second.
	shortSteps = 10_000_000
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
	progress
}

// request is what a check knows about one request.
type request struct {
	place schemacheck.Place
	// steps is the work that is left: for the request on an event loop, and else for the batch.
	steps int
	// isCurrent says that the image has all that was registered before the request.
	isCurrent bool
	// failure is the error of an Await. The request does not wait again after it, or after deadline.
	failure  error
	deadline time.Time
}

// progress is what a check knows about one batch.
type progress struct {
	records int32
	// next is the index of the first record that this pass has not finished.
	next int32
	// ended says that the rest of the batch is not checked.
	ended  bool
	isLong bool
	// isFirstToWait says that no earlier batch of the request has waited for the registry.
	isFirstToWait bool
	// lacks is why Inspect has stopped.
	lacks   need
	backlog backlog
	// invalid has a bit for each record with a fault, if another pass may find a second one.
	invalid []uint64
	// givenSteps is the sum of the steps that are left and those that the batch has taken.
	givenSteps int
	result     schemacheck.Result
}

type need uint8

const (
	currentImage need = iota
	checkers
	moreSteps
)

// Begin implements schemacheck.Check.
func (c *check) Begin(topic string, rules *config.Topic, records int32) {
	c.topic, c.rules = topic, rules
	if c.place == schemacheck.OnWorker {
		c.steps = shortSteps
	}
	c.progress = progress{records: records, givenSteps: c.steps}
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
		var f *fault
		header := headers.Last(p.header)
		if last := &p.passed; header == nil && last.hasPrefix(data) || last.matches(header, data) {
			if last.recordType == nil {
				continue
			}
			f = c.judgeValue(p, last.recordType, data[last.prefixBytes:])
		} else {
			f = c.judge(index, p, header, data)
		}
		if f == nil {
			continue
		}
		if f = c.confirm(p, f); f == undecided {
			return false
		}
		c.addFault(index, p, f)
		break
	}
	c.next = index + 1
	if len(c.backlog.queue) > 0 && c.next == c.records && !c.ended {
		c.lacks = checkers
		return false
	}
	return true
}

func (c *check) addFault(index int32, p *part, f *fault) {
	if f == giveUp {
		c.ended = true
		return
	}
	c.steps -= faultSteps
	c.ended = f.reason == schemacheck.TooComplex || f.reason == schemacheck.Unavailable
	// One pass may judge a record's key, and another its value.
	if len(c.parts) > 1 && c.backlog.byID != nil && !c.markInvalid(index) {
		return
	}
	c.result.Counts[f.reason]++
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
	verb := "does not fit"
	if f == batchTooLarge || f.reason == schemacheck.Unavailable {
		verb = "was not checked against"
	}
	c.result.TooLarge = f == batchTooLarge // a batch with another fault gets giveUp
	c.result.Faults = append(c.result.Faults, schemacheck.Fault{
		Index: index, Reason: f.reason,
		Message: fmt.Sprintf("The %s %s %s: %.400v", p.role, verb, subject, f.cause),
	})
}

// markInvalid returns false if the record was marked before.
func (c *check) markInvalid(index int32) bool {
	word, bit := int(index/64), uint64(1)<<(index%64)
	c.invalid = append(c.invalid, make([]uint64, max(word+1-len(c.invalid), 0))...)
	isNew := c.invalid[word]&bit == 0
	c.invalid[word] |= bit
	return isNew
}

// Await implements schemacheck.Check.
func (c *check) Await() (isLong bool) {
	for i := range c.parts {
		c.parts[i].resolved, c.parts[i].passed = resolved{}, passed{}
	}
	if c.lacks == moreSteps {
		c.isLong = true
		c.givenSteps += limits.RecordCheckBatchSteps - c.steps
		c.steps = limits.RecordCheckBatchSteps
		return true
	}
	if c.deadline.IsZero() {
		c.deadline, c.isFirstToWait = time.Now().Add(limits.RecordCheckWait), true
	}
	if c.lacks == currentImage {
		c.failure = c.catchUp()
		return c.isLong
	}
	c.next = 0
	if err := c.compileNext(); err != nil {
		c.failure = err
		first := c.backlog.queue[0]
		p := &c.parts[slices.IndexFunc(c.parts, func(p part) bool { return p.isKey == first.isKey })]
		c.addFault(first.from, p, unavailable(err))
	}
	return c.isLong
}

func (c *check) catchUp() error {
	ctx, cancel := context.WithDeadline(context.Background(), c.deadline)
	defer cancel()
	image, err := c.validator.log.CatchUp(ctx)
	if err != nil {
		c.validator.outage.Store(&outage{err, time.Now().Add(outageTime)})
		return err
	}
	c.isCurrent = true
	c.useImage(image)
	return nil
}

// Result implements schemacheck.Check.
func (c *check) Result() *schemacheck.Result {
	c.result.Steps = c.givenSteps - c.steps
	if c.backlog.isLaterPass {
		slices.SortFunc(c.result.Faults, func(a, b schemacheck.Fault) int { return cmp.Compare(a.Index, b.Index) })
	}
	return &c.result
}

// Release implements schemacheck.Check.
func (c *check) Release() {
	c.partSpace, c.rules, c.progress = [2]part{}, nil, progress{}
	c.validator.checks.Put(c)
}
