package history

import (
	"math"
	"time"

	"github.com/anishathalye/porcupine"
)

// linearizeTimeout bounds the search for one partition or offset. A correct history takes milliseconds.
const linearizeTimeout = 2 * time.Minute

// logState is a log's end offset and the highest leader epoch that has shown itself.
type logState struct {
	end   int64
	epoch int32
}

type logStep struct {
	append bool
	offset int64
	epoch  int32
}

// logModel is a log whose appends return their offset, and whose end offset can be read. As in Kafka,
// a deposed leader may report an old end offset, but only together with its old epoch.
var logModel = porcupine.Model{
	Init: func() any { return logState{} },
	Step: func(state, input, _ any) (bool, any) {
		s, step := state.(logState), input.(logStep)
		switch {
		case step.append:
			return step.offset == s.end, logState{s.end + 1, max(s.epoch, step.epoch)}
		case step.epoch < s.epoch:
			return step.offset <= s.end, s
		default:
			return step.offset == s.end, logState{s.end, step.epoch}
		}
	},
}

// logOperations uses the final log to settle the writes with an unknown outcome.
func logOperations(log *Log) (operations []porcupine.Operation) {
	final, dense := map[string]Record{}, log.withoutGap()
	for _, record := range log.Final {
		final[record.ID] = record
	}
	for _, write := range log.Writes {
		if record, found := final[write.ID]; write.Acked {
			operations = append(operations, operation(write.Span, true, logStep{true, dense(write.Offset), record.Epoch}))
		} else if found {
			operations = append(operations, operation(write.Span, false, logStep{true, dense(record.Offset), record.Epoch}))
		}
	}
	for _, read := range log.EndOffsets {
		operations = append(operations, operation(read.Span, true, logStep{false, dense(read.Offset), read.Epoch}))
	}
	return operations
}

// registerModel is one committed offset.
var registerModel = porcupine.Model{
	Init: func() any { return int64(NoOffset) },
	Step: func(state, input, _ any) (bool, any) {
		op := input.(OffsetOp)
		return op.Commit || op.Offset == state.(int64), op.Offset
	},
}

// registerOperations leaves out the commits with an unknown outcome that no fetch has seen. They can
// always be placed last, and each would double the search.
func registerOperations(ops []OffsetOp) (operations []porcupine.Operation) {
	fetched := map[int64]bool{}
	for _, op := range ops {
		if !op.Commit {
			fetched[op.Offset] = true
		}
	}
	for _, op := range ops {
		if op.Acked || fetched[op.Offset] {
			operations = append(operations, operation(op.Span, op.Acked || !op.Commit, op))
		}
	}
	return operations
}

func operation(span Span, returned bool, input any) porcupine.Operation {
	if !returned {
		span.Return = math.MaxInt64
	}
	return porcupine.Operation{Input: input, Call: int64(span.Call), Return: int64(span.Return)}
}

func (r *Report) linearize(name any, model porcupine.Model, operations []porcupine.Operation) {
	r.Linearized += len(operations)
	switch porcupine.CheckOperationsTimeout(model, operations, linearizeTimeout) {
	case porcupine.Illegal:
		r.add(NotLinearizable, name, "no order of its %d operations explains their results", len(operations))
	case porcupine.Unknown:
		r.add(Undecided, name, "%d operations, after %v", len(operations), linearizeTimeout)
	}
}
