package schemalog

import (
	"errors"
	"slices"

	"github.com/twmb/franz-go/pkg/kbin"

	"kaas/registry"
)

// The bodies of peer.Schemas. A reader ignores bytes after the fields that it knows.
// docs/dev/formats/peer.md describes them.

// A request begins with its action.
const (
	actionFetch  = 1
	actionWatch  = 2
	actionSubmit = 3
)

var errMalformed = errors.New("a message of another broker's schema registry is malformed")

// errorKinds gives the errors their numbers in a response. 0 is success.
func errorKinds() []error {
	return []error{nil, registry.ErrNoLeader, registry.ErrStorage, registry.ErrReadOnly, registry.ErrTooLarge}
}

// encodeAnswer takes a body, or an error that wraps a failure.
func encodeAnswer(body []byte, err error) []byte {
	f, ok := errors.AsType[*failure](err)
	if !ok {
		return append([]byte{0}, body...)
	}
	b := kbin.AppendBool([]byte{byte(slices.Index(errorKinds(), f.kind))}, f.repeat)
	return kbin.AppendCompactString(b, f.detail)
}

func decodeAnswer(response []byte) (body []byte, err error) {
	r := kbin.Reader{Src: response}
	code := int(r.Int8())
	if r.Ok() && code == 0 {
		return r.Src, nil
	}
	f := &failure{kind: registry.ErrStorage, repeat: r.Bool(), detail: r.CompactString()}
	if !r.Ok() {
		return nil, failed(registry.ErrStorage, "%v", errMalformed)
	}
	if kinds := errorKinds(); code > 0 && code < len(kinds) {
		f.kind = kinds[code]
	}
	return nil, f
}

func encodePosition(b []byte, at position) []byte {
	b = kbin.AppendUuid(b, at.log)
	b = kbin.AppendInt64(b, at.end)
	b = kbin.AppendInt64(b, at.lastOffset)
	return kbin.AppendUint32(b, at.lastCRC)
}

func decodePosition(body []byte) (position, error) {
	r := kbin.Reader{Src: body}
	at := position{log: r.Uuid(), end: r.Int64(), lastOffset: r.Int64(), lastCRC: r.Uint32()}
	if !r.Ok() {
		return position{}, errMalformed
	}
	return at, nil
}

func encodeChunk(c *chunk) []byte {
	b := kbin.AppendUuid(nil, c.log)
	b = kbin.AppendBool(b, c.restart)
	b = kbin.AppendInt64(b, c.next)
	b = kbin.AppendInt64(b, c.end)
	b = kbin.AppendArrayLen(b, len(c.losses))
	for _, l := range c.losses {
		b = kbin.AppendInt64(b, l.lastOffset)
		b = kbin.AppendCompactString(b, l.cause)
	}
	return kbin.AppendBytes(b, c.batches)
}

func decodeChunk(body []byte) (chunk, error) {
	r := kbin.Reader{Src: body}
	c := chunk{log: r.Uuid(), restart: r.Bool(), next: r.Int64(), end: r.Int64()}
	for n := r.ArrayLen(); n > 0 && r.Ok(); n-- {
		c.losses = append(c.losses, loss{r.Int64(), r.CompactString()})
	}
	c.batches = r.Bytes()
	if !r.Ok() {
		return chunk{}, errMalformed
	}
	return c, nil
}
