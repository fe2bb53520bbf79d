package rest

import (
	"bytes"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"iter"
	"net/http"
	"slices"
	"strconv"
	"strings"

	"kaas/internal/transfer"
	"kaas/registry"
	"kaas/registry/state"
)

// The media types of the API. They have the same content.
const (
	typeV1          = "application/vnd.schemaregistry.v1+json"
	typeUnversioned = "application/vnd.schemaregistry+json"
	typeJSON        = "application/json"
)

func isJSON(mediaType string) bool {
	return mediaType == typeV1 || mediaType == typeUnversioned || mediaType == typeJSON
}

// responseType returns the first of the API's types that the client accepts, or typeV1.
func responseType(r *http.Request) string {
	for _, header := range r.Header["Accept"] {
		for accepted := range strings.SplitSeq(header, ",") {
			accepted, _, _ = strings.Cut(accepted, ";")
			if accepted = strings.TrimSpace(accepted); isJSON(accepted) {
				return accepted
			}
		}
	}
	return typeV1
}

// setHeaders keeps a browser from taking a schema for a page. A negative length is unknown.
func setHeaders(w http.ResponseWriter, mediaType string, length int) {
	header := w.Header()
	values := []string{mediaType, "nosniff", strconv.Itoa(length)}
	header["Content-Type"] = values[0:1:1]
	header["X-Content-Type-Options"] = values[1:2:2]
	if length >= 0 {
		header["Content-Length"] = values[2:3:3]
	}
}

// write reports whether the client is still there. If it is not, nobody is left to tell.
func write(w http.ResponseWriter, data []byte) bool {
	_, err := w.Write(data)
	return err == nil
}

// unknownLength is that of a list.
const unknownLength = -1

// begin comes before the first write, from which on the client decides how long the request takes.
// The caller calls end after the last.
func (c *call) begin(length int) (end func()) {
	c.body.Release()
	setHeaders(c.w, responseType(c.r), length)
	if length != unknownLength && length <= transfer.SmallBytes {
		return func() {}
	}
	return transfer.WatchResponse(c.w, c.r, c.response.IsNeeded)
}

// send answers with bytes of its own, followed by parts that are counted elsewhere.
func (c *call) send(own []byte, shared ...[]byte) error {
	c.sendWithStatus(http.StatusOK, own, shared...)
	return nil
}

func (c *call) sendWithStatus(status int, own []byte, shared ...[]byte) {
	c.response.Count(cap(own))
	length := len(own)
	for _, part := range shared {
		length += len(part)
	}
	end := c.begin(length)
	defer end()
	if status != http.StatusOK {
		c.w.WriteHeader(status)
	}
	connected := write(c.w, own)
	for _, part := range shared {
		connected = connected && write(c.w, part)
	}
}

func (c *call) sendJSON(value any) error {
	data, err := json.Marshal(value)
	if err != nil {
		return err
	}
	return c.send(data)
}

func (c *call) sendNothing() error {
	c.w.WriteHeader(http.StatusNoContent)
	return nil
}

// sendList sends a page of a list while it is produced, so its length takes no memory. The function
// encode appends an item to a buffer. It can return the item's end separately, to save a copy.
func sendList[T any](c *call, items iter.Seq[T], encode func([]byte, T) (head, tail []byte)) error {
	items, err := page(c, items)
	if err != nil {
		return err
	}
	end := c.begin(unknownLength)
	defer end()
	write(c.w, []byte("["))
	var buffer, tail []byte
	for item := range items {
		buffer, tail = encode(buffer, item)
		if !write(c.w, buffer) || !write(c.w, tail) {
			return nil
		}
		buffer = append(buffer[:0], ',')
	}
	write(c.w, []byte("]"))
	return nil
}

func appendNumber(buffer []byte, number int32) []byte {
	return strconv.AppendInt(buffer, int64(number), 10)
}

// appendString allocates nothing for the usual names.
func appendString(buffer []byte, text string) []byte {
	for _, b := range []byte(text) {
		if b < ' ' || b > '~' || b == '"' || b == '\\' || b == '<' || b == '>' || b == '&' {
			encoded, _ := json.Marshal(text) // A string always has an encoding.
			return append(buffer, encoded...)
		}
	}
	return append(append(append(buffer, '"'), text...), '"')
}

