package admin

import (
	"bytes"
	"encoding/json"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/codec"
	"kaas/codec/extension"
)

// extensionCall serves one call of codec/extension. Its handler returns the result, or refuses the
// whole call.
type extensionCall struct {
	call   extension.Call
	handle func(a *Admin, r *codec.Request, question []byte) (any, *failure)
}

// readingCalls come in DescribeConfigs. A call may be made again if its answer has to wait for memory.
var readingCalls = []extensionCall{
	{extension.ListClients, (*Admin).listClients},
	{extension.ListResources, (*Admin).listResources},
}

// writingCalls come in IncrementalAlterConfigs. Their handlers reserve the memory of the answer
// before they change anything.
var writingCalls = []extensionCall{{extension.WriteResources, (*Admin).writeResources}}

// answerCalls makes the calls in the tagged fields of a request.
func (a *Admin) answerCalls(r *codec.Request, calls []extensionCall, asked, answers *kmsg.Tags) (throttleMs int32) {
	for _, c := range calls {
		question, found := c.call.In(asked)
		if !found {
			continue
		}
		result, refusal := c.handle(a, r, question)
		if refusal != nil {
			c.call.Refuse(answers, refusal.code.Code, refusal.message)
			continue
		}
		c.call.Answer(answers, result)
		if written, ok := result.(throttledResult); ok {
			throttleMs = written.throttleMs
			continue
		}
		text, _ := c.call.In(answers)
		r.ReserveAnswerBytes(2 * int64(len(text))) // as JSON and in the frame
	}
	return throttleMs
}

// refuseCalls answers the calls of a request that is not served. Without that, the caller would
// take the broker for one that does not know them.
func refuseCalls(calls []extensionCall, asked, answers *kmsg.Tags, errorCode int16) {
	for _, c := range calls {
		if _, found := c.call.In(asked); found {
			c.call.Refuse(answers, errorCode, kerr.TypedErrorForCode(errorCode).Error())
		}
	}
}

// decodeStrictly refuses unknown fields, so that a newer client's option is never ignored.
func decodeStrictly(text []byte, into any) *failure {
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.DisallowUnknownFields()
	decoder.UseNumber()
	if err := decoder.Decode(into); err != nil {
		return fail(kerr.InvalidRequest, "cannot read the JSON: %.300s", err)
	}
	if len(bytes.TrimSpace(text[decoder.InputOffset():])) > 0 {
		return fail(kerr.InvalidRequest, "cannot read the JSON: text follows its end")
	}
	return nil
}
