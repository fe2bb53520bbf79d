package extension

import (
	"context"
	"errors"
	"testing"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// broker passes a request and its response through their encodings.
type broker func(asked, answers *kmsg.Tags)

func (b broker) Request(_ context.Context, request kmsg.Request) (kmsg.Response, error) {
	request.SetVersion(request.MaxVersion())
	received := kmsg.RequestForKey(request.Key())
	received.SetVersion(request.GetVersion())
	if err := received.ReadFrom(request.AppendTo(nil)); err != nil {
		return nil, err
	}
	sent := received.ResponseKind()
	switch received := received.(type) {
	case *kmsg.DescribeConfigsRequest:
		b(&received.UnknownTags, &sent.(*kmsg.DescribeConfigsResponse).UnknownTags)
	case *kmsg.IncrementalAlterConfigsRequest:
		b(&received.UnknownTags, &sent.(*kmsg.IncrementalAlterConfigsResponse).UnknownTags)
	}
	response := request.ResponseKind()
	return response, response.ReadFrom(sent.AppendTo(nil))
}

func TestAsk(t *testing.T) {
	for _, call := range []Call{ListResources, WriteResources, ListClients} {
		echo := broker(func(asked, answers *kmsg.Tags) {
			question, _ := call.In(asked)
			call.Answer(answers, string(question))
		})
		if got, err := Ask[string](t.Context(), echo, call, 7); got != "7" || err != nil {
			t.Errorf("call %x: %q, %v", call, got, err)
		}
		busy := broker(func(_, answers *kmsg.Tags) { call.Refuse(answers, kerr.RequestTimedOut.Code, "busy") })
		if _, err := Ask[string](t.Context(), busy, call, 7); !errors.Is(err, kerr.RequestTimedOut) {
			t.Errorf("call %x, refused: %v", call, err)
		}
		if _, err := Ask[string](t.Context(), broker(func(_, _ *kmsg.Tags) {}), call, 7); !errors.Is(err, ErrUnknown) {
			t.Errorf("call %x, unknown: %v", call, err)
		}
	}
}
