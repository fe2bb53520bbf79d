package codec

import (
	"bytes"
	"errors"
	"reflect"
	"strings"
	"testing"

	"github.com/twmb/franz-go/pkg/kmsg"

	"kaas/internal/limits"
)

// populate gives every field of a message a value and every list two elements.
func populate(v reflect.Value) {
	switch {
	case v.Type() == tagsType:
	case v.Kind() == reflect.Struct:
		for i := range v.NumField() {
			populate(v.Field(i))
		}
	case v.Kind() == reflect.Slice:
		v.Set(reflect.MakeSlice(v.Type(), 2, 2))
		populate(v.Index(0))
		populate(v.Index(1))
	case v.Kind() == reflect.Pointer:
		change(v)
		populate(v.Elem())
	default:
		change(v)
	}
}

// The layout that is derived from kmsg ends where each request ends, in every version.
func TestScannerFollowsEveryRequest(t *testing.T) {
	t.Parallel()
	for key := range int16(kmsg.MaxKey + 1) {
		for _, populated := range []bool{false, true} {
			message := kmsg.RequestForKey(key)
			if message == nil {
				continue
			}
			if populated {
				populate(reflect.ValueOf(message).Elem())
			}
			for version := range message.MaxVersion() + 1 {
				message.SetVersion(version)
				s := scanner{rest: append(message.AppendTo(nil), "end"...), flexible: message.IsFlexible()}
				if s.value(requestLayout(key, version), 0); string(s.rest) != "end" {
					t.Errorf("%s v%d, populated %v: %q is left", kmsg.NameForKey(key), version, populated, s.rest)
				}
			}
		}
	}
}

func TestLimitsOfARequest(t *testing.T) {
	t.Parallel()
	name := func(n int) string { return strings.Repeat("x", n) }
	groups := func(groups ...string) kmsg.Request { return &kmsg.DescribeGroupsRequest{Version: 5, Groups: groups} }
	elect := func(topic string, partitions int) kmsg.Request {
		return &kmsg.ElectLeadersRequest{Version: 2, Topics: []kmsg.ElectLeadersRequestTopic{{Topic: topic, Partitions: make([]int32, partitions)}}}
	}
	tagged := &kmsg.MetadataRequest{Version: 9, Topics: make([]kmsg.MetadataRequestTopic, limits.RequestEntries/2+1)}
	tagged.Topics[0].UnknownTags.Set(7, nil)
	for i := range tagged.Topics {
		tagged.Topics[i] = tagged.Topics[0]
	}
	for i, c := range []struct {
		request kmsg.Request
		refusal string
	}{
		{groups("a", name(32_767)), ""},
		{groups("a", "long"), "Groups has 32768 bytes"},
		{groups("longer"), "at most 32767"},
		{&kmsg.ConsumerGroupHeartbeatRequest{Version: 1, RackID: new("long")}, "RackID"},
		{&kmsg.SyncGroupRequest{Version: 5, GroupAssignment: []kmsg.SyncGroupRequestGroupAssignment{{MemberAssignment: make([]byte, 1<<20)}}}, ""},
		{groups(make([]string, limits.RequestEntries)...), ""},
		{groups(make([]string, limits.RequestEntries+1)...), "262144 list entries"},
		{elect(name(249), limits.MaxPartitionsPerBroker), ""},
		{elect(name(32_767), 1_000), ""},
		{elect(name(32_767), 3_000), "too many entries in Partitions"},
		{tagged, "tagged fields"},
	} {
		into := kmsg.RequestForKey(c.request.Key())
		into.SetVersion(c.request.GetVersion())
		body := c.request.AppendTo(nil) // which encodes no string above the limit
		for short, n := range map[string]int{"long": 32_768, "longer": 1<<16 + 1} {
			body = bytes.ReplaceAll(body, AppendText(nil, short, true), AppendText(nil, name(n), true))
		}
		err := decodeBody(into, body)
		if c.refusal == "" && err != nil || c.refusal != "" && (!errors.Is(err, ErrMalformed) || !strings.Contains(err.Error(), c.refusal)) {
			t.Errorf("case %d: %v, want %q", i, err, c.refusal)
		}
	}
}
