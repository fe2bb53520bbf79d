package registry

import (
	"crypto/sha256"
	"errors"
	"fmt"
	"slices"

	"kaas/internal/limits"
	"kaas/registry/check"
	"kaas/registry/format"
	"kaas/registry/state"
)

// keyOf names a text with its references in the cache.
func keyOf(text state.Sum, closure []state.Resolved) state.Sum {
	for _, resolved := range closure {
		sum := resolved.Version.Schema.Sum()
		text = sha256.Sum256(slices.Concat(text[:], sum[:], []byte(resolved.Name)))
	}
	return text
}

func closureBytes(closure []state.Resolved) (bytes int64) {
	for _, resolved := range closure {
		bytes += int64(resolved.Version.Schema.Quoted().TextBytes)
	}
	return bytes
}

// use makes an entry the worker's, until it drops it or leaves its lane. It may be nil.
func (w *worker) use(e *entry) *entry {
	if e != nil {
		w.used = append(w.used, e)
	}
	return e
}

// drop does nothing for nil.
func (w *worker) drop(e *entry) {
	if at := slices.Index(w.used, e); at >= 0 {
		w.used = slices.Delete(w.used, at, at+1)
		w.cache.release(e)
	}
}

// parseSent takes no place if the cache has the text.
func (w *worker) parseSent(t format.Type, in format.Input, closure []state.Resolved) (*entry, error) {
	key := keyOf(sha256.Sum256(fmt.Appendf(nil, "%q %t %t %s", t, in.New, in.AnyNames, in.Text)), closure)
	if e := w.use(w.cache.get(key)); e != nil {
		return e, nil
	}
	if err := w.step(parsingBytes(t, int64(len(in.Text))+closureBytes(closure))); err != nil {
		return nil, err
	}
	return w.parse(&entry{key: key}, t, in, closure)
}

// parseStored returns with a place that suits the schema.
func (w *worker) parseStored(s *state.Schema) (*entry, error) {
	closure, refusal := w.image.Closure(s.Context, s.References)
	if refusal != nil {
		return nil, refused(refusal)
	}
	if err := w.step(parsingBytes(s.Type, int64(s.Quoted().TextBytes)+closureBytes(closure))); err != nil {
		return nil, err
	}
	key := keyOf(s.Sum(), closure)
	if e := w.use(w.cache.get(key)); e != nil {
		return e, nil
	}
	return w.parse(&entry{key: key, stored: true}, s.Type, format.Input{Text: s.Text()}, closure)
}

// parse completes an entry, and adds it to the cache.
func (w *worker) parse(e *entry, t format.Type, in format.Input, closure []state.Resolved) (_ *entry, err error) {
	if in.References, err = referenceTexts(t, closure); err != nil {
		return nil, err
	}
	bytes := parsingBytes(t, int64(len(in.Text))+closureBytes(closure))
	if shared := w.parseImports(t, in.References, closure); shared != nil {
		defer w.drop(shared)
		in.Imports = shared.imports
		if in.Imports.AreRetained() {
			e.base = shared
		}
		bytes = parsingBytes(t, int64(len(in.Text))) + requestCopies*closureBytes(closure)
	}
	defer w.cache.reserve(bytes)()
	if e.Schema, err = check.Parse(t, in); err != nil {
		return nil, invalid(err)
	}
	e.bytes = entryBytes + e.Bytes()
	e.keys = keysOf(e.Schema)
	return w.use(w.cache.put(e)), nil
}

func referenceTexts(t format.Type, closure []state.Resolved) (references []format.Reference, _ error) {
	bytes := 0
	for _, resolved := range closure {
		schema := resolved.Version.Schema
		if schema.Type != t {
			return nil, refuse(state.CodeInvalidSchema, "Invalid schema: it has the type %.60s, and its "+
				"reference %.200q has the type %.60s.", t, resolved.Name, schema.Type)
		}
		// check.Parse refuses what is above the limit, and needs no more texts for that.
		if bytes > limits.RegistrySchemaBytes {
			break
		}
		reference := format.Reference{Name: resolved.Name, Text: schema.Text()}
		references = append(references, reference)
		bytes += len(reference.Text)
	}
	return references, nil
}

// parseImports returns nil if the schema must parse its references by itself.
func (w *worker) parseImports(t format.Type, references []format.Reference, closure []state.Resolved) *entry {
	if len(closure) == 0 || closureBytes(closure) > limits.RegistrySchemaBytes {
		return nil
	}
	key := keyOf(state.Sum{}, closure)
	if e := w.use(w.cache.get(key)); e != nil {
		return e
	}
	defer w.cache.reserve(parsingBytes(t, closureBytes(closure)))()
	imports := check.ParseImports(t, references)
	if imports == nil {
		return nil
	}
	return w.use(w.cache.put(&entry{key: key, imports: imports, bytes: entryBytes + imports.Bytes()}))
}

// invalid gives a code to an error of the package check.
func invalid(err error) error {
	if cause, ok := errors.AsType[*Error](err); ok && cause.Code >= state.CodeStorage {
		return cause
	}
	code := state.CodeInvalidSchema
	if errors.Is(err, check.ErrTooLarge) {
		code = state.CodeTooLarge
	}
	return &Error{Code: code, Message: fmt.Sprintf("Invalid schema: %.4000v", err), cause: err}
}

func isRetriable(err error) bool {
	cause, ok := errors.AsType[*Error](err)
	return ok && cause.Code >= state.CodeStorage
}

func hasCode(err error, code int) bool {
	cause, ok := errors.AsType[*Error](err)
	return ok && cause.Code == code
}

// storedKeys parses a schema only once in a broker's life. One that cannot be parsed equals no other.
func (w *worker) storedKeys(s *state.Schema) (*state.Keys, error) {
	if keys := s.Keys.Load(); keys != nil {
		return keys, nil
	}
	keys := &state.Keys{}
	parsed, err := w.parseStored(s)
	if err == nil {
		keys = parsed.keys
		w.drop(parsed)
	}
	if isRetriable(err) {
		return nil, err
	}
	if err != nil {
		w.options.Logger.Warn("a stored schema cannot be parsed, so it is found only by its id or its exact text",
			"context", state.ContextName(s.Context), "id", s.ID, "error", err)
	}
	s.Keys.Store(keys)
	return keys, nil
}
