package rest

import (
	"bytes"
	"encoding/json"
	"encoding/json/jsontext"
	"errors"
	"fmt"
	"iter"
	"mime"
	"net/http"
	"strconv"
	"strings"

	"kaas/internal/limits"
	"kaas/internal/text"
	"kaas/internal/transfer"
	"kaas/meta"
	"kaas/registry"
	"kaas/registry/format"
	"kaas/registry/state"
)

// subject returns the subject in the path, in the context of the path. It is the context itself for
// a route without a subject.
func (c *call) subject() string { return state.Qualify(c.context, c.variables[0]) }

// subjectParameter is subject for the routes that begin with an id.
func (c *call) subjectParameter() string { return state.Qualify(c.context, c.query.Get("subject")) }

// subjectPrefix returns the parameter, or fallback if neither it nor the path selects a context.
func (c *call) subjectPrefix(fallback string) string {
	if !c.query.Has("subjectPrefix") && !c.inContext {
		return fallback
	}
	prefix := c.query.Get("subjectPrefix")
	if c.inContext {
		prefix = strings.TrimPrefix(prefix, registry.AnyContext)
	}
	return state.Qualify(c.context, prefix)
}

func (c *call) flag(name string) bool { return strings.EqualFold(c.query.Get(name), "true") }

func (c *call) filter() registry.Filter {
	switch {
	case c.flag("deletedOnly"):
		return registry.OnlyDeleted
	case c.flag("deleted"):
		return registry.WithDeleted
	}
	return registry.Live
}

func (c *call) version() (int32, error) {
	text := strings.TrimSpace(c.variables[1])
	if strings.EqualFold(text, "latest") {
		return state.Latest, nil
	}
	number, err := strconv.ParseInt(text, 10, 32)
	if err != nil || number < 1 && number != state.Latest {
		return 0, registry.InvalidVersion(text)
	}
	return int32(number), nil
}

func (c *call) id() (int32, error) {
	id, err := strconv.ParseInt(c.variables[0], 10, 32)
	if err != nil {
		return 0, failure(http.StatusNotFound, "HTTP 404 Not Found. %.60q is not the id of a schema.", c.variables[0])
	}
	return int32(id), nil
}

// page applies the parameters offset and limit. A negative limit means none, as does 0.
func page[T any](c *call, items iter.Seq[T]) (iter.Seq[T], error) {
	var numbers [2]int
	for i, name := range [...]string{"offset", "limit"} {
		text := c.query.Get(name)
		if text == "" {
			continue
		}
		var err error
		if numbers[i], err = strconv.Atoi(text); err != nil {
			return nil, failure(http.StatusBadRequest, "The parameter %s must be a number, and is %.60q.", name, text)
		}
	}
	return func(yield func(T) bool) {
		offset, limit := numbers[0], numbers[1]
		for item := range items {
			if offset > 0 {
				offset--
				continue
			}
			if !yield(item) || limit == 1 {
				return
			}
			limit = max(limit-1, 0)
		}
	}, nil
}

// checkContentType refuses what an HTML form can send. Some clients send no type.
func (c *call) checkContentType() error {
	header := c.r.Header.Get("Content-Type")
	mediaType, _, _ := mime.ParseMediaType(header) // An invalid type is returned as "".
	if header == "" || mediaType == "application/octet-stream" || isJSON(mediaType) {
		return nil
	}
	return failure(http.StatusUnsupportedMediaType, "HTTP 415 Unsupported Media Type. Send the header "+
		"\"Content-Type: %s\", and not %.100q.", typeV1, header)
}

func (c *call) readBody() (body []byte, err error) {
	body, c.body, err = c.Service.ReadBody(c.w, c.r)
	switch {
	case errors.Is(err, transfer.ErrTooLarge):
		return nil, failure(state.CodeTooLarge, "The request has more than %d bytes. A schema may have %d.",
			limits.RegistryRequestBytes, limits.RegistrySchemaBytes)
	case errors.Is(err, transfer.ErrNoMemory):
		return nil, failure(state.CodeTimeout, "The schema registry did not finish in time. Try again. Cause: %v.", err)
	case errors.Is(err, transfer.ErrTooSlow):
		return nil, failure(http.StatusRequestTimeout, "The request was too slow: %v. Try again.", err)
	case err != nil:
		return nil, failure(http.StatusBadRequest, "The body of the request cannot be read: %v.", err)
	}
	return bytes.TrimSpace(text.TrimMark(body)), nil
}

