package codec

import (
	"reflect"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"
)

func TestEncodedBytesBoundsEveryResponse(t *testing.T) {
	t.Parallel()
	for key := range int16(kmsg.MaxKey + 1) {
		response := kmsg.ResponseForKey(key)
		if response == nil {
			continue
		}
		populate(reflect.ValueOf(response).Elem())
		for version := range response.MaxVersion() + 1 {
			response.SetVersion(version)
			if bound, actual := EncodedBytes(response), len(response.AppendTo(nil)); bound < int64(actual) {
				t.Errorf("%s v%d: %d bytes, measured %d", kmsg.NameForKey(key), version, actual, bound)
			}
		}
	}
}

func TestMeasureFollowsEveryKindOfField(t *testing.T) {
	t.Parallel()
	type entry struct {
		Flag         bool
		Name         string
		Numbers      []int32
		Names        []string
		ErrorMessage *string
	}
	const fixed = 1 + 1 + 3*lengthBytes + lengthBytes + 1
	const content = 5 + 3*4 + 2*lengthBytes + 3 + 7
	one := entry{true, "first", []int32{1, 2, 3}, []string{"a", "bc"}, new("message")}
	for want, part := range map[int64]any{
		fixed + content:                   one,
		1 + fixed + content:               &one,
		1 + fixed:                         (*entry)(nil),
		lengthBytes + 3*fixed + 2*content: []entry{one, {}, one},
	} {
		if got := EncodedBytes(part); got != want {
			t.Errorf("%T: %d bytes, want %d", part, got, want)
		}
	}
	size := answerSize{editMessage: func(*string) *string { return new("a longer message") }}
	size.measure(&one)
	if size.longest != len("a longer message") || *one.ErrorMessage != "a longer message" {
		t.Errorf("the longest string has %d bytes, and the message is %q", size.longest, *one.ErrorMessage)
	}
}
