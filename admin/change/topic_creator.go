package change

import (
	"context"
	"errors"
	"fmt"

	"kaas/kube/rules"
	"kaas/meta"
)

// EnsureTopic implements meta.TopicCreator. It is an edit without a caller.
func (w *Writer) EnsureTopic(ctx context.Context, name string, partitions int32, overrides map[string]string) error {
	if w.Images.Load().Topic(name) != nil {
		return nil
	}
	if partitions == -1 {
		partitions = w.Config.NumPartitions
	}
	e := &Edit{Kind: meta.KindTopic, Name: name, Lookup: NewOrExisting, Apply: func(meta.Object) (meta.Object, error) {
		return w.NewTopic(name, partitions, overrides), nil
	}}
	w.Write(nil, Options{Source: rules.Request, Wait: ctx}, e)
	refusal, refused := errors.AsType[*rules.Refusal](e.Err)
	_, notReady := errors.AsType[*NotReadyError](e.Err)
	_, denied := errors.AsType[*meta.DeniedError](e.Err)
	switch {
	case e.InForce || refused && refusal.Rule == rules.TopicExists:
		return nil
	case e.Err == nil:
		return fmt.Errorf("topic %s is not served yet: %w", name, ctx.Err())
	case refused && refusal.Rule == rules.NameReserved:
		return refusal.Cause
	case refused || notReady || denied:
		return fmt.Errorf("topic %s is refused: %w: %w", name, e.Err, meta.ErrInvalid)
	}
	return e.Err
}