// decodeBody ignores unknown members.
func (c *call) decodeBody(into any) error {
	if err := c.checkContentType(); err != nil {
		return err
	}
	body, err := c.readBody()
	if err != nil {
		return err
	}
	if len(body) == 0 || string(body) == "null" {
		return failure(state.CodeInvalidRequest, "The request needs a JSON object as its body.")
	}
	return decode("", body, into)
}

// decode takes the name of the member that has the data, or "" for the whole body.
func decode(member string, data []byte, into any) error {
	if data == nil {
		return nil
	}
	err := json.Unmarshal(data, into)
	if mismatch, ok := errors.AsType[*json.UnmarshalTypeError](err); ok {
		place := "its body, which must be an object"
		if member = strings.Trim(member+"."+mismatch.Field, "."); member != "" {
			place = fmt.Sprintf("the member %.200q", member)
		}
		if member == "schema" {
			place += ", which takes the schema's text as a string"
		}
		return failure(http.StatusBadRequest, "The request has a JSON %.60s that does not fit %s.", mismatch.Value, place)
	}
	if err != nil {
		return failure(http.StatusBadRequest, "The request is not valid JSON: %.300v.", err)
	}
	return nil
}

// checkContractSize comes before lists and maps are decoded, which take many times their size in JSON.
func checkContractSize(members ...json.RawMessage) error {
	size := 0
	for _, member := range members {
		size += len(member)
	}
	if size > limits.RegistryContractBytes {
		return failure(state.CodeTooLarge, "The references, metadata and rules have %d bytes, and the limit is %d.",
			size, limits.RegistryContractBytes)
	}
	return nil
}

// number is an integer that may stand in quotes, as scripts and templates often send it.
type number int32

// UnmarshalJSONFrom is called by encoding/json.
func (n *number) UnmarshalJSONFrom(decoder *jsontext.Decoder) error {
	return meta.DecodeField(decoder, func(data []byte) error {
		return json.Unmarshal(unquoted(data), (*int32)(n))
	})
}

// unquoted returns the JSON value inside a string, or else its argument.
func unquoted(value json.RawMessage) json.RawMessage {
	if len(value) > 2 && value[0] == '"' && json.Valid(value[1:len(value)-1]) {
		return value[1 : len(value)-1]
	}
	return value
}

func isAbsent(value json.RawMessage) bool { return value == nil || string(value) == "null" }

func isEmptyList(value json.RawMessage) bool {
	return isAbsent(value) || value[0] == '[' && string(bytes.TrimSpace(value[1:])) == "]"
}

func decodeReferences(data []byte) (references []state.Reference, err error) {
	var sent []struct {
		Name    string `json:"name"`
		Subject string `json:"subject"`
		Version number `json:"version"`
	}
	err = decode("references", data, &sent)
	for _, r := range sent {
		references = append(references, state.Reference{Name: r.Name, Subject: r.Subject, Version: int32(r.Version)})
	}
	return references, err
}

// schemaRequest reads the body of a registration, a lookup or a check.
func (c *call) schemaRequest() (r registry.Request, err error) {
	var body struct {
		Schema     string          `json:"schema"`
		Type       format.Type     `json:"schemaType"`
		Version    number          `json:"version"`
		ID         *number         `json:"id"`
		References json.RawMessage `json:"references"`
		Metadata   json.RawMessage `json:"metadata"`
		RuleSet    json.RawMessage `json:"ruleSet"`

		TagsToAdd     json.RawMessage `json:"schemaTagsToAdd"`
		TagsToRemove  json.RawMessage `json:"schemaTagsToRemove"`
		PropagateTags json.RawMessage `json:"propagateSchemaTags"`
	}
	if err := c.decodeBody(&body); err != nil {
		return r, err
	}
	if err := checkContractSize(body.References, body.Metadata, body.RuleSet); err != nil {
		return r, err
	}
	r = registry.Request{
		Subject: c.subject(), Content: state.Content{Type: body.Type, Text: body.Schema},
		Version: int32(body.Version), ID: (*int32)(body.ID), Normalize: c.flag("normalize"),
	}
	r.Sender = format.Sender{
		Normalizes:   r.Normalize,
		IsJavaScript: strings.HasPrefix(c.r.Header.Get("Confluent-Client-Version"), "javascript/"),
	}
	r.Tags.Edits = !isEmptyList(body.TagsToAdd) || !isEmptyList(body.TagsToRemove)
	if err := decode("propagateSchemaTags", unquoted(body.PropagateTags), &r.Tags.Propagates); err != nil {
		return r, err
	}
	if r.Content.References, err = decodeReferences(body.References); err != nil {
		return r, err
	}
	if err := decode("metadata", body.Metadata, &r.Content.Metadata); err != nil {
		return r, err
	}
	return r, decode("ruleSet", body.RuleSet, &r.Content.RuleSet)
}
