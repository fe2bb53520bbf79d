package schemalog

import (
	"context"
	"errors"
	"time"

	"kaas/meta"
	"kaas/meta/config"
	"kaas/registry"
)

// createPause keeps requests from asking the resource store again and again for a topic that
// cannot be made.
const createPause = time.Second

// errReplaced is for a topic that has gone while this broker knew its records. Clients still need
// those schemas, so only a restart gives them up.
var errReplaced = &failure{kind: registry.ErrStorage, detail: "it had records, and is now missing or empty; " +
	"bring it back with kaas trash restore or kaas restore, or restart the brokers to go on without its schemas"}

// creation is the last attempt to create the topic that was refused.
type creation struct {
	at  time.Time
	err error
}

// findTopic returns the topic, and creates it if it is missing.
func (l *Log) findTopic() (*meta.Topic, error) {
	if topic := l.o.Images.Load().Topic(meta.SchemasTopic); topic != nil {
		return topic, nil
	}
	if l.current.Load().position.end > 0 {
		return nil, errReplaced
	}
	if l.creation.err != nil && time.Since(l.creation.at) < createPause {
		return nil, l.creation.err
	}
	ctx, cancel := context.WithTimeout(l.ctx, leaderWait)
	defer cancel()
	err := l.o.Create(ctx)
	if topic := l.o.Images.Load().Topic(meta.SchemasTopic); topic != nil {
		return topic, nil
	}
	if err == nil || errors.Is(err, context.DeadlineExceeded) {
		return nil, errCreating
	}
	l.creation = creation{time.Now(), failed(registry.ErrStorage, "it is missing, and is not created: %v", err)}
	return nil, l.creation.err
}

// checkShape refuses a topic that somebody else has made, and that cannot keep a registry.
func (l *Log) checkShape(topic *meta.Topic) error {
	if n := len(topic.Partitions); n != 1 {
		return failed(registry.ErrStorage, "it has %d partitions, and the registry needs one; turn the registry off, "+
			"save the records that you need, delete the topic, and turn the registry on again", n)
	}
	settings, err := config.ParseTopic(l.o.Config, topic.Config)
	if err != nil {
		return failed(registry.ErrStorage, "its configuration is not valid: %v", err)
	}
	if settings.CleanupDelete {
		return failed(registry.ErrStorage, "its cleanup.policy has delete, with which retention removes schemas; "+
			"set cleanup.policy=compact on the topic")
	}
	return nil
}
