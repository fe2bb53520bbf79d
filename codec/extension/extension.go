// Package extension carries the calls that only kaas knows in a tagged field of Kafka's requests.
//
// A call that reads is a DescribeConfigs v4 without resources, and one that writes is an
// IncrementalAlterConfigs v1 without resources. So it has the login, quotas and memory limits of its
// connection, and passes through proxies. A broker that does not know the tag skips it and changes
// nothing, and the caller sees that the response lacks the tag. Calls and results are JSON.
package extension

import (
	"context"
	"encoding/json"
	"errors"
	"fmt"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kmsg"
)

// Call is the tag of a call, in the request and in its response. Kafka counts its own tags from 0.
type Call uint32

// The calls.
const (
	ListResources  Call = 0x6b00 // admin/resourceapi
	WriteResources Call = 0x6b01 // admin/resourceapi
	ListClients    Call = 0x6b02 // broker/traffic
)

// ErrUnknown is returned by Ask if the broker does not know the call.
var ErrUnknown = errors.New("the broker is not kaas, or a release of kaas without this feature")

// Error is a refusal with one of Kafka's error codes.
type Error struct {
	Code    int16  `json:"code"`
	Message string `json:"message"`
}

func (e *Error) Error() string { return e.Message }

// Unwrap returns the error of the code.
func (e *Error) Unwrap() error { return kerr.ErrorForCode(e.Code) }

type answer[T any] struct {
	Result T      `json:"result,omitzero"`
	Error  *Error `json:"error,omitempty"`
}

// Ask makes a call of one broker. A *kgo.Client would drop a request without resources, so to is a
// *kgo.Broker. A refusal of the whole call is an *Error.
func Ask[T any](ctx context.Context, to kmsg.Requestor, call Call, question any) (T, error) {
	var reply answer[T]
	text, err := json.Marshal(question)
	if err != nil {
		return reply.Result, err
	}
	tags, err := call.send(ctx, to, text)
	if err != nil {
		return reply.Result, err
	}
	text, known := call.In(tags)
	if !known {
		return reply.Result, ErrUnknown
	}
	if err := json.Unmarshal(text, &reply); err != nil {
		return reply.Result, fmt.Errorf("cannot read the broker's answer: %w", err)
	}
	if reply.Error != nil {
		return reply.Result, reply.Error
	}
	return reply.Result, nil
}

func (c Call) send(ctx context.Context, to kmsg.Requestor, question []byte) (*kmsg.Tags, error) {
	if c == WriteResources {
		request := kmsg.NewPtrIncrementalAlterConfigsRequest()
		request.UnknownTags.Set(uint32(c), question)
		response, err := request.RequestWith(ctx, to)
		if err != nil {
			return nil, err
		}
		return &response.UnknownTags, nil
	}
	request := kmsg.NewPtrDescribeConfigsRequest()
	request.UnknownTags.Set(uint32(c), question)
	response, err := request.RequestWith(ctx, to)
	if err != nil {
		return nil, err
	}
	return &response.UnknownTags, nil
}

// In returns the JSON that the tagged fields of a message hold for the call.
func (c Call) In(tags *kmsg.Tags) (text []byte, found bool) {
	tags.Each(func(tag uint32, value []byte) {
		if tag == uint32(c) {
			text, found = value, true
		}
	})
	return text, found
}

// Answer puts the result into the tagged fields of a response.
func (c Call) Answer(tags *kmsg.Tags, result any) {
	c.set(tags, answer[any]{Result: result})
}

// Refuse puts an error into the tagged fields of a response.
func (c Call) Refuse(tags *kmsg.Tags, code int16, message string) {
	c.set(tags, answer[any]{Error: &Error{code, message}})
}

func (c Call) set(tags *kmsg.Tags, reply answer[any]) {
	text, err := json.Marshal(reply)
	if err != nil {
		c.Refuse(tags, kerr.UnknownServerError.Code, "cannot encode the answer: "+err.Error())
		return
	}
	tags.Set(uint32(c), text)
}
