package registry

import (
	"bytes"
	"context"
	"strings"
	"sync"

	"kaas/internal/limits"
	"kaas/internal/transfer"
	"kaas/registry/format"
	"kaas/registry/state"
)

// Formatted returns the text of a schema that the caller has read, for the parameter "format". A
// format can include the text of references, so the caller must be allowed to read those.
//
// All responses in progress share the text. The caller sends it, and then closes the response.
func (r *Response) Formatted(ctx context.Context, c Caller, schema *state.Schema, name string) (state.Quoted, error) {
	ctx, cancel := context.WithTimeout(ctx, limits.RegistryRequestTime)
	defer cancel()
	w := r.service.newWorker(ctx)
	defer w.close()
	held := w.memory.responses.Hold()
	err := w.run(w.Service.image(), func() (err error) {
		r.rendering, err = w.render(c, schema, name, held)
		return err
	})
	if err != nil || r.rendering.held != held {
		held.Release()
	}
	if err != nil {
		return state.Quoted{}, err
	}
	return r.rendering.text, nil
}

func (w *worker) render(c Caller, schema *state.Schema, name string, held *transfer.Hold) (*rendering, error) {
	closure, err := w.closureFor(c, schema.Context, schema.References)
	if err != nil {
		return nil, err
	}
	if schema.Type == format.Protobuf {
		name = strings.ToLower(name)
	}
	key := renderingKey{keyOf(schema.Sum(), closure), name}
	if shared := w.renderings.get(key); shared != nil {
		return shared, nil
	}
	parsed, err := w.parseStored(schema)
	if err != nil {
		return nil, err
	}
	text, err := parsed.Formatted(name)
	if err != nil {
		return nil, invalid(err)
	}
	made := &rendering{key: key, text: state.Quote(text)}
	if stored := schema.Quoted(); bytes.Equal(made.text.JSON, stored.JSON) {
		made.text = stored
	} else {
		if err := w.keep(held, int64(cap(made.text.JSON))); err != nil {
			return nil, err
		}
		made.held = held
	}
	return w.renderings.put(made), nil
}

type renderingKey struct {
	schema state.Sum
	format string
}

// rendering is a schema in a format.
type rendering struct {
	key  renderingKey
	text state.Quoted
	// held is nil if the text is the stored one.
	held *transfer.Hold
	// responses belongs to the lock of renderings.
	responses int
}

// renderings has those that are being sent.
type renderings struct {
	mu sync.Mutex
	// +checklocks:mu
	byKey map[renderingKey]*rendering
}

// get returns nil, or a rendering that the caller releases.
func (all *renderings) get(key renderingKey) *rendering {
	all.mu.Lock()
	defer all.mu.Unlock()
	r := all.byKey[key]
	if r != nil {
		r.responses++
	}
	return r
}

// put is get that adds the rendering, unless another request was faster.
func (all *renderings) put(r *rendering) *rendering {
	all.mu.Lock()
	defer all.mu.Unlock()
	if first := all.byKey[r.key]; first != nil {
		r = first
	}
	all.byKey[r.key] = r
	r.responses++
	return r
}

func (all *renderings) release(r *rendering) {
	all.mu.Lock()
	defer all.mu.Unlock()
	r.responses--
	if r.responses == 0 {
		delete(all.byKey, r.key)
		r.held.Release()
	}
}
