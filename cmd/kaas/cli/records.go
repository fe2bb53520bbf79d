package cli

import (
	"bytes"
	"encoding/base64"
	"encoding/json"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"strconv"
	"strings"
	"unicode/utf8"

	"github.com/twmb/franz-go/pkg/kgo"

	"kaas/internal/jsontree"
	"kaas/meta"
	"kaas/registry/serde"
)

// jsonRecord is a line of produce --input json, as appendRecord writes it for consume -o json. Bytes
// that are not UTF-8 go into the Base64 field, and the plain field is null.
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
	// Invalid says why the record does not fit the subjects of its topic.
	Invalid string `json:"invalid,omitempty"`
}

type jsonSchema struct {
	ID     int    `json:"id"`
	Format string `json:"format"`
}

type jsonHeader struct {
	Key         string  `json:"key"`
	Value       *string `json:"value"`
	ValueBase64 []byte  `json:"valueBase64,omitempty"`
}

func fromJSON(text *string, binary []byte) []byte {
	if text != nil {
		return append([]byte{}, *text...)
	}
	return binary
}

// appendRecord writes what encoding/json makes of a jsonRecord, in a quarter of the time.
func appendRecord(line []byte, m *message) []byte {
	line = appendText(append(line, `{"topic":`...), m.Topic)
	line = strconv.AppendInt(append(line, `,"partition":`...), int64(m.Partition), 10)
	line = strconv.AppendInt(append(line, `,"offset":`...), m.Offset, 10)
	line = strconv.AppendInt(append(line, `,"timestampMs":`...), m.TimestampMs, 10)
	line = appendBytes(line, "key", m.Key.Raw)
	line = appendBytes(line, "value", m.Value.Raw)
	line = append(line, `,"headers":[`...)
	for i, h := range m.Headers {
		if i > 0 {
			line = append(line, ',')
		}
		line = appendText(append(line, `{"key":`...), h.Key)
		line = append(appendBytes(line, "value", h.Value), '}')
	}
	line = append(line, ']')
	if m.deliveryCount != 0 {
		line = strconv.AppendInt(append(line, `,"deliveryCount":`...), int64(m.deliveryCount), 10)
	}
	line = appendDecoded(line, `,"decodedKey":`, m.Key.Decoded)
	line = appendDecoded(line, `,"decodedValue":`, m.Value.Decoded)
	line = appendSchema(line, `,"keySchema":`, m.Key.Decoded)
	line = appendSchema(line, `,"valueSchema":`, m.Value.Decoded)
	if problem := m.Problem(); problem != nil {
		line = appendText(append(line, `,"decodeError":`...), problem.Error())
	}
	if invalid := m.Invalid(); invalid != nil {
		line = appendText(append(line, `,"invalid":`...), invalid.Error())
	}
	if bytes.Contains(line, []byte("\xe2\x80")) { // JavaScript ends a line at these
		line = bytes.ReplaceAll(line, []byte("\u2028"), []byte(`\u2028`))
		line = bytes.ReplaceAll(line, []byte("\u2029"), []byte(`\u2029`))
	}
	return append(line, '}', '\n')
}

func appendText[T string | []byte](line []byte, text T) []byte {
	line, _ = jsontext.AppendQuote(line, text) // it has replaced the bytes that are not UTF-8
	return line
}

func appendBytes(line []byte, name string, data []byte) []byte {
	line = append(append(append(line, `,"`...), name...), `":`...)
	switch {
	case data == nil:
		return append(line, "null"...)
	case utf8.Valid(data):
		return appendText(line, data)
	}
	line = append(append(append(line, `null,"`...), name...), `Base64":"`...)
	return append(base64.StdEncoding.AppendEncode(line, data), '"')
}

// appendDecoded relies on the decoders to return compact JSON.
func appendDecoded(line []byte, opening string, d *serde.Decoded) []byte {
	if d == nil || len(d.JSON) == 0 {
		return line
	}
	return append(append(line, opening...), d.JSON...)
}

func appendSchema(line []byte, opening string, d *serde.Decoded) []byte {
	if d == nil || d.SchemaID == 0 {
		return line
	}
	line = append(append(line, opening...), `{"id":`...)
	line = append(strconv.AppendInt(line, int64(d.SchemaID), 10), `,"format":`...)
	return append(appendText(line, d.Format), '}')
}

// readUsualJSONLine is a shortcut for a line as appendRecord writes it without a schema. It sets
// p.current. It leaves other lines, and so all errors, to readJSONLine, which takes six times as long.
func (p *producer) readUsualJSONLine(line []byte) (ok bool) {
	v, err := p.parser.Parse(line)
	if err != nil || v.Kind != jsontree.Object || v.Member("value") == nil {
		return false
	}
	r := &p.current
	r.Key, r.Value, r.Headers = nil, nil, nil
	for _, member := range v.Items {
		switch member.Name {
		case "topic":
			ok = member.Kind == jsontree.String
		case "partition", "deliveryCount":
			ok = isInteger(member, 32)
		case "offset", "timestampMs":
			ok = isInteger(member, 64)
		case "key", "keyBase64":
			ok = setBytes(&r.Key, member)
		case "value", "valueBase64":
			ok = setBytes(&r.Value, member)
		case "headers":
			r.Headers, ok = usualHeaders(member)
		default:
			ok = false
		}
		if !ok {
			return false
		}
	}
	return true
}

func isInteger(v *jsontree.Value, bits int) bool {
	_, err := strconv.ParseInt(v.Text, 10, bits)
	return v.Kind == jsontree.Number && err == nil
}

// setBytes takes the member with the text or the one in Base64, but not both.
func setBytes(data *[]byte, member *jsontree.Value) (ok bool) {
	if member.Kind != jsontree.String || *data != nil {
		return member.Kind == jsontree.Null
	}
	if !strings.HasSuffix(member.Name, "Base64") {
		*data = append([]byte{}, member.Text...)
		return true
	}
	decoded, err := base64.StdEncoding.Strict().DecodeString(member.Text)
	*data = decoded
	return err == nil && base64.StdEncoding.EncodedLen(len(decoded)) == len(member.Text)
}

func usualHeaders(list *jsontree.Value) (headers []kgo.RecordHeader, ok bool) {
	for _, item := range list.Items {
		var header kgo.RecordHeader
		for _, member := range item.Items {
			switch {
			case member.Name == "key" && member.Kind == jsontree.String:
				header.Key = strings.Clone(member.Text)
			case member.Name != "value" && member.Name != "valueBase64", !setBytes(&header.Value, member):
				return nil, false
			}
		}
		if item.Kind != jsontree.Object {
			return nil, false
		}
		headers = append(headers, header)
	}
	return headers, list.Kind == jsontree.Array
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
