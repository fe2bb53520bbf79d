package cli

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kgo"

	"kaas/console/records"
	"kaas/meta"
)

// jsonRecord is a line of consume -o json and of produce --input json. Bytes that are not UTF-8 go
// into the Base64 field, and the plain field is null.
type jsonRecord struct {
	Topic       string       `json:"topic"`
	Partition   int32        `json:"partition"`
	Offset      int64        `json:"offset"`
	TimestampMs int64        `json:"timestampMs"`
	Key         *string      `json:"key"`
	KeyBase64   []byte       `json:"keyBase64,omitempty"`
	Value       *string      `json:"value"`
	ValueBase64 []byte       `json:"valueBase64,omitempty"`
	Headers     []jsonHeader `json:"headers"`
	// DeliveryCount is set in a share group.
	DeliveryCount int32 `json:"deliveryCount,omitempty"`
	// These come in addition to the bytes, so that a copy does not change them.
	DecodedKey   json.RawMessage `json:"decodedKey,omitempty"`
	DecodedValue json.RawMessage `json:"decodedValue,omitempty"`
	KeySchema    *jsonSchema     `json:"keySchema,omitempty"`
	ValueSchema  *jsonSchema     `json:"valueSchema,omitempty"`
	DecodeError  string          `json:"decodeError,omitempty"`
}

type jsonSchema struct {
	ID     int    `json:"id"`
	Format string `json:"format"`
}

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

type jsonHeader struct {
	Key         string  `json:"key"`
	Value       *string `json:"value"`
	ValueBase64 []byte  `json:"valueBase64,omitempty"`
}

func toJSON(data []byte) (text *string, binary []byte) {
	if data != nil && utf8.Valid(data) {
		return new(string(data)), nil
	}
	return nil, data
}

func fromJSON(text *string, binary []byte) []byte {
	if text != nil {
		return append([]byte{}, *text...)
	}
	return binary
}

func encodeRecord(m *message) jsonRecord {
	j := jsonRecord{Topic: m.Topic, Partition: m.Partition, Offset: m.Offset, TimestampMs: m.TimestampMs, Headers: []jsonHeader{}, DeliveryCount: m.deliveryCount}
	j.Key, j.KeyBase64 = toJSON(m.Key.Raw)
	j.Value, j.ValueBase64 = toJSON(m.Value.Raw)
	j.DecodedKey, j.KeySchema = decodedJSON(&m.Key)
	j.DecodedValue, j.ValueSchema = decodedJSON(&m.Value)
	if problem := m.Problem(); problem != nil {
		j.DecodeError = problem.Error()
	}
	for _, h := range m.Headers {
		text, binary := toJSON(h.Value)
		j.Headers = append(j.Headers, jsonHeader{string(h.Key), text, binary})
	}
	return j
}

// decodeRecord takes key, value and headers. A tombstone must be written as "value":null, because
// it deletes its key from a compacted topic.
func decodeRecord(line []byte) (*kgo.Record, error) {
	var j jsonRecord
	var present struct{ Value json.RawMessage }
	decoder := json.NewDecoder(bytes.NewReader(line))
	decoder.DisallowUnknownFields()
	err := json.Unmarshal(line, &present)
	if err == nil {
		err = decoder.Decode(&j)
	}
	switch {
	case err != nil:
		return nil, fmt.Errorf(`%w; expected an object such as {"key":"k","value":"v"}`, meta.ExplainType(line, err))
	case present.Value == nil && j.ValueBase64 == nil && j.DecodedValue == nil:
		return nil, errors.New(`it has no "value"; write "value":null for a tombstone`)
	case !utf8.Valid(line):
		return nil, errors.New("it is not UTF-8; put binary data into keyBase64 and valueBase64")
	case j.Key != nil && j.KeyBase64 != nil, j.Value != nil && j.ValueBase64 != nil:
		return nil, errors.New("it has a key or a value both as text and in Base64; remove one of them")
	}
	r := &kgo.Record{Key: fromJSON(j.Key, j.KeyBase64), Value: fromJSON(j.Value, j.ValueBase64)}
	for _, h := range j.Headers {
		r.Headers = append(r.Headers, kgo.RecordHeader{Key: h.Key, Value: fromJSON(h.Value, h.ValueBase64)})
	}
	return r, nil
}