func encodeString(buffer []byte, text string) (head, tail []byte) {
	return appendString(buffer, text), nil
}

// appendPlace begins an object with the subject and the number of a version.
func appendPlace(buffer []byte, v *state.Version) []byte {
	buffer = appendString(append(buffer, `{"subject":`...), v.Subject)
	return appendNumber(append(buffer, `,"version":`...), v.Number)
}

// encodeVersion returns an object whose tail is the schema's stored JSON.
func encodeVersion(buffer []byte, v *state.Version) (head, tail []byte) {
	buffer = appendNumber(append(appendPlace(buffer, v), `,"id":`...), v.Schema.ID)
	buffer = strconv.AppendBool(append(buffer, `,"deleted":`...), v.Deleted)
	return append(buffer, ','), v.Schema.Fields()
}

// sendVersion applies the parameters "format" and "referenceFormat". The members are further ones,
// each with its comma.
func (c *call) sendVersion(v *state.Version, members string) error {
	head, tail := encodeVersion(make([]byte, 0, 80+len(v.Subject)), v)
	head = append(head, members...)
	qualify := strings.EqualFold(c.query.Get("referenceFormat"), "qualified")
	if !qualify && c.query.Get("format") == "" {
		return c.send(head, tail)
	}
	s := v.Schema
	text, err := c.text(s)
	if err != nil {
		return err
	}
	if !qualify {
		return c.send(head, s.FieldsBeforeText(), text.JSON, []byte("}"))
	}
	fields := state.Fields(s.GUID, state.Content{
		Type: s.Type, References: qualifiedReferences(s), Metadata: s.Metadata, RuleSet: s.RuleSet,
	})
	return c.send(append(head, bytes.TrimSuffix(fields, []byte(`""}`))...), text.JSON, []byte("}"))
}

func qualifiedReferences(s *state.Schema) []state.Reference {
	references := slices.Clone(s.References)
	for i := range references {
		references[i].Subject = state.Qualify(s.Context, references[i].Subject)
	}
	return references
}

func (c *call) text(schema *state.Schema) (state.Quoted, error) {
	name := c.query.Get("format")
	if name == "" {
		return schema.Quoted(), nil
	}
	c.body.Release()
	return c.response.Formatted(c.r.Context(), c.caller, schema, name)
}

// sendText answers with nothing but a schema's text.
func (c *call) sendText(schema *state.Schema) error {
	text, err := c.text(schema)
	if err != nil {
		return err
	}
	c.w.Header().Set("Content-Security-Policy", "default-src 'none'; sandbox")
	end := c.begin(text.TextBytes)
	defer end()
	for piece := range text.Pieces() {
		if _, err := io.WriteString(c.w, piece); err != nil {
			break // The client has gone.
		}
	}
	return nil
}

func failure(code int, format string, arguments ...any) error {
	return &registry.Error{Code: code, Message: fmt.Sprintf(format, arguments...)}
}

func (c *call) fail(err error) {
	refusal, ok := errors.AsType[*registry.Error](err)
	if !ok {
		refusal = &registry.Error{Code: http.StatusInternalServerError, Message: err.Error()}
	}
	c.sendWithStatus(encodeError(refusal.Code, refusal.Message))
}

// WriteError sends an error in the API's form. The code begins with the HTTP status.
func WriteError(w http.ResponseWriter, code int, message string) {
	status, body := encodeError(code, message)
	setHeaders(w, typeV1, len(body))
	w.WriteHeader(status)
	write(w, body)
}

// messageBytes is above what the findings of a check take. It cuts off an echo of a huge name.
const messageBytes = 80 << 10

func encodeError(code int, message string) (status int, body []byte) {
	status = code
	for status > 999 {
		status /= 10
	}
	body = strconv.AppendInt([]byte(`{"error_code":`), int64(code), 10)
	body = appendString(append(body, `,"message":`...), message[:min(len(message), messageBytes)])
	return status, append(body, '}')
}
