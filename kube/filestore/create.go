//go:build linux

package filestore

import (
	"context"
	"fmt"
	"sync/atomic"
	"time"

	"github.com/google/uuid"

	"kaas/internal/limits"
	"kaas/kube/filestore/yamltext"
	"kaas/meta"
)

// Creation of resources. Topics ask the admitter for their status first, so that
// one write makes them and the reconciler has nothing to add.
//
// What the admitter knows may be behind the store by the changes that are on their
// way to it. So its decision stands only while, at the moment of the write, no other
// resource claims the topic's name or one that collides with it, and none has its
// id; else the resource is stored without a status, for the reconciler to judge.

// CreateAll implements meta.ResourceStore.
func (s *Store) CreateAll(ctx context.Context, objects []meta.Object) []meta.WriteResult {
	created := make([]meta.Object, len(objects))
	for i, object := range objects {
		created[i] = s.newResource(object)
	}
	withdraw := s.admit(ctx, created)
	results := s.all(ctx, created, creation)
	withdraw(results)
	return results
}

// newResource is the object with what the store decides.
func (s *Store) newResource(object meta.Object) meta.Object {
	created := object.Clone()
	metadata := created.Meta()
	metadata.UID, metadata.Generation = uuid.NewString(), 1
	metadata.CreationTimestamp = s.created.next()
	return created
}

// creationClock gives new resources their creationTimestamp.
type creationClock struct {
	now    func() time.Time
	lastMs atomic.Int64
}

// next goes on when the clock is set back. The older of two resources has a name, so a
// new one would otherwise take it from its holder.
func (c *creationClock) next() time.Time {
	for {
		lastMs := c.lastMs.Load()
		nowMs := c.now().UnixMilli()
		if nowMs < lastMs {
			nowMs = lastMs + 1
		}
		if c.lastMs.CompareAndSwap(lastMs, nowMs) {
			return time.UnixMilli(nowMs).UTC()
		}
	}
}

// SetTopicAdmitter implements meta.ResourceStore.
func (s *Store) SetTopicAdmitter(admitter meta.TopicAdmitter) {
	if admitter == nil {
		s.admitter.Store(nil)
		return
	}
	s.admitter.Store(&admitter)
}

// admit asks for the status of topics. What it returns tells the admitter which of
// them were not stored.
func (s *Store) admit(ctx context.Context, objects []meta.Object) (withdraw func([]meta.WriteResult)) {
	admitter := s.admitter.Load()
	var topics []*meta.KafkaTopic
	for _, object := range objects {
		if topic, ok := object.(*meta.KafkaTopic); ok && topic.Status.TopicID.IsZero() {
			topics = append(topics, topic)
		}
	}
	if admitter == nil || len(topics) == 0 {
		return func([]meta.WriteResult) {}
	}
	(*admitter).Admit(ctx, topics)
	return func(results []meta.WriteResult) {
		var lost []*meta.KafkaTopic
		for i, object := range objects {
			topic, ok := object.(*meta.KafkaTopic)
			if !ok || topic.Status.TopicID.IsZero() {
				continue
			}
			if results[i].Err != nil {
				lost = append(lost, topic)
			}
		}
		if len(lost) > 0 {
			(*admitter).Withdraw(lost)
		}
	}
}

// creation is the write of a new resource.
func creation(object meta.Object) *fileWrite {
	key := keyOf(object)
	if !meta.IsResourceName(key.Name) || meta.NewObject(key.Kind) == nil {
		return failedWrite(key, fmt.Errorf("%s: metadata.name must be an RFC 1123 subdomain: %w", key, meta.ErrInvalid))
	}
	text, parsed, err := encodeNew(object)
	if err != nil {
		return failedWrite(key, fmt.Errorf("%s: %w", key, err))
	}
	if len(text) > limits.ResourceFileBytes {
		return failedWrite(key, fmt.Errorf("%s: %d bytes are more than a resource file may have (%d): %w", key, len(text), limits.ResourceFileBytes, meta.ErrInvalid))
	}
	return &fileWrite{key: key, op: writeCreation, object: object, text: text, parsed: parsed}
}

// encodeNew is EncodeDocument, and also returns what readManifest would make of the text. parsed is
// empty if only the parser can tell: for a large manifest, and for one that it will refuse.
func encodeNew(object meta.Object) (text string, parsed []parsedDocument, err error) {
	raw, err := manifestJSON(object)
	if err != nil {
		return "", nil, err
	}
	if len(raw) < smallDocumentBytes && len(authorizationOf(object)) < foldedFromBytes {
		var manifest parsedDocument
		document, err := yamltext.DocumentFromJSON(raw)
		if err == nil {
			manifest, err = manifestIn(document)
		}
		if err == nil {
			manifest.sum = segmentSum(document.Text)
			return document.Text, []parsedDocument{manifest}, nil
		}
	}
	text, err = yamltext.FromJSON(raw)
	return text, nil, err
}

func (w *writer) prepareCreation(write *fileWrite) (*fileChange, meta.Object, error) {
	if w.unwritable != nil {
		return nil, nil, fmt.Errorf("%s: %w", write.key, w.unwritable)
	}
	if w.catalog.current(write.key) != nil {
		return nil, nil, fmt.Errorf("%s: %w", write.key, meta.ErrAlreadyExists)
	}
	if err := w.index.checkNotWaiting(write.object); err != nil {
		return nil, nil, err
	}
	object, text, parsed := write.object, write.text, write.parsed
	if topic, ok := object.(*meta.KafkaTopic); ok && !topic.Status.TopicID.IsZero() && w.index.contested(topic) {
		bare := topic.Copy()
		bare.Status = meta.KafkaTopicStatus{}
		var err error
		if text, parsed, err = encodeNew(bare); err != nil {
			return nil, nil, fmt.Errorf("%s: %w", write.key, err)
		}
		object = bare
	}
	path, err := w.disk.newPath(write.key)
	if err != nil {
		return nil, nil, unavailable(write.key, err)
	}
	w.batchName(object)
	return &fileChange{path: path, text: text, parsed: parsed, event: meta.Added, object: object}, nil, nil
}

// contested says that a topic's name or id is not the resource's alone.
func (x *index) contested(topic *meta.KafkaTopic) bool {
	_, taken := x.ids[topic.Status.TopicID]
	return taken || x.claims[claimOf(topic)] > 0 || x.isRetired(topic)
}

// batchName claims the name for the batch under way; releaseNames ends that.
func (w *writer) batchName(object meta.Object) {
	w.index.claimName(object, +1)
	w.batchNames = append(w.batchNames, object)
}

func (w *writer) releaseNames() {
	for _, object := range w.batchNames {
		w.index.claimName(object, -1)
	}
	w.batchNames = w.batchNames[:0]
}
