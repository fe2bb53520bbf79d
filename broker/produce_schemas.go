package broker

import (
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"

	"kaas/codec/batch"
	"kaas/logstore"
	"kaas/meta/schemacheck"
)

// A topic with schema validation has its records checked in the pass that validates their batch. That
// runs on the event loop while it is little work and needs no wait, and otherwise on a decoder
// (produce_decode.go).

const registryOffMessage = "The topic has schema validation, and this broker's schema registry is off. " +
	"Turn the registry on, or the validation off."

// withSchemaCheck runs one of the validator's passes over a partition's batch. It returns
// batch.ErrOverBudget only on an event loop. Elsewhere the caller holds a decoder.
func (o *produceOperation) withSchemaCheck(p *producePartition, pass func(logstore.Validator) error) error {
	validator := p.state.Log.Validator()
	if p.schemaRules == nil {
		return pass(validator)
	}
	if o.broker.schemas == nil {
		return o.withoutRegistry(p, pass(validator))
	}
	if o.schemaCheck == nil {
		place := schemacheck.OnWorker
		if o.budget.NoWait {
			place = schemacheck.OnEventLoop
		}
		o.schemaCheck = o.broker.schemas.NewCheck(place)
	}
	check := o.schemaCheck
	check.Begin(p.state.TopicName, p.schemaRules)
	err := pass(validator.With(check))
	for !o.budget.NoWait && errors.Is(err, batch.ErrOverBudget) {
		o.awaitSchemas()
		err = pass(validator.With(check))
	}
	if err != nil {
		return err
	}
	if !o.budget.NoWait {
		o.budget.LeftBytes -= check.Result().Steps // a step takes about as long as inflating a byte
	}
	return o.schemaVerdict(p, check.Result())
}

// awaitSchemas lets other connections have the decoder while the request waits for the registry.
func (o *produceOperation) awaitSchemas() {
	o.broker.data.decoders.release()
	defer o.broker.data.decoders.acquire()
	o.schemaCheck.Await()
}

// endSchemaCheck follows the last batch that the event loop or the decoders check.
func (o *produceOperation) endSchemaCheck() {
	if o.schemaCheck != nil {
		o.schemaCheck.Release()
		o.schemaCheck = nil
	}
}

// withoutRegistry refuses a batch that is otherwise sound.
func (o *produceOperation) withoutRegistry(p *producePartition, unsound error) error {
	if unsound != nil {
		return unsound
	}
	result := schemacheck.Result{
		Faults: []schemacheck.Fault{{Reason: schemacheck.Unavailable, Message: registryOffMessage}},
	}
	result.Counts[schemacheck.Unavailable] = int64(batch.View(p.batch).RecordCount())
	o.broker.data.invalidRecords.report(o.broker, o.request, p, &result)
	if p.schemaRules.AcceptsInvalidRecords() {
		return nil
	}
	return &logstore.RejectedError{Cause: logstore.ErrInvalidRecord, Message: registryOffMessage}
}

// schemaVerdict reports a batch's invalid records, and returns its error.
func (o *produceOperation) schemaVerdict(p *producePartition, result *schemacheck.Result) error {
	if len(result.Faults) == 0 {
		return nil
	}
	o.broker.data.invalidRecords.report(o.broker, o.request, p, result)
	if p.schemaRules.AcceptsInvalidRecords() {
		return nil
	}
	first := result.Faults[0]
	if first.Reason == schemacheck.Unavailable {
		return &logstore.RejectedError{Cause: kerr.RequestTimedOut, Message: first.Message}
	}
	// Some clients show only the batch's message.
	rejected := &logstore.RejectedError{
		Cause:   logstore.ErrInvalidRecord,
		Message: fmt.Sprintf("Record %d of the batch has failed schema validation. %s", first.Index, first.Message),
	}
	for _, f := range result.Faults {
		if f.Reason != schemacheck.Unavailable {
			rejected.Records = append(rejected.Records, logstore.RecordError{BatchIndex: f.Index, Message: f.Message})
		}
	}
	return rejected
}
