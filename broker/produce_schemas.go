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
	check.Begin(p.state.TopicName, p.schemaRules, batch.View(p.batch).RecordCount())
	err := pass(validator.With(check))
	for !o.budget.NoWait && errors.Is(err, batch.ErrOverBudget) {
		err = o.passAgain(func() error { return pass(validator.With(check)) })
	}
	if !o.budget.NoWait {
		o.budget.LeftBytes -= check.Result().Steps // a step takes about as long as inflating a byte
	}
	if err != nil {
		return err
	}
	return o.schemaVerdict(p, check.Result())
}

// passAgain continues a check that has stopped. Other connections have the decoder while the request
// waits for the registry, or for other long checks.
func (o *produceOperation) passAgain(pass func() error) error {
	decoders := &o.broker.data.decoders
	if o.awaitSchemas() {
		defer decoders.endLong()
	}
	return pass()
}

func (o *produceOperation) awaitSchemas() (isLong bool) {
	decoders := &o.broker.data.decoders
	decoders.release()
	defer decoders.acquire()
	isLong = o.schemaCheck.Await()
	if isLong {
		decoders.beginLong()
	}
	return isLong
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
	if result.TooLarge {
		// Java's producer splits the batch, and sends the parts.
		return &logstore.RejectedError{Cause: logstore.ErrMessageTooLarge, Message: result.Faults[0].Message}
	}
	var records []logstore.RecordError
	for _, f := range result.Faults {
		if f.Reason != schemacheck.Unavailable {
			records = append(records, logstore.RecordError{BatchIndex: f.Index, Message: f.Message})
		}
	}
	if len(records) == 0 {
		return &logstore.RejectedError{Cause: kerr.RequestTimedOut, Message: result.Faults[0].Message}
	}
	// Some clients show only the batch's message.
	first := records[0]
	message := fmt.Sprintf("Record %d of the batch has failed schema validation. %s", first.BatchIndex, first.Message)
	return &logstore.RejectedError{Cause: logstore.ErrInvalidRecord, Message: message, Records: records}
}
