package cli

import (
	"bytes"
	"encoding/json"
	"errors"
	"reflect"
	"strings"
	"testing"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kgo"

	"kaas/console/records"
	"kaas/internal/testkit/testutil"
	"kaas/registry/serde"
)

func decodedJSON(f *records.Field) (json.RawMessage, *jsonSchema) {
	switch d := f.Decoded; {
	case d == nil:
		return nil, nil
	case d.SchemaID == 0:
		return d.JSON, nil
	default:
		return d.JSON, &jsonSchema{d.SchemaID, d.Format}
	}
}

func toJSON(data []byte) (text *string, binary []byte) {
	if data != nil && utf8.Valid(data) {
		return new(string(data)), nil
	}
	return nil, data
}

// encodeRecord is the reference for appendRecord.
func encodeRecord(m *message) jsonRecord {
	j := jsonRecord{Topic: m.Topic, Partition: m.Partition, Offset: m.Offset, TimestampMs: m.TimestampMs, Headers: []jsonHeader{}, DeliveryCount: m.deliveryCount}
	j.Key, j.KeyBase64 = toJSON(m.Key.Raw)
	j.Value, j.ValueBase64 = toJSON(m.Value.Raw)
	j.DecodedKey, j.KeySchema = decodedJSON(&m.Key)
	j.DecodedValue, j.ValueSchema = decodedJSON(&m.Value)
	if problem := m.Problem(); problem != nil {
		j.DecodeError = problem.Error()
	}
	if invalid := m.Invalid(); invalid != nil {
		j.Invalid = invalid.Error()
	}
	for _, h := range m.Headers {
		text, binary := toJSON(h.Value)
		j.Headers = append(j.Headers, jsonHeader{string(h.Key), text, binary})
	}
	return j
}

func TestRecordsAreWrittenAsByEncodingJSON(t *testing.T) {
	t.Parallel()
	for i, data := range [][]byte{nil, {}, []byte("a\n\x00\b\x7f<&\"\\é\u2028\u2029\ufffd"), {0xff, 'a'}} {
		headers := []kgo.RecordHeader{{Key: string(data), Value: data}, {}}
		m := message{deliveryCount: int32(i)}
		m.read(&kgo.Record{Topic: "t", Partition: 3, Offset: 1 << 40, Key: data, Value: data, Headers: headers[:i%3]})
		for _, change := range []func(){
			func() {},
			func() { m.read(&kgo.Record{Headers: headers}) },
			func() { m.Key.Problem = errors.New("bad " + string(data)) },
			func() { m.Value.Misfit = &serde.Misfit{Subject: string(data), Reason: errors.New("bad")} },
			func() { m.Key.Decoded = &serde.Decoded{JSON: []byte(`{"a":"<"}`)} },
			func() { m.Value.Decoded = &serde.Decoded{JSON: []byte("[\"\u2028\"]"), SchemaID: 7, Format: "avro"} },
		} {
			change()
			var want bytes.Buffer
			testutil.Must(t, newJSONEncoder(&want, false).Encode(encodeRecord(&m)))
			if got := appendRecord(nil, &m); string(got) != want.String() {
				t.Errorf("got  %+q\nwant %+q", got, want.String())
			}
		}
	}
}

func TestUsualJSONLinesAreReadAsOthers(t *testing.T) {
	t.Parallel()
	names := strings.Fields("topic partition offset key keyBase64 valueBase64 headers Key other")
	values := strings.Fields(`null "" "a" "YQ==" "YR==" "YQ" "YQ\n==" 1 1.0 4294967296 true {} [] [null] [[]] [{}]
		[{"key":"k","value":"v"},{"key":"l","value":null,"valueBase64":"/w=="}] [{"key":1}] [{"value":"","valueBase64":""}]`)
	var p producer
	usual := 0
	for _, name := range names {
		for _, value := range values {
			for _, own := range values {
				line := []byte(`{"` + name + `":` + value + `,"value":` + own + `}`)
				if !p.readUsualJSONLine(line) {
					continue
				}
				usual++
				if want, err := p.readJSONLine(t.Context(), line); err != nil || !reflect.DeepEqual(&p.current, want) {
					t.Errorf("%s is read as %+v, want %+v, %v", line, p.current, want, err)
				}
			}
		}
	}
	if usual == 0 {
		t.Error("no line takes the shortcut")
	}
}
