package cli

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"net"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kerr"
	"github.com/twmb/franz-go/pkg/kgo"

	"kaas/admin/resourceapi"
	"kaas/codec/extension"
	"kaas/meta"
)

// namesPerList keeps a question for named resources small.
const namesPerList = 500

// Resources returns the resources of a kind that the caller may describe, or only those with these
// values of metadata.name. The timeout applies to each page. If the broker cannot list resources,
// the error wraps extension.ErrUnknown.
func (s *Session) Resources(ctx context.Context, kind meta.Kind, names ...string) ([]meta.Object, error) {
	if len(names) == 0 {
		return s.appendResources(ctx, nil, resourceapi.List{Kind: kind})
	}
	var objects []meta.Object
	for some := range slices.Chunk(names, namesPerList) {
		var err error
		objects, err = s.appendResources(ctx, objects, resourceapi.List{Kind: kind, Names: some})
		if err != nil {
			return nil, err
		}
	}
	return objects, nil
}

func (s *Session) appendResources(ctx context.Context, objects []meta.Object, list resourceapi.List) ([]meta.Object, error) {
	for {
		page, err := askAnyBroker[resourceapi.Page](ctx, s, extension.ListResources, list)
		if err != nil {
			return nil, extensionFailure("list", string(list.Kind), err)
		}
		for _, text := range page.Objects {
			object := meta.NewObject(list.Kind)
			if err := DecodeResource(text, object); err != nil {
				return nil, err
			}
			objects = append(objects, object)
		}
		if page.Next == "" {
			return objects, nil
		}
		if page.Next == list.After {
			return nil, fmt.Errorf("list %s: the broker repeats the page after %q", list.Kind, page.Next)
		}
		list.After = page.Next
	}
}

// DecodeResource reads a resource that a broker has sent. Numbers keep all their digits.
func DecodeResource(text json.RawMessage, into meta.Object) error {
	decoder := json.NewDecoder(bytes.NewReader(text))
	decoder.UseNumber()
	if err := decoder.Decode(into); err != nil {
		return fmt.Errorf("cannot read a %s from the broker: %w", into.ResourceKind(), err)
	}
	return nil
}

// WriteResources returns a result for each change. A write whose answer was lost is sent again, and
// then conflicts with itself.
func (s *Session) WriteResources(ctx context.Context, write resourceapi.Write) ([]resourceapi.Result, error) {
	// The broker gives up first, so that its reason arrives.
	write.TimeoutMs = int32(min(s.Timeout*9/10, time.Hour).Milliseconds())
	written, err := askAnyBroker[resourceapi.Written](ctx, s, extension.WriteResources, write)
	if err != nil {
		return nil, extensionFailure("write", "resources", err)
	}
	if len(written.Results) != len(write.Changes) {
		return nil, fmt.Errorf("the broker has answered %d of %d changes", len(written.Results), len(write.Changes))
	}
	return written.Results, nil
}

// askAnyBroker stays with one bootstrap address while that answers, so that a list shows the writes
// before it. It retries until the timeout.
func askAnyBroker[T any](ctx context.Context, s *Session, call extension.Call, question any) (T, error) {
	ctx, cancel := context.WithTimeout(ctx, s.Timeout)
	defer cancel()
	seeds := s.client.SeedBrokers()
	for {
		seed := seeds[s.answeringSeed.Load()%int64(len(seeds))]
		result, err := extension.Ask[T](ctx, seed, call, question)
		unreachable := kgo.IsRetryableBrokerErr(err) || isA[net.Error](err) || errors.Is(err, io.EOF)
		if unreachable {
			s.answeringSeed.Add(1)
		}
		if !unreachable && !kerr.IsRetriable(err) || !pause(ctx) {
			return result, err
		}
	}
}

func extensionFailure(verb, what string, err error) error {
	message := ""
	if refused, ok := errors.AsType[*extension.Error](err); ok {
		message = refused.Message
	}
	return failure("cannot "+verb, what, err, message)
}
